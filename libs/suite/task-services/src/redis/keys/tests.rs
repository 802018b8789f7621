use super::*;

#[test]
fn only_databases_with_keys_are_searched() {
    let keyspace =
        "# Keyspace\r\ndb0:keys=2,expires=0,avg_ttl=0\r\ndb15:keys=1,expires=0,avg_ttl=0\r\n";
    assert_eq!(list_databases(keyspace), ["0", "15"]);
    assert_eq!(list_databases("# Keyspace\r\n"), Vec::<&str>::new());
}
