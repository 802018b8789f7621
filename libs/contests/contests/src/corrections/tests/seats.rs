use super::*;
use crate::ledger::versions::SEAT_LIMIT;

const TWO_JUDGES: &str = "voters: {corrections: true, per: band, jury: true, judges: 2}";
const SCORES: [Score; 5] = [
    ("1", "zoe", "Luna", 2.0),
    ("2", "max", "Luna", 4.0),
    ("3", "ana", "Luna", 1.0),
    ("4", "ana", "Luna", 10.0),
    ("5", "zoe", "Luna", 6.0),
];

fn accept_scores(contest: &Definition) -> Vec<LedgerEntry> {
    (0..)
        .zip(SCORES)
        .map(|(second, score)| accept(contest, second, score, Counted))
        .collect()
}

fn strike(contest: &Definition, second: i64, voter: &str, undo: bool) -> LedgerEntry {
    let command = StrikeCommand {
        voter: Some(voter.into()),
        undo,
        ..StrikeCommand::default()
    };
    let entry = command.to_entry(contest).unwrap();
    accept_entry(contest, second, (command.tenant(), &entry), Counted)
}

fn find_winner(contest: &Definition, entries: &[LedgerEntry]) -> String {
    let table = export(contest, &add_up(entries.iter().rev()));
    table.lines().nth(1).unwrap().to_owned()
}

#[test]
fn only_the_judges_who_scored_first_count() {
    let contest = create_contest("", TWO_JUDGES);
    let entries = accept_scores(&contest);
    assert_eq!(find_winner(&contest, &entries), "1,Luna,5.00,2");

    let counts = add_up(&entries);
    let totals = rank(&contest, &counts).totals;
    assert_eq!(
        [totals.counted, totals.replaced, totals.over_limit],
        [2, 2, 1]
    );

    let corrections = Corrections::read(&contest, &counts.counters);
    assert_eq!(
        corrections.find_verdict("", "4"),
        Some(LogVerdict::OverLimit)
    );
    assert_eq!(
        ["zoe", "max", "ana", "latecomer"].map(|voter| corrections.lacks_seat(voter)),
        [false, false, true, true]
    );
}

#[test]
fn a_struck_judge_frees_a_seat_until_the_strike_is_taken_back() {
    let contest = create_contest("", TWO_JUDGES);
    let mut entries = accept_scores(&contest);

    entries.push(strike(&contest, 10, "max", false));
    assert_eq!(find_winner(&contest, &entries), "1,Luna,8.00,2");

    entries.push(strike(&contest, 11, "max", true));
    assert_eq!(find_winner(&contest, &entries), "1,Luna,5.00,2");
}

#[test]
fn a_larger_jury_seats_the_judge_who_has_waited() {
    let entries = accept_scores(&create_contest("", TWO_JUDGES));
    assert_eq!(
        find_winner(&create_contest("", JURY), &entries),
        "1,Luna,6.67,3"
    );
}

#[test]
fn a_round_of_an_older_format_keeps_its_result_until_it_gets_another_score() {
    let contest = create_contest("", TWO_JUDGES);
    let mut entries = accept_scores(&contest);
    for entry in &mut entries {
        entry.increments.retain(|one| one.tally != SEAT_LIMIT);
    }

    entries.push(strike(&contest, 10, "stranger", false));
    entries.push(accept(&contest, 11, SCORES[0], Duplicate));
    assert_eq!(find_winner(&contest, &entries), "1,Luna,6.67,3");

    entries.push(accept(&contest, 12, ("6", "max", "Luna", 5.0), Counted));
    assert_eq!(find_winner(&contest, &entries), "1,Luna,5.50,2");
}
