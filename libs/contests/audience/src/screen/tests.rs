use axum::http::HeaderMap;
use contests::{
    standings::{Counts, StandingsFilter, StandingsStatus},
    templates::TemplateAnswers,
};

use super::*;

/// Returns the text of the screen of a closed contest, and its HTML. A choice without votes has no counter, and a
/// negative number stands for struck ballots.
fn show(votes: &[(&str, i64)], revealed_from: Option<u64>) -> (String, String) {
    let choices = votes
        .iter()
        .map(|(choice, _)| (*choice).to_owned())
        .collect();
    let definition = TemplateAnswers {
        title: "T".into(),
        choices,
        ..Default::default()
    }
    .to_definition("t")
    .unwrap();
    let counted = votes.iter().filter(|(_, count)| *count > 0);
    let counters = counted
        .map(|(choice, count)| (format!("votes\u{1f}{choice}"), *count))
        .collect();
    let mut counts = Counts {
        counters,
        ..Counts::default()
    };
    for (_, count) in votes {
        counts.totals.counted += count.max(&0).unsigned_abs();
        counts.totals.struck += count.min(&0).unsigned_abs();
    }
    let status = StandingsStatus {
        settled: true,
        revealed_from,
        ..StandingsStatus::new(ContestState::Closed)
    };
    let standings = Standings::rank(&definition, &counts, status, StandingsFilter::default());
    let screen = Screen {
        definition: &definition,
        standings: &standings,
        next_change: None,
        base_url: "",
        live_path: "",
        is_shared: true,
    };
    let html = screen
        .render_live(Texts::for_request(&HeaderMap::new()))
        .markup
        .into_string();
    let parts = html
        .split('<')
        .filter_map(|part| part.split_once('>'))
        .flat_map(|(_, text)| text.split_whitespace());
    (parts.collect::<Vec<_>>().join(" "), html)
}

#[test]
fn a_reveal_goes_from_the_last_place_to_the_winner_and_sends_no_hidden_name() {
    let votes = [("Luna", 1), ("Sol", 3), ("Mar", 0)];
    assert_eq!(
        show(&votes, None).0,
        "Voting is closed The results follow in a moment. Luna Sol Mar Votes 4"
    );
    assert_eq!(
        show(&votes, None).1,
        show(&[("Luna", 4), ("Sol", 0), ("Mar", 0)], None).1
    );
    assert_eq!(
        show(&votes, Some(3)).0,
        "Place 3 Mar ? ? 3. Mar 0 0 % Votes 4"
    );
    let (second, html) = show(&votes, Some(2));
    assert_eq!(second, "Place 2 Luna ? 2. Luna 1 25 % 3. Mar 0 0 % Votes 4");
    assert!(!html.contains("Sol"), "{html}");
    assert_eq!(
        show(&votes, Some(1)).0,
        "Winner Sol 1. Sol 3 75 % 2. Luna 1 25 % 3. Mar 0 0 % Votes 4"
    );
}

#[test]
fn a_tie_of_long_names_leaves_the_names_to_the_bars() {
    let [one, other] = ["A", "B"].map(|end| "x".repeat(89) + end);
    let (text, _) = show(&[(&one, 2), (&other, 2)], Some(1));
    assert_eq!(
        text,
        format!("Tie 1. {one} 2 50 % 1. {other} 2 50 % Votes 4")
    );
}

#[test]
fn nobody_voted_is_said_only_without_any_ballot() {
    let (empty, _) = show(&[("Luna", 0), ("Sol", 0)], Some(1));
    assert!(empty.starts_with("Nobody voted"), "{empty}");
    let (struck, _) = show(&[("Luna", -2), ("Sol", 0)], Some(1));
    assert!(struck.starts_with("No winner"), "{struck}");
}
