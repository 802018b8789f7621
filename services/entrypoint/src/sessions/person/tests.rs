use serde_json::json;

use super::*;

fn read(issuer: &str, id_token: Value, user_info: Value, last: &Membership) -> Membership {
    Claims {
        issuer,
        groups_claim: "groups",
        id_token,
        user_info,
    }
    .update_membership(last)
}

#[test]
fn a_private_google_account_does_not_belong_to_the_domain_of_its_address() {
    let mut token = json!({"email": "User-A@example.org", "email_verified": true});
    let private = read(GOOGLE, token.clone(), Value::Null, &Membership::default());
    assert_eq!(
        (private.address.as_deref(), private.domain),
        (Some("user-a@example.org"), None)
    );
    token["hd"] = json!("example.org");
    assert_eq!(
        read(GOOGLE, token, Value::Null, &Membership::default())
            .domain
            .as_deref(),
        Some("example.org")
    );
}

#[test]
fn the_user_info_verifies_only_its_own_address() {
    let token = json!({"email": "user-b@example.org", "email_verified": false});
    let member = read(
        "",
        token.clone(),
        json!({"email_verified": true}),
        &Membership::default(),
    );
    assert_eq!(member, Membership::default());
    let member = read(
        "",
        token,
        json!({"email": "a@other.example", "email_verified": "true"}),
        &member,
    );
    assert_eq!(member.domain.as_deref(), Some("other.example"));
}

#[test]
fn without_an_id_token_groups_stay_unless_they_came_from_the_user_info() {
    let from_token = read(
        "",
        json!({"groups": ["a"]}),
        Value::Null,
        &Membership::default(),
    );
    assert_eq!(read("", Value::Null, json!({}), &from_token).groups, ["a"]);
    let from_info = read("", Value::Null, json!({"groups": ["b"]}), &from_token);
    assert_eq!(from_info.groups, ["b"]);
    assert!(
        read("", Value::Null, json!({}), &from_info)
            .groups
            .is_empty()
    );
    assert!(
        read("", json!({}), json!({}), &from_token)
            .groups
            .is_empty()
    );
}
