//! Tests of files as saved by Windows programs.

use super::*;
use crate::decode_source;

const MARK: &str = "\u{feff}";

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n")
}

fn names(content: &str) -> Vec<String> {
    objects(&rendering(content))
        .iter()
        .map(|o| o["metadata"]["name"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_utf_16_manifest_is_read_like_its_utf_8_version() {
    let text = format!(
        "{}data: {{greeting: Buenos días}}\n---\n{}",
        config_map("a"),
        config_map("b")
    );
    let bytes = format!("{MARK}{text}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<_>>();
    let file = decode_source("a.yaml", &bytes).expect("text");
    assert_eq!(
        (file.name.as_str(), file.content.as_str()),
        ("a.yaml", text.as_str())
    );
    assert_eq!(
        objects(&rendering(&file.content))[0]["data"]["greeting"],
        "Buenos días"
    );
}

#[test]
fn every_document_may_begin_with_a_byte_order_mark() {
    let (a, b) = (config_map("a"), config_map("b"));
    for joined in [
        format!("{MARK}{a}---\n{MARK}{b}"),
        format!("{MARK}{a}--- # b.yaml\r\n{MARK}{b}"),
        format!("{MARK}---\n{a}{MARK}---\n{b}"),
        format!("{MARK}# a.yaml\n\n{MARK}{a}---\n# b.yaml\n{MARK}{b}"),
        format!("{a}...\n{MARK}%YAML 1.2\n---\n{b}"),
        format!("{MARK}{MARK}{a}---\n{b}"),
    ] {
        assert_eq!(names(&joined), ["a", "b"], "{joined:?}");
    }
    let quoted = format!("{}data: {{mark: \"{MARK}x\"}}\n", config_map("a"));
    assert_eq!(
        objects(&rendering(&quoted))[0]["data"]["mark"],
        format!("{MARK}x")
    );
}

#[test]
fn the_error_for_files_joined_without_a_separator_shows_where_the_second_begins() {
    let joined = format!("{MARK}{}{MARK}{}", config_map("a"), config_map("b"));
    let problems = rendering(&joined).problems;
    assert_eq!(
        (problems[0].line, problems[0].code.as_str()),
        (4, "yaml_syntax"),
        "{problems:#?}"
    );
    assert!(
        problems[0]
            .message
            .contains("put `---` on a line before it"),
        "{}",
        problems[0]
    );
}

#[test]
fn remains_of_text_copied_from_a_web_page_are_named() {
    let fenced = format!("```yaml\n{}```\n", config_map("a"));
    let no_break = config_map("a").replace("kind: ", "kind:\u{a0}");
    for (text, part) in [
        (fenced, "remove the lines with ```"),
        (no_break, "a no-break space (U+00A0)"),
    ] {
        let problems = rendering(&text).problems;
        assert!(problems[0].message.contains(part), "{text}: {problems:#?}");
    }
}

#[test]
fn utf_16_appended_to_a_utf_8_file_is_reported_with_its_position() {
    let appended = "data:"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<_>>();
    let bytes = [config_map("a").into_bytes(), appended].concat();
    let problems = rendering(
        &decode_source("a.yaml", &bytes)
            .expect("valid UTF-8")
            .content,
    )
    .problems;
    assert_eq!(
        (
            problems[0].line,
            problems[0].column,
            problems[0].code.as_str()
        ),
        (4, 2, "not_text")
    );
    assert!(
        problems[0].message.contains("PowerShell"),
        "{}",
        problems[0]
    );
}
