use super::*;

#[test]
fn no_link_of_a_runbook_leads_nowhere() {
    let converted =
        convert_markdown("Raise the [maximum](replicas-missing.md#fix-it), or [restore](../guides/backup.md).");
    let expected = r#"<p>Raise the <a href="/system/runbooks/replicas-missing">maximum</a>, or restore (docs/guides/backup.md).</p>"#;
    assert_eq!(converted.0.trim_end(), expected);
}
