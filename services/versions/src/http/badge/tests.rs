use serde_json::json;

use super::draw_badge;
use crate::{Config, http::test_board::create_board};

#[test]
fn the_state_is_readable_without_colors() {
    let board = create_board();
    let svg = draw_badge("checkout pro", Some(&board.services[0].cells["pro"]));
    assert!(
        svg.contains("<title>checkout pro: 1.4.1 drifted</title>"),
        "{svg}"
    );
}

#[test]
fn text_stays_text() {
    let svg = draw_badge("<script>", None);
    assert!(
        svg.contains("&lt;script&gt;: –") && !svg.contains("<script>"),
        "{svg}"
    );
}

#[test]
fn an_invalid_tenant_in_the_settings_is_an_error() {
    let error = serde_json::from_value::<Config>(json!({"public_badges": ["Shop"]})).unwrap_err();
    assert!(error.to_string().contains("lower case letters"), "{error}");
}

#[test]
fn characters_that_xml_forbids_are_replaced() {
    let svg = draw_badge("a\u{ffff}b\u{fffe}c\u{1}", None);
    assert!(
        svg.contains("<title>a\u{fffd}b\u{fffd}c\u{fffd}: –</title>"),
        "{svg}"
    );
    assert!(!svg.contains(['\u{ffff}', '\u{fffe}', '\u{1}']), "{svg}");
}

#[test]
fn text_of_any_script_is_unchanged_and_has_room() {
    for text in ["نسخه\u{200c}ها", "संस्करण", "版本", "👩\u{200d}💻"] {
        assert!(
            draw_badge(text, None).contains(&format!("<title>{text}: –</title>")),
            "{text}"
        );
    }
    assert_eq!(
        draw_badge("版本", None).replace("版本", "wide"),
        draw_badge("wide", None)
    );
}
