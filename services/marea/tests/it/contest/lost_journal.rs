//! Files whose rows were cast before, without the journal of that cast, against `marea up`.

use super::live::Live;
use crate::program::{Ran, ok};

const SONGS: &str = "fields: {song: {type: string}}\ntallies: {songs: {by: [song]}}\n";

#[track_caller]
fn expect_stop(ran: Ran, advice: &str) -> String {
    assert!(
        ran.code == 2 && ran.err.contains("nothing was sent") && ran.err.contains(advice),
        "{}{}",
        ran.out,
        ran.err
    );
    ran.err
}

fn cast(live: &Live, file: &str, text: &str, options: &str) -> Ran {
    live.write(file, text);
    live.run(format!("cast {file} --contest fair {options}").trim_end())
}

#[test]
fn the_same_rows_count_once_however_they_are_saved() {
    let live = Live::with_contest(SONGS);
    ok(cast(&live, "first.csv", "song\nLuna\nSol\nLuna\n", ""));

    for (file, text) in [
        ("copy.csv", "song\nLuna\nSol\nLuna\n"),
        ("windows.csv", "\u{feff}Song\r\n\"Luna\"\r\nSol\r\nLuna\r\n"),
        (
            "sorted.json",
            r#"[{"song": "Luna"}, {"song": "Luna"}, {"song": "Sol"}]"#,
        ),
    ] {
        expect_stop(cast(&live, file, text, ""), "they count already");
    }

    let longer = "song\nLuna\nSol\nLuna\nMar\n";
    expect_stop(
        cast(&live, "longer.csv", longer, ""),
        "`--rows new` to cast only the rest (1 row)",
    );
    assert_eq!(
        ok(cast(&live, "longer.csv", longer, "--rows new")),
        "accepted 1, rejected 0 (3 were cast before)\n"
    );

    // The first journal does not know that somebody else has cast `Mar`.
    expect_stop(cast(&live, "first.csv", longer, "--rows new"), "journal");
    ok(cast(
        &live,
        "longer.csv",
        &format!("{longer}Mar\n"),
        "--rows new",
    ));
    assert_eq!(live.rank(5), ["1,Luna,2", "1,Mar,2", "3,Sol,1"]);
}

#[test]
fn a_second_file_with_equal_bytes_counts_on_request_and_then_only_once() {
    let live = Live::with_contest(SONGS);
    let text = "song\nLuna\nSol\n";
    ok(cast(&live, "north.csv", text, ""));
    expect_stop(cast(&live, "south.csv", text, ""), "`--rows all`");

    for _ in 0..2 {
        ok(cast(&live, "south.csv", text, "--rows all"));
    }
    ok(cast(&live, "west.csv", "song\nMar\n", ""));
    assert_eq!(live.rank(5), ["1,Luna,2", "1,Sol,2", "3,Mar,1"]);
}

#[test]
fn a_file_that_a_closed_contest_refused_is_no_earlier_cast() {
    let live = Live::with_contest(SONGS);
    ok(live.run("contest close fair"));
    assert_ne!(cast(&live, "early.csv", "song\nLuna\n", "").code, 0);

    ok(live.run("contest open fair"));
    ok(cast(&live, "copy.csv", "song\nLuna\n", ""));
    expect_stop(live.run("cast early.csv --contest fair"), "cast before");
    assert_eq!(live.rank(1), ["1,Luna,1"]);
}

#[test]
fn a_corrected_row_counts_only_after_its_old_ballot_is_struck() {
    let live = Live::with_contest(SONGS);
    ok(cast(&live, "votes.csv", "song\nLuna\nSlo\n", ""));
    live.rank(2);

    let corrected = "song\nLuna\nSol\n";
    let message = expect_stop(
        cast(&live, "votes.csv", corrected, "--rows new"),
        "was line 3",
    );
    let (_, command) = message.split_once(" contest strike ").expect("a command");
    let (arguments, _) = command.split_once("   #").expect("a comment");
    ok(live.run(&format!("contest strike {arguments}")));

    ok(cast(&live, "votes.csv", corrected, "--rows new"));
    assert_eq!(live.rank(2), ["1,Luna,1", "1,Sol,1"]);
}

#[test]
fn a_correction_under_a_used_id_is_not_dropped_in_silence() {
    let live = Live::with_contest(SONGS);
    ok(cast(&live, "votes.csv", "id,song\na,Slo\n", ""));

    let corrected = "id,song\nb,Luna\na,Sol\n";
    expect_stop(
        cast(&live, "votes.csv", corrected, ""),
        "votes.csv:3: this id was accepted with other values",
    );
    ok(cast(&live, "votes.csv", corrected, "--rows all"));
    ok(cast(
        &live,
        "votes.csv",
        &format!("{corrected}c,Luna\n"),
        "",
    ));
    assert_eq!(live.rank(3), ["1,Luna,2", "2,Slo,1"]);
}

#[test]
fn rows_that_are_merged_from_an_earlier_file_count_only_on_request() {
    let live = Live::with_contest(SONGS);
    ok(cast(&live, "paper.csv", "song\nMar\n", ""));
    ok(cast(&live, "all.csv", "song\nLuna\nSol\n", ""));

    let merged = "song\nLuna\nSol\nMar\n";
    let message = expect_stop(
        cast(&live, "all.csv", merged, "--rows new"),
        "`--other-ballots`",
    );
    assert!(!message.contains("--rows all"), "{message}");
    ok(cast(&live, "all.csv", merged, "--rows new --other-ballots"));

    // Rows that the journal lists are no sign of a repeat.
    ok(cast(
        &live,
        "all.csv",
        &format!("{merged}Rio\n"),
        "--rows new",
    ));
    assert_eq!(live.rank(5), ["1,Mar,2", "2,Luna,1", "2,Rio,1", "2,Sol,1"]);
}

#[test]
fn after_a_voter_is_forgotten_no_file_is_taken_for_a_new_one() {
    let live = Live::with_contest(SONGS);
    ok(cast(
        &live,
        "votes.csv",
        "voter,song\nana,Luna\nbo,Sol\n",
        "",
    ));
    for command in ["close fair", "forget fair --voter ana", "open fair"] {
        ok(live.run(&format!("contest {command}")));
    }
    expect_stop(
        cast(&live, "copy.csv", "voter,song\nbo,Sol\n", ""),
        "cannot be compared",
    );
}
