//! Which ranking a file gets.

use super::{assert_ranks, assert_stops, fit_with};

const DOUBT: &str = "does not show how to rank it";
const SEASON: &str = "\
,Track,Position,No,Driver,Team,Lap,Points
0,Sand,1,7,Ana,Red,1:23.456,25
1,Sand,2,4,Bo,Blue,1:22.9,18
2,Sand,3,9,Cy,Red,DNF,15
3,Lake,1,4,Bo,Blue,58.31,25
4,Lake,2,7,Ana,Red,59.02,12
";

#[test]
fn options_choose_the_ranking() {
    for (options, rows) in [
        ("--by driver --sum points", "Bo 43, Ana 37, Cy 15"),
        ("--by Team --average Points", "Blue 21.50, Red 17.33"),
        ("--by Driver --best Lap", "Bo 58.31, Ana 59.02, (Cy)"),
        (
            "--by Driver --sum Lap --lowest",
            "Bo 2:21.21, Ana 2:22.476, (Cy)",
        ),
        (
            "--by team,track --count",
            "Red/Sand 2, Blue/Lake 1, Blue/Sand 1, Red/Lake 1",
        ),
        ("--by No --best Position", "4 1, 7 1, 9 3"),
    ] {
        assert_ranks(SEASON, options, rows);
    }

    assert_stops(SEASON, "--by drivr", "did you mean `Driver`");
    assert_stops(SEASON, "--by Driver --sum Team", "`Red` is no number");
    assert_stops(
        SEASON,
        "--by Driver --sum Points --lowest --min-ballots 0",
        "contradicts",
    );
}

#[test]
fn a_file_that_leaves_no_doubt_needs_no_options() {
    for (table, rows) in [
        ("player,score\nAna,120\nBo,300\n", "Bo 300, Ana 120"),
        (
            "Bib,Runner,Time,Age\n5,Ana,57:03,30\n9,Bo,1:07:45,41\n2,Cy,24:43,19\n",
            "Cy 24:43, Ana 57:03, Bo 1:07:45",
        ),
        ("Name;Puntos\nAna;1.200\nBo;12,5\n", "Ana 1200.00, Bo 12.50"),
        (
            "Rank,NOC,Total\n1,USA,126\n=2,Italy,45\n=2,Japan,45\n",
            "USA 126, Italy 45, Japan 45",
        ),
        ("Place,Name\n2,Ana\n1,Bo\n", "Bo 1, Ana 2"),
        (
            "First name,Last name,Points\nAna,Sol,3\nAna,Mar,4\n",
            "Ana/Mar 4, Ana/Sol 3",
        ),
    ] {
        assert_ranks(table, "", rows);
        assert_ranks(table, "--kind scores", rows);
    }
}

#[test]
fn plain_votes_are_counted() {
    for (table, rows) in [
        ("Pie\nPlum\nFig\nPlum\nFig\n", "Fig 2, Plum 2"),
        (
            "Timestamp,Pie,Stars\n2026-03-02 9:00,Plum,4\n2026-03-02 9:01,Plum,5\n2026-03-03 9:00,Fig,5\n",
            "Plum 2, Fig 1",
        ),
        (
            "Name,Pie,How old are you?\nAna,Plum,41\nBo,Plum,17\nCy,Fig,30\n",
            "Plum 2, Fig 1",
        ),
        ("Shirt\n23\n10\n23\n", "23 2, 10 1"),
    ] {
        assert_ranks(table, "", rows);
    }
}

#[test]
fn a_file_with_several_plausible_rankings_gets_none() {
    for (table, options) in [
        (SEASON, ""),
        (SEASON, "--kind scores"),
        (SEASON, "--sum Points"),
        (SEASON, "--by Team"),
        ("Name,Net\nAna,131.5\nBo,140.5\n", "--kind scores"),
        ("Name,Elo,Points\nAna,2150,4\nBo,2300,3\n", "--kind scores"),
        (
            "Runner,Club,Time\nAna,N,57:03\nBo,S,58:00\nCy,S,24:43\n",
            "",
        ),
        ("Name,Time\nAna,1:00\nBo,2:00\n", "--sum Time"),
        ("Name\nAna\nBo\n", ""),
        ("Song,Stars\nSol,5\nSol,4\nMar,1\nMar,2\n", ""),
    ] {
        assert_stops(table, options, DOUBT);
    }
    assert_stops(
        SEASON,
        "--kind scores",
        "--by 'Driver' --sum 'Points' --highest",
    );
    assert_stops(
        "Day\nMon|Tue\nTue|Wed\nTue\nTue\nTue\n",
        "",
        "replace `|` by `;`",
    );
}

#[test]
fn namesakes_are_merged_only_on_request() {
    let table = "Bib,Runner,Time\n1,Ana,20:00\n2,Bo,21:00\n3,ANA,22:00\n4,Cy,23:00\n";
    assert_stops(
        table,
        "--kind scores",
        "--by 'Runner' --by 'Bib' --best 'Time' --lowest",
    );
    assert_stops(table, "--by Runner", DOUBT);
    assert_eq!(
        fit_with("a.csv", table, "--by Runner --best Time")
            .expect("a contest")
            .ranking
            .total,
        3
    );

    let placed = "Place,Bib,Runner,Time\n1,8,Ana,20:00\n2,5,Bo,21:00\n3,6,Ana,22:00\n";
    assert_ranks(placed, "", "Ana/8 20:00, Bo/5 21:00, Ana/6 22:00");
}

#[test]
fn the_ranking_agrees_with_the_places_of_the_file() {
    let golf = "Pos,Player,Score\n1,Ana,68\nT2,Bo,70\nT2,Cy,70\n";
    assert_ranks(golf, "", "Ana 68, Bo 70, Cy 70");
    assert_ranks(golf, "--sum Score", "Ana 68, Bo 70, Cy 70");
    assert_stops(
        golf,
        "--best Score --highest",
        "contradicts the column `Pos`",
    );

    let waves = "Place,Name,Finish Time,Elapsed\n1,Ana,10:29:43,24:43\n2,Bo,10:25:10,25:10\n3,Cy,10:28:00,26:00\n";
    assert_ranks(waves, "", "Ana 24:43, Bo 25:10, Cy 26:00");
    assert_ranks(waves, "--ignore-column Elapsed", "Ana 1, Bo 2, Cy 3");

    assert_stops(
        "Place,Name,Time\n,Ana,5:00\n2,Bo,6:00\n3,Cy,7:00\n",
        "",
        DOUBT,
    );

    // One result is out of order, and a namesake is merged.
    let rows: String = (1..20)
        .map(|place| format!("{place},R{place},{}\n", 100 + place))
        .collect();
    let marathon = format!("Place,Name,Result\n{rows}20,R1,110\n");
    assert_stops(&marathon, "--by Name --best Result", "contradicts");

    let league =
        fit_with("a.csv", "Pos,Team,Pts\n1,Red,9\n2,Blue,9\n3,Gray,1\n", "").expect("a contest");
    let places: Vec<_> = league
        .ranking
        .rows
        .iter()
        .map(|row| (row.key.concat(), row.place))
        .collect();
    assert_eq!(
        places[..2],
        [("Red".to_owned(), Some(1)), ("Blue".to_owned(), Some(2))]
    );
}

#[test]
fn nobody_wins_without_finishing() {
    let options = "--by Rider --sum Time --lowest";
    let tour = "Rider,Stage,Time\nAna,1,5:00\nAna,2,6:00\nBo,1,4:00\n";
    for last in ["", "Bo,2,DNF\n", "Bo,2,\n", "Bo,2,0:00:00\n"] {
        assert_ranks(&format!("{tour}{last}"), options, "Ana 11:00, (Bo 4:00)");
    }

    let first_stage = fit_with("stage.csv", "Rider,Time\nAna,5:00\nBo,4:00\n", options);
    assert!(
        first_stage
            .expect("a contest")
            .text
            .contains("min_ballots: 1")
    );

    let faults = "Rider,Faults\nAna,1\nAna,4\nBo,4\n";
    assert_stops(faults, "--sum Faults --lowest", "--min-ballots 2");
    assert_ranks(
        faults,
        "--sum Faults --lowest --min-ballots 0",
        "Bo 4, Ana 5",
    );

    assert_ranks("Name,Time\nAna,5:00\nBo,0:00\n", "", "Ana 5:00, (Bo)");
    assert_stops(
        "Name,Seconds\nAna,58.1\nBo,0\n",
        "",
        "a zero in `Seconds` would win",
    );
    assert_stops(
        "Name,Time,Status\nAna,9:00,\nBo,4:00,DNF\n",
        "--best Time",
        "`DNF` in `Status`",
    );
    assert_stops(
        "Name,Time\nAna,57:03:00\nBo,1:07:45\n",
        "",
        "taken for hours and minutes",
    );
}
