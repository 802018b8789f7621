use serde_json::json;

use super::VersionCell;

#[test]
fn a_reported_version_without_a_workload_is_not_running() {
    let explain = |state: &str, version: &str| {
        let cell = json!({
            "state": state, "text": "waiting for 1.3.0", "version": version, "wanted": "1.3.0", "letter": "A",
        });
        serde_json::from_value::<VersionCell>(cell)
            .unwrap()
            .explain()
            .into_owned()
    };
    assert_eq!(
        explain("rolling_out", "1.3.0"),
        "not running, waiting for 1.3.0"
    );
    assert_eq!(explain("rolling_out", "1.2.0"), "waiting for 1.3.0");
    assert_eq!(
        explain("drifted", "1.3.0"),
        "waiting for 1.3.0",
        "the text of a drift says that nothing runs"
    );
}

#[test]
fn a_service_that_runs_another_image_with_the_same_tag_is_running() {
    let cell = json!({
        "state": "rolling_out", "text": "rolling out 1 of 3", "version": "1.3.0", "wanted": "1.3.0", "letter": "A",
        "ready": 3, "desired": 3,
    });
    assert_eq!(
        serde_json::from_value::<VersionCell>(cell)
            .unwrap()
            .explain(),
        "rolling out 1 of 3"
    );
}
