use super::*;

#[test]
fn pictures_are_recognized_by_their_names() {
    assert_eq!(guess_type("result.PNG"), Some("image/png"));
    assert_eq!(guess_type("result"), None);
    assert_eq!(guess_type("result.svg"), None);
}
