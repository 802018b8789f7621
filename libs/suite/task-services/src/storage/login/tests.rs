use super::*;

const WEB_IDENTITY: [(&str, &str); 2] = [
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "/var/run/token"),
    ("AWS_ROLE_ARN", "arn:aws:iam::1:role/marea"),
];

fn read_options(options: &[(&str, &str)], variables: &[(&str, &str)]) -> StorageOptions {
    let own = |pairs: &[(&str, &str)]| -> BTreeMap<_, _> {
        pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    };
    let settings = StorageSettings {
        url: "s3://bucket".to_owned(),
        options: own(options),
        ..Default::default()
    };
    StorageOptions::with_variables(&settings, own(variables).into_iter())
}

fn describe_refusal(options: &StorageOptions) -> String {
    options
        .open_credentials("eu-west-1")
        .expect_err("refused")
        .to_string()
}

#[test]
fn without_a_key_the_role_and_region_of_the_pod_are_used() {
    let options = read_options(
        &[],
        &[
            WEB_IDENTITY[0],
            WEB_IDENTITY[1],
            ("AWS_REGION", "eu-west-1"),
        ],
    );

    assert!(options.has_role() && options.find_key().is_none());
    assert_eq!(
        options.find(&[AmazonS3ConfigKey::Region]).as_deref(),
        Some("eu-west-1")
    );
    assert!(options.open_credentials("eu-west-1").is_ok());
}

#[test]
fn a_key_in_the_settings_leaves_the_variables_unread() {
    let key = [("aws_access_key_id", "id"), ("secret_access_key", "secret")];
    let options = read_options(
        &key,
        &[
            WEB_IDENTITY[0],
            WEB_IDENTITY[1],
            ("AWS_ENDPOINT_URL", "http://records"),
        ],
    );

    assert!(!options.has_role() && options.find_key().is_some_and(|key| key.id == "id"));
    assert_eq!(options.find(&[AmazonS3ConfigKey::Endpoint]), None);
}

#[test]
fn the_key_of_the_records_is_never_taken_for_that_of_tasks() {
    let options = read_options(
        &[],
        &[
            ("AWS_ACCESS_KEY_ID", "records"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
        ],
    );

    assert!(options.find_key().is_none());
    assert!(
        describe_refusal(&options)
            .ends_with("expected `aws_access_key_id` and `aws_secret_access_key`, or a role")
    );
}

#[test]
fn half_of_a_login_is_refused() {
    let half_key = read_options(&[("aws_access_key_id", "id")], &WEB_IDENTITY);
    assert!(describe_refusal(&half_key).contains("`aws_secret_access_key`"));

    let half_role = read_options(&[], &WEB_IDENTITY[..1]);
    assert!(
        describe_refusal(&half_role)
            .ends_with("`aws_role_arn` is required with `aws_web_identity_token_file`")
    );
}
