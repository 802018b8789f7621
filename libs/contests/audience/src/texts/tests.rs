use super::*;

#[test]
fn the_browser_chooses_the_language() {
    let cases = [
        ("es-GT,es;q=0.9,en;q=0.8", "es"),
        ("tlh, en;q=0.5, ES;q=0.7", "es"),
        ("es;q=0", "en"),
        ("*", "en"),
    ];
    for (wanted, language) in cases {
        let headers = [(header::ACCEPT_LANGUAGE, wanted.parse().unwrap())]
            .into_iter()
            .collect();
        assert_eq!(Texts::for_request(&headers).language, language, "{wanted}");
    }
}

#[test]
fn every_language_keeps_the_placeholders() {
    for texts in LANGUAGES.iter() {
        let has_limits =
            texts.number_range.contains("{min}") && texts.number_range.contains("{max}");
        assert!(
            has_limits
                && texts.pick_several.contains("{max}")
                && texts.more_rows.contains("{count}"),
            "{texts:?}"
        );
        assert!(
            texts.unscored.contains("{count}") && texts.score_count.contains("{count}"),
            "{texts:?}"
        );
        assert!(texts.place.contains("{place}"), "{texts:?}");
    }
}
