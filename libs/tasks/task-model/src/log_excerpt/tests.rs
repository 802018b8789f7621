use super::*;

fn excerpt(name: &str, log: &str) -> Option<LogExcerpt> {
    let object = ObjectRef {
        kind: "Job".to_owned(),
        name: name.to_owned(),
        ..ObjectRef::default()
    };
    let (reason, message) = (String::new(), String::new());
    let status = ObjectStatus {
        object,
        health: Health::Degraded,
        reason,
        message,
        since: None,
    };
    LogExcerpt::from_log(&status, "pod".to_owned(), "main".to_owned(), log)
}

#[test]
fn an_excerpt_is_the_end_of_the_log_and_at_most_4_kib() {
    let numbers: String = (1..=100).map(|number| format!("{number}\n")).collect();
    let lines = excerpt("a", &numbers).unwrap().lines;
    assert_eq!(
        (lines.len(), lines[0].as_str(), lines[19].as_str()),
        (20, "81", "100")
    );
    let wide = format!("{}\n", "ä".repeat(1_000)).repeat(5);
    assert_eq!(excerpt("a", &wide).unwrap().lines.len(), 2);
    let lines = excerpt("a", &format!("first\n{}end\n", "ä".repeat(9_000)))
        .unwrap()
        .lines;
    assert!(
        lines.len() == 1 && lines[0].ends_with("äend") && (4_090..4_096).contains(&lines[0].len())
    );
    assert_eq!(excerpt("a", " \n\n"), None);
}

#[test]
fn excerpts_are_replaced_per_object_and_dropped_with_their_revision() {
    let last_lines = |all: &LogExcerpts| {
        all.excerpts
            .iter()
            .map(|e| e.lines.concat())
            .collect::<Vec<_>>()
    };
    let mut all = LogExcerpts::default();
    all.add(
        1,
        [excerpt("a", "old"), excerpt("b", "other")]
            .into_iter()
            .flatten()
            .collect(),
    );
    all.add(1, excerpt("a", "new").into_iter().collect());
    assert_eq!(last_lines(&all), ["new", "other"]);
    all.add(2, excerpt("b", "later").into_iter().collect());
    assert_eq!(last_lines(&all), ["later"]);
}
