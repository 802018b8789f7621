use std::collections::BTreeMap;

use uuid::Uuid;

use super::*;
use crate::{
    Batch, Definition,
    batch::{BatchHeader, Segment},
    samples,
};

fn encode_ballots(definition: &Definition, lines: &[&str]) -> Vec<u8> {
    let mut segment = Segment::default();
    for (i, line) in lines.iter().enumerate() {
        let ballot = definition
            .parse_ballot(line.as_bytes(), None)
            .expect("a sound ballot");
        segment.push(u32::try_from(i).expect("few"), &ballot);
    }
    let mut segments = Vec::new();
    let ballots = segment.ballot_count();
    segment.finish(&mut segments, "", Uuid::nil());
    BatchHeader {
        batch: Uuid::from_u128(1),
        contest: definition.name.clone(),
        kind: definition.kind,
        revision: definition.revision(),
        words: vec![],
        producer: Uuid::from_u128(2),
        number: 1,
        ballots,
        cumulative: ballots.into(),
        confirmed: 0,
        last: false,
        time: jiff::Timestamp::UNIX_EPOCH,
        fields: definition.field_headers(),
    }
    .encode(&segments)
}

const VOTES: [&str; 4] = [
    r#"{"name":"A","album":"x","year":2000,"rank":5}"#,
    r#"{"name":"A","album":"y","year":2000,"rank":3}"#,
    r#"{"name":"B","album":"x","year":2000,"rank":5}"#,
    r#"{"name":"B","album":"x","year":2000,"rank":5}"#,
];

#[test]
fn only_counted_ballots_change_counters() {
    let bands = samples::bands();
    let body = encode_ballots(&bands, &VOTES);
    let batch = Batch::decode(&body).expect("sound");
    let verdicts = [
        BallotVerdict::Counted,
        BallotVerdict::Counted,
        BallotVerdict::Counted,
        BallotVerdict::Conflicting,
    ];
    let entry = LedgerEntry::from_verdicts(&bands, &batch, &verdicts).expect("fits");
    assert_eq!(
        (
            entry.ballots,
            entry.counted,
            entry.duplicate,
            entry.conflicting
        ),
        (4, 3, 1, 1)
    );
    assert_eq!((entry.received(), entry.over_limit, entry.dead), (4, 0, 0));
    let amounts: BTreeMap<_, _> = entry
        .increments
        .iter()
        .map(|i| (i.counter_name().replace(KEY_SEPARATOR, "/"), i.amount))
        .collect();
    let expected = [
        ("albums/A/x", 1),
        ("albums/A/y", 1),
        ("albums/B/x", 1),
        ("bands/A", 2),
        ("bands/B", 1),
        ("rank_counts/A/3", 1),
        ("rank_counts/A/5", 1),
        ("rank_counts/B/5", 1),
        ("rank_sum/A", 8),
        ("rank_sum/B", 5),
        (&format!("~b/{}", entry.revision), 3),
    ];
    assert_eq!(amounts, expected.map(|(k, v)| (k.to_owned(), v)).into());
}

#[test]
fn a_tally_includes_only_ballots_that_meet_its_conditions() {
    let olympics = samples::olympics();
    let score = |outcome: &str| {
        format!(
            r#"{{"student":"S","age":20,"faculty":"agronomy","discipline":"boxing","outcome":"{outcome}"}}"#
        )
    };
    let body = encode_ballots(&olympics, &[&score("winner"), &score("loser")]);
    let batch = Batch::decode(&body).expect("sound");
    let entry =
        LedgerEntry::from_verdicts(&olympics, &batch, &[BallotVerdict::Counted; 2]).expect("fits");
    let tallies: Vec<_> = entry
        .increments
        .iter()
        .map(|i| (i.tally.as_str(), i.amount))
        .collect();
    assert_eq!(
        tallies,
        [
            ("faculties", 1),
            ("losers", 1),
            ("medals", 1),
            ("participants", 2),
            ("~b", 2)
        ]
    );
}

#[test]
fn an_entry_needs_the_right_definition_and_one_verdict_per_ballot() {
    let bands = samples::bands();
    let body = encode_ballots(&bands, &VOTES);
    let batch = Batch::decode(&body).expect("sound");
    assert_eq!(
        LedgerEntry::from_verdicts(&bands, &batch, &[]),
        Err(BatchMismatch)
    );
    assert_eq!(
        LedgerEntry::from_verdicts(&samples::olympics(), &batch, &[BallotVerdict::Counted; 4]),
        Err(BatchMismatch)
    );
    assert_eq!(
        (
            LedgerEntry::all_dead(&batch).dead,
            LedgerEntry::all_dead(&batch).received()
        ),
        (4, 0)
    );
}

#[test]
fn entries_survive_json() {
    let bands = samples::bands();
    let body = encode_ballots(&bands, &VOTES);
    let entry = LedgerEntry::from_verdicts(
        &bands,
        &Batch::decode(&body).expect("sound"),
        &[BallotVerdict::Counted; 4],
    )
    .expect("fits");
    let json = serde_json::to_string(&entry).expect("plain");
    assert_eq!(
        serde_json::from_str::<LedgerEntry>(&json).expect("the same"),
        entry
    );
}

#[test]
fn excess_keys_share_one_counter() {
    let definition = samples::bands();
    let bytes = encode_ballots(&definition, &VOTES);
    let batch = Batch::decode(&bytes).expect("a batch");
    let before = LedgerEntry::from_verdicts(&definition, &batch, &[BallotVerdict::Counted; 4])
        .expect("fits");
    let mut entry = before.clone();
    entry.merge_excess_keys("rank_sum", 1, |key| key == "A");
    let of = |entry: &LedgerEntry, tally: &str| -> BTreeMap<String, i64> {
        let own = entry.increments.iter().filter(|i| i.tally == tally);
        own.map(|i| (i.key.clone(), i.amount)).collect()
    };
    assert_eq!(
        of(&entry, "rank_sum"),
        BTreeMap::from([("A".to_owned(), 8), (OTHERS_KEY.to_owned(), 10)])
    );
    assert_eq!(of(&entry, "bands"), of(&before, "bands"));
    assert!(entry.increments.is_sorted());
    let mut same = before.clone();
    same.merge_excess_keys("bands", 1, |_| true);
    assert_eq!(same, before);
}

#[test]
fn ballots_in_two_spellings_add_to_one_counter() {
    let file = "name: a\ntitle: A\nkind: votes\nfields: {x: {type: string}, y: {type: string}}\n\
                tallies: {one: {by: [x]}, two: {by: [x, y]}, some: {by: [y], where: {x: José}}}\n";
    let definition = Definition::parse(file).expect("a contest");
    let vote = |x: &str| format!(r#"{{"x":"{x}","y":"ñ"}}"#);
    let lines = [vote("José"), vote("Jose\u{301}"), vote("Ana")];
    let body = encode_ballots(&definition, &lines.each_ref().map(String::as_str));
    let batch = Batch::decode(&body).expect("sound");
    let entry = LedgerEntry::from_verdicts(&definition, &batch, &[BallotVerdict::Counted; 3])
        .expect("fits");
    let amounts: Vec<_> = entry
        .increments
        .iter()
        .map(|i| (i.counter_name().replace(KEY_SEPARATOR, "/"), i.amount))
        .collect();
    let revision = format!("~b/{}", definition.revision());
    let expected = [
        ("one/Ana", 1),
        ("one/José", 2),
        ("some/ñ", 2),
        ("two/Ana/ñ", 1),
        ("two/José/ñ", 2),
        (&revision, 3),
    ];
    assert_eq!(
        amounts,
        expected.map(|(counter, amount)| (counter.to_owned(), amount))
    );
}

const RACE: &str = "name: race\ntitle: Race\nkind: scores\nfields:
  runner: {type: string, values: [Ida, Pia, Lou]}
  time: {type: decimal, min: -99, max: 99, optional: true}
  days: {type: string, values: [Mon, Tue, Wed], max_choices: 2, optional: true}\ntallies:
  fastest: {by: [runner], best: time, order: ascending}
  slowest: {by: [runner], best: time}
  mean: {by: [runner], average: time}
  total: {by: [runner], sum: time, order: ascending}
  days: {by: [days]}
  tuesday: {by: [runner], where: {days: Tue}}\n";

fn count_batch(definition: &Definition, lines: &[&str]) -> LedgerEntry {
    let body = encode_ballots(definition, lines);
    let batch = Batch::decode(&body).unwrap();
    assert!(
        batch
            .ballots
            .iter()
            .all(|ballot| definition.check_ballot(&batch, ballot).is_ok())
    );
    LedgerEntry::from_verdicts(
        definition,
        &batch,
        &vec![BallotVerdict::Counted; lines.len()],
    )
    .unwrap()
}

/// Returns each tally as `rank key value, …`, after a trip through JSON.
fn show_rankings(definition: &Definition, entries: &[LedgerEntry]) -> BTreeMap<String, String> {
    let mut counts = crate::standings::Counts::default();
    entries.iter().for_each(|entry| counts.add_entry(entry));
    let status = crate::standings::StandingsStatus {
        settled: true,
        lost: 0,
        loss_accepted: false,
        version: 1,
        ..crate::standings::StandingsStatus::new(crate::gate::ContestState::Open)
    };
    let json = serde_json::to_string(&crate::Standings::rank(
        definition,
        &counts,
        status,
        Default::default(),
    ))
    .unwrap();
    let show = |row: &crate::standings::RankingRow| {
        if row.is_only_listed {
            return None;
        }
        let value = row.value.as_ref()?;
        Some(format!(
            "{} {} {}",
            row.format_place(),
            row.key.concat(),
            crate::decimal::format(value.units, value.decimals)
        ))
    };
    let tallies = serde_json::from_str::<crate::Standings>(&json)
        .unwrap()
        .tallies
        .into_iter();
    tallies
        .map(|(name, ranking)| {
            (
                name,
                ranking
                    .rows
                    .iter()
                    .filter_map(show)
                    .collect::<Vec<_>>()
                    .join(", "),
            )
        })
        .collect()
}

#[test]
fn averages_best_values_and_several_choices_do_not_depend_on_the_batches() {
    let race = Definition::parse(RACE).unwrap();
    let ballots = [
        r#"{"runner":"Ida","time":0.1,"days":["Tue","Mon"]}"#,
        r#"{"runner":"Ida","time":"0,2","days":"Tue"}"#,
        r#"{"runner":"Ida","time":12,"days":"Wed, Tue"}"#,
        r#"{"runner":"Pia","time":-1.25,"days":"Mon;Mon"}"#,
        r#"{"runner":"Pia","time":12.0,"days":["Wed"]}"#,
        r#"{"runner":"Lou","days":"Mon"}"#,
    ];
    for size in 1..=ballots.len() {
        let shown = show_rankings(
            &race,
            &Vec::from_iter(ballots.chunks(size).map(|lines| count_batch(&race, lines))),
        );
        assert_eq!(shown["fastest"], "1 Pia -1.25, 2 Ida 0.10");
        assert_eq!(shown["slowest"], "1 Ida 12.00, 1 Pia 12.00");
        assert_eq!(shown["mean"], "1 Pia 5.3750, 2 Ida 4.1000");
        assert_eq!(shown["total"], "1 Pia 10.75, 2 Ida 12.30");
        assert_eq!(shown["days"], "1 Mon 3, 1 Tue 3, 3 Wed 2");
        assert_eq!(shown["tuesday"], "1 Ida 3");
    }
    for (value, code) in [
        (r#""days":"Mon;Tue;Wed""#, "too_many_choices"),
        (r#""time":0.001"#, "out_of_range"),
    ] {
        let refused = format!(
            "{:?}",
            race.parse_ballot(format!(r#"{{"runner":"Ida",{value}}}"#).as_bytes(), None)
        );
        assert!(refused.contains(code), "{refused}");
    }
}

#[test]
fn a_renamed_choice_keeps_its_ballots() {
    let race = Definition::parse(RACE).unwrap();
    let renamed = race
        .rename(
            "Race",
            "runner",
            &["Ída B", "Pia", "Lou"].map(str::to_owned),
        )
        .unwrap();
    let renamed = renamed.rename(
        "Race",
        "days",
        &["Mon", "Tuesday", "Wed"].map(str::to_owned),
    );
    let entries = [
        count_batch(&race, &[r#"{"runner":"Ida","time":1,"days":"Tue"}"#]),
        count_batch(
            renamed.as_ref().unwrap(),
            &[
                r#"{"runner":"Ída B","time":2}"#,
                r#"{"runner":"Ida","time":6,"days":"Tue"}"#,
            ],
        ),
    ];
    let (renamed, shown) = renamed
        .map(|renamed| (renamed.clone(), show_rankings(&renamed, &entries)))
        .unwrap();
    assert_eq!(renamed.find_redefined_tally(&race), None);
    assert_eq!(
        [&shown["fastest"], &shown["mean"], &shown["tuesday"]],
        ["1 Ída B 1.00", "1 Ída B 3.0000", "1 Ída B 2"]
    );
}

#[test]
fn keys_beyond_the_limit_leave_no_values_behind() {
    let race = Definition::parse(RACE).unwrap();
    let mut entry = count_batch(
        &race,
        &[
            r#"{"runner":"Ida","time":1}"#,
            r#"{"runner":"Pia","time":2}"#,
        ],
    );
    entry.merge_excess_keys("mean", 1, |key| key == "Ida");
    let own = entry
        .increments
        .iter()
        .filter(|increment| increment.tally.ends_with("mean"));
    let own: Vec<_> = own
        .map(|increment| {
            (
                increment.tally.as_str(),
                increment.key.as_str(),
                increment.amount,
            )
        })
        .collect();
    assert_eq!(
        own,
        [
            ("+mean", "Ida", 100),
            ("mean", OTHERS_KEY, 1),
            ("mean", "Ida", 1)
        ]
    );
}

#[test]
fn a_choice_without_ballots_has_the_fewest() {
    let race = Definition::parse(&format!(
        "{RACE}  fewest: {{by: [runner], order: ascending}}\n"
    ))
    .unwrap();
    let entry = count_batch(
        &race,
        &[
            r#"{"runner":"Ida"}"#,
            r#"{"runner":"Ida"}"#,
            r#"{"runner":"Pia"}"#,
        ],
    );
    assert_eq!(
        show_rankings(&race, &[entry])["fewest"],
        "1 Lou 0, 2 Pia 1, 3 Ida 2"
    );
}

#[test]
fn changes_that_would_split_a_choice_or_count_a_voter_twice_are_found() {
    let parse = |(field, voters): (&str, &str)| {
        let top =
            "name: a\ntitle: A\nkind: votes\ntallies: {all: {by: [c]}}\naudience: {voters: code}";
        Definition::parse(&format!(
            "{top}\nfields: {{c: {{type: string, {field}}}}}\nvoters: {{{voters}}}"
        ))
        .unwrap()
    };
    let (renamed, names) = ("values: [B, X], renamed: {A: B}", Some("fields.c.renamed"));
    for (earlier, next, expected) in [
        (("values: [A, X]", "per: c"), (renamed, "per: c"), None),
        (
            (renamed, "per: c"),
            ("values: [C, X], renamed: {A: C, B: C}", "per: c"),
            None,
        ),
        ((renamed, ""), ("values: [X]", ""), None),
        (
            ("values: [A, B]", ""),
            ("values: [B], renamed: {A: B}", ""),
            None,
        ),
        ((renamed, ""), ("values: [A, X]", ""), names),
        (
            (renamed, ""),
            ("values: [C, X], renamed: {B: C}", ""),
            names,
        ),
        (
            (renamed, "per: c"),
            ("values: [C, X], renamed: {B: C, A: C}", "per: c"),
            names,
        ),
        (
            ("values: [A, B], max_choices: 2", ""),
            ("values: [B], max_choices: 2, renamed: {A: B}", ""),
            names,
        ),
        ((renamed, ""), (renamed, "every: 1h"), Some("voters.every")),
    ] {
        assert_eq!(
            parse(next).find_changed_rule(&parse(earlier)).as_deref(),
            expected,
            "{earlier:?} to {next:?}"
        );
    }
}
