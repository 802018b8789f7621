use super::*;

fn derive(text: &str) -> (String, bool) {
    let derived = DefaultName::from_text(text).expect("a name");
    (derived.name.into(), derived.incomplete_form_of.is_none())
}

#[test]
fn accents_are_removed_from_names() {
    for folder in ["My Caf\u{e9}", "My Cafe\u{301}"] {
        assert_eq!(remove_accents(folder), "My Cafe");
        assert_eq!(derive(folder), ("my-cafe".to_owned(), true));
    }
    assert_eq!(remove_accents("plain"), "plain");
}

#[test]
fn a_name_that_lacks_letters_or_digits_is_recognized() {
    assert_eq!(derive("Shop_2026"), ("shop-2026".to_owned(), true));
    for (folder, name) in [
        ("2026-shop", "shop"),
        ("店铺web", "web"),
        ("Straße", "stra-e"),
    ] {
        assert_eq!(derive(folder), (name.to_owned(), false));
    }
}

#[test]
fn a_folder_without_latin_letters_always_gives_the_same_name() {
    assert_eq!(derive("2026"), ("task-2026".to_owned(), true));
    // Both spellings of the last letter.
    let [composed, decomposed] = ["мо\u{439}", "мо\u{438}\u{306}"].map(derive);
    assert_eq!(composed, decomposed);
    assert!(
        composed.0.starts_with("task-") && composed.0.len() == 13,
        "{composed:?}"
    );
    assert_ne!(derive("магазин"), derive("店铺"));
    assert_eq!(DefaultName::from_text("--"), None);
}
