//! Values of Secrets, which must not leave the cluster.

use http::Method;
use serde_json::{Value, json};
use task_model::{Options, api::ChangeKind};

use crate::harness::{Harness, secret};

const SECRET_VALUE: &str = "planted-value-7431";
/// The value in base64, as in `data`.
const SECRET_VALUE_BASE64: &str = "cGxhbnRlZC12YWx1ZS03NDMx";

fn contains_value(text: &str) -> bool {
    text.contains(SECRET_VALUE) || text.contains(SECRET_VALUE_BASE64)
}

pub async fn no_message_contains_a_secret_value(harness: Harness) {
    let mut first = secret("login", "before");
    first["immutable"] = json!(true);
    let applied = harness.apply([first]).await;
    assert!(!contains_value(&format!("{applied:?}")));
    let mut invalid = secret("bad", SECRET_VALUE);
    invalid["stringData"] = json!({"not a key": SECRET_VALUE});
    let mut unknown = secret("worse", SECRET_VALUE);
    unknown["stringDatum"] = json!(SECRET_VALUE);
    let mut typed = secret("worst", SECRET_VALUE);
    typed["data"] = json!({"pin": SECRET_VALUE});
    for manifest in [secret("login", SECRET_VALUE), invalid, unknown, typed] {
        let refused = harness.expect_refusal([manifest.clone()]).await;
        assert!(!contains_value(&format!("{refused:?}")), "{refused:?}");
        let plan = harness
            .session()
            .plan(&harness.rendered([manifest]), &[], &Options::default())
            .await
            .unwrap();
        assert!(!plan.problems.is_empty());
        assert!(!contains_value(&format!("{plan:?}")), "{plan:?}");
    }
    let plan = harness
        .session()
        .plan(
            &harness.rendered([secret("new", SECRET_VALUE)]),
            &[],
            &Options::default(),
        )
        .await
        .unwrap();
    assert!(!contains_value(&format!("{plan:?}")), "{plan:?}");
    assert!(
        plan.changes[0]
            .fields
            .iter()
            .any(|f| f.field.contains("password")),
        "{plan:?}"
    );
}

fn login_secret(keys: &[&str]) -> Value {
    let mut secret = secret("login", "x");
    secret["stringData"] = keys
        .iter()
        .map(|key| ((*key).to_owned(), json!("x")))
        .collect();
    secret
}

async fn live_keys(harness: &Harness) -> Vec<String> {
    let live = harness.get("/api/v1", "secrets/login").await.unwrap();
    live["data"].as_object().unwrap().keys().cloned().collect()
}

pub async fn a_key_that_is_no_longer_applied_is_removed(harness: Harness) {
    let (before, after) = (
        login_secret(&["password", "username"]),
        login_secret(&["password", "user"]),
    );
    harness.apply([before.clone()]).await;
    let plan = |secret: &Value| {
        let rendered = harness.rendered([secret.clone()]);
        let session = harness.session();
        async move {
            session
                .plan(&rendered, &[], &Options::default())
                .await
                .unwrap()
                .changes
                .remove(0)
        }
    };
    assert_eq!(plan(&before).await.change, ChangeKind::Unchanged);
    let change = plan(&after).await;
    let fields: Vec<_> = change
        .fields
        .iter()
        .map(|f| (f.field.as_str(), f.from.is_some(), f.to.is_some()))
        .collect();
    assert_eq!(
        fields,
        [("data.username", true, false), ("data.user", false, true)]
    );
    harness.apply([after]).await;
    assert_eq!(live_keys(&harness).await, ["password", "user"]);
}

pub async fn keys_that_an_older_marea_left_are_removed(harness: Harness) {
    let path = harness.path("/api/v1", "secrets/login");
    // An older Marea sent `stringData` unchanged, so `first` stayed after it was dropped from the manifest.
    for keys in [["first", "password"], ["password", "second"]] {
        let sent = harness
            .rendered([login_secret(&keys)])
            .objects
            .remove(0)
            .manifest;
        harness
            .apply_as(&harness.task.manager(), &path, &sent)
            .await;
    }
    harness
        .send(
            Method::PATCH,
            &format!("{path}?fieldManager=somebody"),
            &json!({"data": {"theirs": "eA=="}}),
        )
        .await;
    assert_eq!(
        live_keys(&harness).await,
        ["first", "password", "second", "theirs"]
    );
    let plan = harness
        .session()
        .plan(
            &harness.rendered([login_secret(&["password"])]),
            &[],
            &Options::default(),
        )
        .await
        .unwrap();
    let fields: Vec<_> = plan.changes[0]
        .fields
        .iter()
        .map(|f| f.field.as_str())
        .collect();
    assert_eq!(fields, ["data.first", "data.second"]);
    let applied = harness.apply([login_secret(&["password"])]).await;
    assert_eq!(applied.warnings, vec![]);
    assert_eq!(live_keys(&harness).await, ["password", "theirs"]);
    // A changed value causes no conflict.
    let mut changed = login_secret(&["password"]);
    changed["stringData"]["password"] = json!("new");
    harness.apply([changed]).await;
}
