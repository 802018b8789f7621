use serde_json::json;

use super::*;

fn warn(issuer: &str, rule: &str) -> Vec<String> {
    let config = serde_json::from_value(json!({"oidc_issuer": issuer, "oidc_groups": [rule]}))
        .expect("valid");
    list_warnings(&config, false)
}

#[test]
fn rules_that_admit_other_people_than_they_seem_to_get_a_warning() {
    let (keycloak, other) = (
        "https://login.example.org/realms/lab",
        "https://login.example.org",
    );
    assert!(
        warn(other, "leads=vision:admin")[0]
            .starts_with("the rule `leads=vision:admin` gives all rights within")
    );
    assert!(
        warn(keycloak, "operators=platform:admin")[0]
            .ends_with("as in `/operators=platform:admin`")
    );
    assert!(
        warn(keycloak, "a@example.org=vision:read")[0]
            .ends_with("write `email:a@example.org=vision:read`")
    );
    assert!(
        warn(other, "domain:example.org=platform:admin")[0].contains("everybody in that domain")
    );
    assert!(warn(other, "operators=platform:admin").is_empty());
    assert!(warn(keycloak, "/operators=platform:admin").is_empty());
    assert!(warn(keycloak, "domain:example.org=vision:read").is_empty());
}
