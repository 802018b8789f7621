use super::*;

#[test]
fn no_link_of_a_runbook_leads_nowhere() {
    let converted = convert_markdown(
        "Raise the [maximum](replicas-missing.md#fix-it), or [restore](../operation/backup.md).",
    );
    let expected = r#"<p>Raise the <a href="/system/runbooks/replicas-missing">maximum</a>, or restore (docs/operation/backup.md).</p>"#;
    assert_eq!(converted.into_string().trim_end(), expected);
}

#[test]
fn each_runbook_that_a_finding_names_has_a_page() {
    let findings = include_str!("../../../../../../libs/suite/system-report/src/findings.rs");
    let files = findings
        .split('"')
        .map(|text| format!("docs/runbooks/{text}.md"));
    let named: Vec<_> = files
        .filter(|file| testkit::workspace().join(file).exists())
        .collect();

    assert!(named.len() >= 8, "{named:?}");
    for file in named {
        assert!(find_runbook_path(&file).is_some(), "{file}");
    }
}
