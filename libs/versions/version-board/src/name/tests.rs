use super::Name;

#[test]
fn spelling_in_capitals_is_the_same_name() {
    assert_eq!("PRO".parse::<Name>(), "pro".parse());
    assert_eq!(
        " Check-out_2.web "
            .parse::<Name>()
            .map(|name| name.to_string()),
        Ok("check-out_2.web".to_owned())
    );
}

#[test]
fn text_that_could_be_a_path_or_markup_is_no_name() {
    let long = "a".repeat(101);
    for text in ["", ".", "..", "a/b", "-a", "a.", "<b>", "a b", "ä", &long] {
        assert!(text.parse::<Name>().is_err(), "{text}");
    }
    assert!("a".repeat(100).parse::<Name>().is_ok());
}
