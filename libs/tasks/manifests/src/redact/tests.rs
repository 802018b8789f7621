use serde_json::json;
use task_model::{TaskId, Tenant};

use super::*;

const PLANTED: &str = "hunter2planted";

fn shown(text: &str) -> String {
    redact_source(&SourceFile {
        name: "a.yaml".into(),
        content: text.into(),
    })
}

/// Ways to write a Secret; `VALUE` stands for the secret value.
const SPELLINGS: [&str; 32] = [
    "kind: Secret\nmetadata: {name: a}\nstringData: {password: VALUE}\n",
    "kind: Secret\ndata: {password: VALUE}\n# VALUE\n",
    "kind: Secret\ndata: VALUE\n",
    "kind: Secret\ndata: [VALUE, {a: VALUE}]\n",
    "kind: Secret\nstringdata: {password: VALUE}\n",
    "kind: Secret\nstring_data: {a: {b: [VALUE]}}\n",
    "kind: Secret\nimmutable: VALUE\n",
    "kind: Secret\npassword: VALUE\n",
    "kind: Secret\ntype: {a: VALUE}\n",
    "kind: Secret\nmetadata: VALUE\n",
    "kind: Secret\nmetadata: {name: a, annotations: {a: VALUE}, labels: {b: VALUE}, password: VALUE}\n",
    "kind: Secret\nmetadata: {name: [VALUE], namespace: {a: VALUE}}\n",
    "kind: Secret\nstringData: {password:VALUE}\n",
    "kind: Secret\nstringData: {VALUE}\n",
    "kind: Secret\npassword:VALUE:\n",
    "kind: secret\nstringData: {password: VALUE}\n",
    "kind: SECRET\nstringData: {password: VALUE}\n",
    "kind: ' Secret '\nstringData: {password: VALUE}\n",
    "Kind: Secret\nstringData: {password: VALUE}\n",
    "kind: [Secret]\nstringData: {password: VALUE}\n",
    "kind: \"\\x53ecret\"\nstringData: {password: VALUE}\n",
    "kind: \"\\u0053ecret\"\nstringData: {password: VALUE}\n",
    "kind: !!binary U2VjcmV0\nstringData: {password: VALUE}\n",
    "kind: &k Secret\nx: {kind: *k, stringData: {password: VALUE}}\n",
    "a: &a {kind: Secret}\nb: {<<: *a, stringData: {password: VALUE}}\n",
    "<<: {kind: Secret}\nstringData: {password: VALUE}\n",
    "{\"kind\":\"Secret\",\"data\":{\"password\":\"VALUE\"}}",
    "kind: SecretList\nitems: [{stringData: {password: VALUE}}, VALUE, {kind: ConfigMap, data: {a: VALUE}}]\n",
    "apiVersion: v1\nkind: secretlist\nitems: {a: {stringData: {password: VALUE}}}\n",
    "kind: List\nitems: [{kind: List, items: [{kind: Secret, stringData: {password: VALUE}}]}]\n",
    "kind: List\nitems: {a: {kind: Secret, stringData: {password: VALUE}}}\n",
    "kind: ConfigMap\ndata: {a: b}\n---\nkind: Secret\n# VALUE\nstringData: {password: VALUE}\n",
];

#[test]
fn no_spelling_of_a_secret_shows_its_value() {
    for spelling in SPELLINGS {
        let shown = shown(&spelling.replace("VALUE", PLANTED));
        assert!(!shown.contains(PLANTED), "{spelling}\n{shown}");
        let wrapped = spelling.replace("VALUE", "!!str 'hunter2planted'");
        assert!(!self::shown(&wrapped).contains(PLANTED), "{wrapped}");
    }
}

#[test]
fn a_file_that_may_contain_a_secret_and_cannot_be_parsed_is_hidden() {
    for text in [
        "kind: Secret\ndata: {a: 'hunter2planted}",
        "kind: \"\\x53ecret\"\ndata: [hunter2planted",
        "a: &a {kind: Secret}\n---\n<<: *a\nstringData: {password: hunter2planted}\n",
    ] {
        assert_eq!(shown(text), HIDDEN_SOURCE, "{text}");
    }
}

#[test]
fn a_file_without_a_secret_is_shown_unchanged() {
    for text in [
        "# hello\nkind: ConfigMap\n",
        "# Secret things\nkind: ConfigMap # \\o/\n",
        "kind: Pod\nspec: {imagePullSecrets: []} # x\n",
        "kind: Pod\nspec: {volumes: [{secret: {secretName: a}}]}\n",
        "a: &a {b: c}\nd: {<<: *a} # Secret\n",
    ] {
        assert_eq!(shown(text), text);
    }
}

#[test]
fn name_kind_and_type_of_a_secret_stay_visible() {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "immutable": true,
        "metadata": {"name": "a", "namespace": "b", "creationTimestamp": null, "labels": {"x/y": "z"}},
        "data": {"tls.key": "hunter2"}});
    let expected = json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "immutable": REDACTED,
        "metadata": {"name": "a", "namespace": "b", "creationTimestamp": null, "labels": {"x/y": REDACTED}},
        "data": {"tls.key": REDACTED}});
    assert_eq!(redact(&secret), expected);
    let list = json!({"kind": "SecretList", "items": [secret]});
    assert_eq!(
        redact(&list),
        json!({"kind": "SecretList", "items": [expected]})
    );
}

#[test]
fn a_marked_copy_is_hidden_and_all_of_its_text_after_an_edit() {
    let marks = r#"{"/spec/env/name=URL/value": [14, [[5, 11]]], "/spec/port": [0, []]}"#;
    let mut object = json!({
        "kind": "Pod", "metadata": {"annotations": {"marea.dev/secret-copies": marks}},
        "spec": {"env": [{"name": "ADDED", "value": "plain"}, {"name": "URL", "value": "shop:hunter@db"}], "port": 5432},
    });

    let shown = redact(&object);
    let env = json!([{"name": "ADDED", "value": "plain"}, {"name": "URL", "value": "shop:[redacted]@db"}]);
    assert_eq!(shown["spec"], json!({"env": env, "port": REDACTED}));
    assert_eq!(redact(&shown), shown);

    object["spec"]["env"][1]["value"] = "admin:hunter@db".into();
    assert_eq!(redact(&object)["spec"]["env"][1]["value"], REDACTED);

    object["spec"]["env"][1]["value"] = "shop:hunter@db [redacted]".into();
    assert_eq!(redact(&object)["spec"]["env"][1]["value"], REDACTED);
}

#[test]
fn a_hidden_copy_is_not_applied_and_no_problem_quotes_a_value_that_a_typo_has_made_a_key() {
    let marked = r#"{apiVersion: v1, kind: ConfigMap, data: {url: "shop:[redacted]"},
        metadata: {name: a, annotations: {marea.dev/secret-copies: '{"/data/url": [0, []]}'}}}"#;
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {p:hunter1}, data:hunter2, hunter3}";
    let file = SourceFile {
        name: "a.yaml".into(),
        content: format!("{marked}\n---\n{secret}"),
    };

    let problems = crate::render(
        &[file],
        &Tenant::local(),
        TaskId::new(),
        crate::Defaults::Add,
    )
    .problems;
    let codes: Vec<_> = problems
        .iter()
        .map(|problem| problem.code.as_str())
        .collect();
    assert_eq!(
        codes,
        [
            "redacted_value",
            "unknown_field",
            "unknown_field",
            "invalid_name"
        ]
    );
    assert!(!format!("{problems:?}").contains("hunter"), "{problems:?}");
}
