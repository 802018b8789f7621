use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    Ballot,
    BallotVerdict::{self, Counted, Duplicate},
    Batch, Definition, LedgerEntry, Standings,
    batch::{BatchHeader, append_single_ballot},
    corrections::{Corrections, LogVerdict},
    export::CsvWriter,
    gate::ContestState,
    jury::Jury,
    ledger::VERSIONS,
    standings::{Counts, StandingsFilter, StandingsStatus},
    strike::StrikeCommand,
};

mod seats;

/// Id, judge, band and score.
type Score = (&'static str, &'static str, &'static str, f64);

const JURY: &str = "voters: {corrections: true, per: band, jury: true, judges: 3}";

fn create_contest(tally: &str, voters: &str) -> Definition {
    let fields = "{band: {type: string, values: [Luna, Sol, Mar]}, score: {type: decimal, decimals: 1, min: 0, max: 10}}";
    let tallies = format!("{{mean: {{by: [band], average: score{tally}}}}}");
    Definition::parse(&format!(
        "name: c\ntitle: C\nkind: scores\nfields: {fields}\ntallies: {tallies}\n{voters}"
    ))
    .unwrap()
}

/// Returns the entry of one score that ingest has accepted at a second.
fn accept(
    definition: &Definition,
    second: i64,
    (id, voter, band, score): Score,
    verdict: BallotVerdict,
) -> LedgerEntry {
    let json =
        serde_json::json!({"id": id, "voter": voter, "band": band, "score": score}).to_string();
    accept_entry(
        definition,
        second,
        ("", &definition.parse_ballot(json.as_bytes(), None).unwrap()),
        verdict,
    )
}

fn accept_entry(
    definition: &Definition,
    second: i64,
    (tenant, ballot): (&str, &Ballot<'_>),
    verdict: BallotVerdict,
) -> LedgerEntry {
    let mut segments = Vec::new();
    append_single_ballot(&mut segments, tenant, Uuid::now_v7(), ballot);
    let header = BatchHeader {
        batch: Uuid::now_v7(),
        contest: definition.name.clone(),
        kind: definition.kind,
        revision: definition.revision(),
        words: vec![],
        producer: Uuid::nil(),
        number: 1,
        ballots: 1,
        cumulative: 1,
        confirmed: 0,
        last: false,
        time: Timestamp::from_second(second).unwrap(),
        fields: definition.field_headers(),
    };
    let body = header.encode(&segments);
    let batch = Batch::decode(&body).unwrap();
    definition.check_ballot(&batch, &batch.ballots[0]).unwrap();
    LedgerEntry::from_verdicts(definition, &batch, &[verdict]).unwrap()
}

fn add_up<'e>(entries: impl IntoIterator<Item = &'e LedgerEntry>) -> Counts {
    let mut counts = Counts::default();
    entries
        .into_iter()
        .for_each(|entry| counts.add_entry(entry));
    counts
}

fn count_in_order(definition: &Definition, scores: &[Score]) -> Counts {
    add_up(
        &(0..)
            .zip(scores)
            .map(|(second, score)| accept(definition, second, *score, Counted))
            .collect::<Vec<_>>(),
    )
}

fn rank(definition: &Definition, counts: &Counts) -> Standings {
    Standings::rank(
        definition,
        counts,
        StandingsStatus::new(ContestState::Open),
        StandingsFilter::default(),
    )
}

fn export(definition: &Definition, counts: &Counts) -> String {
    CsvWriter::new(true).format_ranking(&rank(definition, counts).tallies["mean"])
}

#[test]
fn the_score_that_was_accepted_last_counts_in_any_order_of_arrival() {
    let contest = create_contest("", JURY);
    let scores = [
        ("1", "ana", "Luna", 0.9),
        ("2", "ana", "Sol", 8.0),
        ("3", "bea", "Luna", 6.5),
        ("4", "ana", "Luna", 9.0),
    ];
    let mut entries: Vec<_> = (0..)
        .zip(scores)
        .map(|(second, score)| accept(&contest, second, score, Counted))
        .collect();
    for _ in 0..entries.len() {
        entries.rotate_left(1);
        let counts = add_up(entries.iter().rev());
        assert_eq!(
            export(&contest, &counts),
            "place,band,average,scores\n1,Sol,8.00,1\n2,Luna,7.75,2\n,Mar,,0\n"
        );
        let totals = rank(&contest, &counts).totals;
        assert_eq!(
            (totals.counted, totals.replaced, totals.received()),
            (3, 1, 4)
        );
        let corrections = Corrections::read(&contest, &counts.counters);
        let verdicts = ["1", "4", "5"].map(|id| corrections.find_verdict("", id));
        assert_eq!(
            verdicts,
            [Some(LogVerdict::Replaced), Some(LogVerdict::Counted), None]
        );
    }
}

#[test]
fn a_repeat_of_the_old_score_does_not_undo_its_correction_even_if_the_log_gets_the_repeat_first() {
    let contest = create_contest("", JURY);
    let (typo, correction) = (("1", "ana", "Luna", 0.9), ("2", "ana", "Luna", 9.0));
    for (original, repeat) in [(Counted, Duplicate), (Duplicate, Counted)] {
        let entries = [
            accept(&contest, 0, typo, original),
            accept(&contest, 1, correction, Counted),
            accept(&contest, 2, typo, repeat),
        ];
        assert!(export(&contest, &add_up(&entries)).contains("\n1,Luna,9.00,1\n"));
    }
}

#[test]
fn a_ballot_that_an_older_format_has_left_out_of_a_full_round_stays_over_the_limit() {
    let contest = create_contest("", JURY);
    let mut excess = accept(&contest, 1, ("2", "ana", "Luna", 9.0), Counted);
    let version = excess
        .increments
        .iter_mut()
        .find(|one| one.tally == VERSIONS);
    version.unwrap().key = crate::ledger::OTHERS_KEY.to_owned();
    let counts = add_up(&[
        accept(&contest, 0, ("1", "ana", "Luna", 5.0), Counted),
        excess,
    ]);
    let totals = rank(&contest, &counts).totals;
    assert_eq!(
        (totals.counted, totals.over_limit, totals.replaced),
        (1, 1, 0)
    );
    assert_eq!(
        Corrections::read(&contest, &counts.counters).find_verdict("", "2"),
        Some(LogVerdict::OverLimit)
    );
}

#[test]
fn the_highest_and_the_lowest_of_three_or_more_scores_are_dropped_with_and_without_corrections() {
    let luna = [
        ("1", "a", "Luna", 10.0),
        ("2", "b", "Luna", 7.0),
        ("3", "c", "Luna", 8.0),
        ("4", "d", "Luna", 0.0),
    ];
    let sol = [("5", "a", "Sol", 4.0), ("6", "b", "Sol", 5.0)];
    for voters in [&JURY.replace("judges: 3", "judges: 4"), ""] {
        let contest = create_contest(", drop_extremes: true", voters);
        let table = export(
            &contest,
            &count_in_order(&contest, &[&luna[..], &sol].concat()),
        );
        assert!(table.contains("\n1,Luna,7.50,4\n2,Sol,4.50,2\n"), "{table}");
    }
}

#[test]
fn averages_get_more_decimals_only_where_different_places_would_look_equal() {
    let contest = create_contest("", "");
    let mut counts = Counts::default();
    for (band, sum, scores) in [("Luna", 230, 3), ("Sol", 767, 10)] {
        counts.counters.extend([
            (format!("mean\u{1f}{band}"), scores),
            (format!("+mean\u{1f}{band}"), sum),
        ]);
    }
    assert!(export(&contest, &counts).contains("\n1,Sol,7.6700,10\n2,Luna,7.6667,3\n"));
}

#[test]
fn a_jury_shows_its_gaps_under_the_current_names_and_without_removed_choices() {
    let contest = create_contest("", JURY);
    let scores = [
        ("1", "ana", "Luna", 8.0),
        ("2", "ana", "Sol", 7.0),
        ("3", "code-2-ab", "Sol", 6.0),
        ("4", "ana", "Mar", 9.0),
    ];
    let counts = count_in_order(&contest, &scores);
    let rename = |contest: &Definition, names: &[&str]| {
        contest
            .rename(
                "C",
                "band",
                &names
                    .iter()
                    .map(|name| (*name).to_owned())
                    .collect::<Vec<_>>(),
            )
            .unwrap()
    };
    let changed = rename(&contest, &["Moon", "Sol", "Sea"])
        .remove_choice("band", "Sea")
        .unwrap();
    assert_eq!(changed.find_changed_rule(&contest), None);
    let jury = Jury::review(&changed, &Corrections::read(&changed, &counts.counters)).unwrap();
    assert_eq!(
        jury.describe_gaps(),
        [
            "Code 2 has not scored Moon",
            "1 judge has not sent any score"
        ]
    );
    let mut smaller = changed.clone();
    smaller.voters.judges = Some(1);
    let jury = Jury::review(&smaller, &Corrections::read(&smaller, &counts.counters)).unwrap();
    assert_eq!(
        jury.describe_attendance().unwrap(),
        "All seats are taken, so the scores of Code 2 do not count; strike another judge, or raise `voters.judges`"
    );
    assert_eq!(
        export(&changed, &counts),
        "place,band,average,scores\n1,Moon,8.00,1\n2,Sol,6.50,2\n"
    );
    assert!(
        changed
            .parse_ballot(br#"{"voter": "ana", "band": "Mar", "score": 1}"#, None)
            .is_err()
    );
    assert!(
        export(&rename(&changed, &["Moon", "Sol", "Sea"]), &counts).contains("\n1,Sea,9.00,1\n")
    );
}

#[test]
fn rules_that_contradict_corrections_are_refused() {
    let valid = create_contest("", "").canonical_json().to_owned();
    for (rules, field) in [
        (
            r#""voters": {"corrections": true, "max_ballots": 2}"#,
            "voters.max_ballots",
        ),
        (
            r#""voters": {"corrections": true}, "retention": "1h""#,
            "retention",
        ),
        (
            r#""voters": {"corrections": true, "jury": true}"#,
            "voters.jury",
        ),
        (r#""voters": {"judges": 3}"#, "voters.judges"),
    ] {
        let problems =
            Definition::parse(&valid.replacen('{', &format!("{{{rules}, "), 1)).unwrap_err();
        assert_eq!(
            problems
                .iter()
                .map(|problem| problem.field.as_str())
                .collect::<Vec<_>>(),
            [field]
        );
    }
}

#[test]
fn a_struck_judge_stays_out_but_a_struck_score_can_be_given_again() {
    let contest = create_contest("", JURY);
    let score = |second, score| accept(&contest, second, score, Counted);
    let rule = |second, voter: &str, choice: Option<&str>, undo| {
        let command = StrikeCommand {
            voter: Some(voter.into()),
            choice: choice.map(str::to_owned),
            undo,
            ..<_>::default()
        };
        accept_entry(
            &contest,
            second,
            (command.tenant(), &command.to_entry(&contest).unwrap()),
            Counted,
        )
    };
    let steps = [
        (score(0, ("1", "a", "Luna", 6.0)), "6.00,1"),
        (score(1, ("2", "a", "Luna", 7.0)), "7.00,1"),
        (score(2, ("3", "guest", "Luna", 0.0)), "3.50,2"),
        (rule(3, "guest", None, false), "7.00,1"),
        (score(4, ("4", "guest", "Luna", 1.0)), "7.00,1"),
        // The score that it had replaced does not return.
        (rule(5, "a", Some("Luna"), false), ",0"),
        (rule(6, "a", Some("Luna"), true), "7.00,1"),
        (rule(7, "a", Some("Luna"), false), ",0"),
        (score(8, ("5", "a", "Luna", 9.0)), "9.00,1"),
        (rule(9, "guest", None, true), "5.00,2"),
    ];
    for (last, (_, expected)) in steps.iter().enumerate() {
        let counts = add_up(steps[..=last].iter().rev().map(|(entry, _)| entry));
        assert!(
            export(&contest, &counts).contains(&format!("Luna,{expected}\n")),
            "step {last}"
        );
        assert_eq!(rank(&contest, &counts).totals.received(), last as u64 + 1);
    }
    let counts = add_up(steps[..6].iter().map(|(entry, _)| entry));
    let totals = rank(&contest, &counts).totals;
    assert_eq!(
        [
            totals.counted,
            totals.replaced,
            totals.struck,
            totals.rulings
        ],
        [0, 2, 2, 2]
    );
    let jury = Jury::review(&contest, &Corrections::read(&contest, &counts.counters)).unwrap();
    let struck: Vec<_> = jury
        .struck
        .iter()
        .map(|struck| (&*struck.name, struck.choice.as_deref()))
        .collect();
    assert_eq!(struck, [("guest", None), ("a", Some("Luna"))]);
    assert_eq!(
        jury.describe_gaps(),
        [
            "a has not scored Luna, Sol, Mar",
            "2 judges are missing or struck"
        ]
    );
}
