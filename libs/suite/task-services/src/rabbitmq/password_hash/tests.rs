use super::*;

#[test]
fn a_hash_is_the_salt_followed_by_the_salted_digest() {
    assert_eq!(
        hash_password("pw"),
        "MMlS+odQdsxzyR8DDCG2zzZHRU8XKaVPkaORYQqgnhQuwE3O"
    );
}
