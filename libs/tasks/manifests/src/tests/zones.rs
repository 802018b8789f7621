//! Tests of CronJob time zones.

use super::*;

fn find_problem(zone: &str) -> Option<Problem> {
    let text = format!(
        "apiVersion: batch/v1\nkind: CronJob\nmetadata: {{name: report}}\nspec:\n  schedule: '0 6 * * *'\n  timeZone: {zone}\n  \
         jobTemplate: {{spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: i}}]}}}}}}}}\n"
    );
    rendering(&text).problems.into_iter().next()
}

#[test]
fn time_zones_from_the_tz_database_are_accepted() {
    for zone in [
        "Asia/Singapore",
        "Etc/UTC",
        "UTC",
        "Etc/GMT-2",
        "America/Argentina/Buenos_Aires",
        "CET",
        "null",
    ] {
        assert_eq!(find_problem(zone), None, "{zone}");
    }
}

#[test]
fn an_unknown_time_zone_is_rejected_with_a_suggestion() {
    for (zone, part) in [
        ("Asia/Singapur", "did you mean `Asia/Singapore`?"),
        ("asia/singapore", "did you mean `Asia/Singapore`?"),
        ("America/New York", "did you mean `America/New_York`?"),
        ("Berlin", "did you mean `Europe/Berlin`?"),
        ("Asia/Berlin", "did you mean `Europe/Berlin`?"),
        ("UTC+2", "the fixed offset is `Etc/GMT-2`"),
        ("GMT-05:00", "the fixed offset is `Etc/GMT+5`"),
        ("'+05:30'", "use a city, for example Asia/Kolkata"),
        ("PST", "expected a name from the tz database"),
        ("Local", "expected a name from the tz database"),
        ("''", "expected a name from the tz database"),
        ("../etc/passwd", "expected a name from the tz database"),
    ] {
        let problem = find_problem(zone).unwrap_or_else(|| panic!("{zone} is accepted"));
        assert_eq!(
            (problem.line, problem.field.as_str(), problem.code.as_str()),
            (6, "spec.timeZone", "time_zone")
        );
        assert!(
            problem.message.contains(part),
            "{zone}: {}",
            problem.message
        );
    }
}
