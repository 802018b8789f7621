use proptest::prelude::*;

use super::*;

#[test]
fn normalized_texts_are_borrowed() {
    for text in ["", "Luna", "Corazón", "中村", "Nguyễn Thị Ánh"] {
        assert!(matches!(normalized(text), Cow::Borrowed(_)), "{text}");
    }
    assert_eq!(normalized("Corazo\u{301}n"), "Corazón");
    assert_eq!(normalized("Alux\u{a0}Nahual"), "Alux Nahual");
}

#[test]
fn a_name_is_the_same_in_every_spelling() {
    // Unicode treats the kelvin sign as the letter K.
    for (one, other) in [
        ("Jose\u{301}", "José"),
        ("Ana", "Ana"),
        ("\u{212a}arl", "Karl"),
        ("Ana\u{202f}Paz", "Ana Paz"),
    ] {
        assert!(is_same_text(one, other), "{one} {other}");
    }
    for (one, other) in [
        ("Jose", "José"),
        ("José", "Josè"),
        ("jose\u{301}", "José"),
        ("AnaPaz", "Ana Paz"),
    ] {
        assert!(!is_same_text(one, other), "{one} {other}");
    }
}

#[test]
fn spellings_of_common_keyboards_are_derived_from_each_other() {
    let vietnamese = ["Tuyết", "Tuye\u{302}\u{301}t", "Tuyê\u{301}t"];
    for spellings in [
        &vietnamese[..],
        &["José", "Jose\u{301}"],
        &["Thị", "Thi\u{323}"],
    ] {
        for one in spellings {
            let mut all = other_spellings(one);
            all.push((*one).to_owned());
            all.sort();
            let mut expected = spellings.to_vec();
            expected.sort_unstable();
            assert_eq!(all, expected);
        }
    }
    assert_eq!(other_spellings("Ana Paz"), Vec::<String>::new());
    assert_eq!(other_spellings("中村"), Vec::<String>::new());
    assert_eq!(stored_spellings("Ana Paz"), ["Ana Paz", "Ana\u{a0}Paz"]);
}

#[test]
fn stacked_accents_keep_their_order() {
    assert_eq!(other_spellings("Ṏ"), ["O\u{303}\u{308}"]);
    for letter in ('\u{80}'..='\u{2fff}').map(String::from) {
        for other in other_spellings(&letter) {
            assert!(is_same_text(&letter, &other), "{letter:?} {other:?}");
        }
    }
}

proptest! {
    #[test]
    fn every_spelling_is_the_same_text(text in "\\PC{0,12}") {
        for other in stored_spellings(&text) {
            prop_assert!(is_same_text(&text, &other), "{:?} {:?}", text, other);
        }
    }
}
