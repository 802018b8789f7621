use testkit::Folder;

use super::*;

fn credentials(owner: SourceOwner, reference: CredentialRef) -> Credentials {
    let references = BTreeMap::from([("password".to_owned(), reference)]);
    Credentials::new(references, owner, "marea".into(), ClusterReader::new(None))
}

fn tenant() -> SourceOwner {
    SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    }
}

#[tokio::test]
async fn a_file_is_read_without_its_last_line_break_and_masked_in_texts() {
    let folder = Folder::new("credentials");
    let path = folder.write("password", "s3cret-value\n");
    let credentials = credentials(
        SourceOwner::Administrator,
        CredentialRef::File(path.display().to_string()),
    );
    assert_eq!(
        credentials
            .read("password")
            .await
            .unwrap()
            .unwrap()
            .expose(),
        "s3cret-value"
    );
    assert_eq!(credentials.read("token").await, Ok(None));
    assert_eq!(
        credentials.mask("wrong password s3cret-value"),
        "wrong password ***"
    );
}

#[tokio::test]
async fn the_header_of_basic_authentication_is_masked() {
    let folder = Folder::new("credentials");
    let reference = CredentialRef::File(
        folder
            .write("password", "s3cret-value")
            .display()
            .to_string(),
    );
    let credentials = credentials(SourceOwner::Administrator, reference).with_username("reader");
    credentials.read("password").await.unwrap();
    let header = BASE64_STANDARD.encode("reader:s3cret-value");
    assert_eq!(
        credentials.mask(&format!("refused: Basic {header}")),
        "refused: Basic ***"
    );
}

#[tokio::test]
async fn an_unset_variable_and_an_empty_file_are_reported() {
    let reference = CredentialRef::Env("MAREA_TEST_VARIABLE_THAT_IS_NOT_SET".to_owned());
    let error = credentials(SourceOwner::Administrator, reference)
        .read("password")
        .await
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot read the credential `password`: the environment variable `MAREA_TEST_VARIABLE_THAT_IS_NOT_SET` is not set"
    );
    let folder = Folder::new("credentials");
    let reference = CredentialRef::File(folder.write("empty", "\n").display().to_string());
    let error = credentials(SourceOwner::Administrator, reference)
        .read("password")
        .await
        .unwrap_err();
    assert_eq!(error.reason, "it is empty");
}

#[tokio::test]
async fn tenants_can_only_use_secrets_of_their_own_namespace() {
    for reference in [
        CredentialRef::Env("PATH".to_owned()),
        CredentialRef::File("/etc/hostname".to_owned()),
    ] {
        let error = credentials(tenant(), reference)
            .read("password")
            .await
            .unwrap_err();
        assert_eq!(error.reason, "tenants can only use Secrets");
    }
    let other = CredentialRef::Secret {
        namespace: Some("bank".to_owned()),
        name: "logs".into(),
        key: "password".into(),
    };
    let error = credentials(tenant(), other)
        .read("password")
        .await
        .unwrap_err();
    assert_eq!(
        error.reason,
        "tenants can only use Secrets of their own namespace, `shop`"
    );
}

#[tokio::test]
async fn a_secret_name_cannot_lead_to_another_object() {
    let reference = CredentialRef::Secret {
        namespace: None,
        name: "../configmaps/x".into(),
        key: "password".into(),
    };
    let error = credentials(tenant(), reference)
        .read("password")
        .await
        .unwrap_err();
    assert_eq!(
        error.reason,
        "`../configmaps/x` is not the name of an object"
    );
}

#[tokio::test]
async fn a_url_is_masked_in_all_its_parts() {
    let folder = Folder::new("credentials");
    let file = folder.write(
        "url",
        "http://r%40der@Broker.shop:15672/k3y/?node=other:6379",
    );
    let references = BTreeMap::from([(
        URL_KEY.to_owned(),
        CredentialRef::File(file.display().to_string()),
    )]);
    let credentials = Credentials::new(
        references,
        SourceOwner::Administrator,
        "marea".into(),
        ClusterReader::new(None),
    );
    credentials.read(URL_KEY).await.unwrap();
    for (text, masked) in [
        (
            "broker.shop:15672 cannot be reached",
            "*** cannot be reached",
        ),
        (
            "`broker.shop` is inside the cluster",
            "`***` is inside the cluster",
        ),
        (
            "the user r@der has no permission",
            "the user *** has no permission",
        ),
        ("/k3y/api does not exist", "***/api does not exist"),
        ("other:6379 answered: no", "*** answered: no"),
        (
            "`other` is inside the cluster",
            "`***` is inside the cluster",
        ),
    ] {
        assert_eq!(credentials.mask(text), masked);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_credential_is_still_masked() {
    let folder = Folder::new("credentials");
    let file = folder.write("password", "first-value");
    let credentials = credentials(
        SourceOwner::Administrator,
        CredentialRef::File(file.display().to_string()),
    );
    credentials.read("password").await.unwrap();
    folder.write("password", "second-value");
    tokio::time::advance(MAX_AGE).await;
    assert_eq!(
        credentials
            .read("password")
            .await
            .unwrap()
            .unwrap()
            .expose(),
        "second-value"
    );
    assert_eq!(credentials.mask("first-value second-value"), "*** ***");
}
