use std::fs;

use client::Contest;
use serde_json::{Value, json};

use super::*;

fn contest() -> Contest {
    let text = json!({ "type": "string" });
    let fields = json!({ "song": text, "stars": { "type": "integer" }, "first_name": text, "a__b": text, "a_b": text });
    let contest = json!({ "name": "songs", "title": "Songs", "kind": "votes", "state": "open", "definition": { "fields": fields } });
    serde_json::from_value(contest).expect("a contest")
}

fn read(text: &str, ignored: &[&str]) -> Result<Heading, String> {
    read_for(&contest(), text, ignored)
}

fn read_for(contest: &Contest, text: &str, ignored: &[&str]) -> Result<Heading, String> {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("songs.csv");
    fs::write(&path, text).expect("written");
    let file = TextFile::examine(&path, None, "cast").expect("UTF-8");
    let ignored: Vec<String> = ignored.iter().map(|name| (*name).to_owned()).collect();
    let mut lines = 0;
    let expected = ExpectedColumns {
        contest: Some(contest),
        ignored: &ignored,
        decimal_mark: None,
    };
    let read = Heading::read(
        &file,
        &mut file.open().expect("there"),
        &mut lines,
        &expected,
    );
    read.map(|heading| heading.expect("a heading"))
        .map_err(|failure| format!("{failure:?}"))
}

/// A contest as the server describes it, with its whole definition.
fn describe(definition: &Definition) -> Contest {
    let Definition {
        name, title, kind, ..
    } = definition;
    let whole: Value = serde_json::from_str(definition.canonical_json()).expect("JSON");
    let contest =
        json!({ "name": name, "title": title, "kind": kind, "state": "open", "definition": whole });
    serde_json::from_value(contest).expect("a contest")
}

fn lunch() -> Contest {
    let text = "
name: lunch
title: Lunch
kind: votes
fields:
  comment: {type: string, optional: true}
  dish: {type: string}
  hunger: {type: integer, title: How hungry, min: 1, max: 5}
tallies: {dishes: {by: [dish]}}
voters: {max_ballots: 1}
";
    describe(&Definition::parse(text).expect("a contest"))
}

fn fields(heading: &Heading) -> Vec<&str> {
    let name = |column: &'_ Column| matches!(column, Column::Field(_));
    heading
        .columns
        .iter()
        .filter(|c| name(c))
        .map(|c| {
            if let Column::Field(name) = c {
                name.as_str()
            } else {
                ""
            }
        })
        .collect()
}

#[test]
fn a_heading_is_understood_as_people_type_it() {
    for text in [
        "song,stars,first_name,voter",
        "Song, Stars ,FIRST NAME,Voter,,",
        "\"song\";\"Stars\";First-Name;voter",
    ] {
        let heading = read(text, &[]).expect(text);
        assert_eq!(
            fields(&heading),
            ["song", "stars", "first_name", "voter"],
            "{text}"
        );
    }
    assert_eq!(
        read("song\tstars\n", &[]).expect("tabs").dialect,
        Dialect {
            separators: b"\t",
            spaced: false
        }
    );
    assert_eq!(
        read("song, stars\n", &[]).expect("spaces").dialect,
        Dialect {
            separators: b",",
            spaced: true
        }
    );
    assert_eq!(
        read("sep=|\nsong|stars\n", &[])
            .expect("declared")
            .dialect
            .separators,
        b"|"
    );
    assert_eq!(
        read("sep=\t\r\nsong\tstars\r\n", &[])
            .expect("declared")
            .dialect
            .separators,
        b"\t"
    );
}

#[test]
fn a_column_that_could_mean_two_fields_and_two_columns_for_one_are_refused() {
    let said = read("song,A  B\n", &[]).expect_err("two fields");
    assert!(
        said.contains("the column `A  B`, which is no field of songs"),
        "{said}"
    );
    assert_eq!(
        fields(&read("song,a__b,a_b\n", &[]).expect("exact names")),
        ["song", "a__b", "a_b"]
    );
    let said = read("Song,stars,song\n", &[]).expect_err("one field");
    assert!(
        said.contains("two columns for one field: `Song` and `song`"),
        "{said}"
    );
}

#[test]
fn a_title_or_comments_above_the_heading_are_skipped_but_never_a_ballot() {
    for above in [
        "Votación 2026,,,\n",
        "# dish, 3, voter\n# exported",
        "Dish of the day\nSaved by:,Ana",
    ] {
        let heading = read_for(
            &lunch(),
            &format!("{above}\ndish;hunger;voter\nSoup;5;ana\n"),
            &[],
        )
        .expect(above);
        assert_eq!(
            (fields(&heading), heading.line_below_title),
            (vec!["dish", "hunger", "voter"], Some(3))
        );
    }
    let said =
        read_for(&lunch(), "Lunch\nTime,dish,hunger,voter\n", &[]).expect_err("an unknown column");
    assert!(said.contains("--ignore-column 'Time'"), "{said}");
    let joined = "Time,dish,hunger,voter\n9:05,Soup,5,ana\ndish,hunger,voter\nPie,4,luis\n";
    assert!(
        read_for(&lunch(), joined, &[])
            .expect_err("two exports")
            .contains("--ignore-column 'Time'")
    );
    let said = read_for(&lunch(), "Soup,5,ana\ndish,hunger,voter\nPie,4,luis\n", &[])
        .expect_err("a sorted table");
    assert!(
        said.contains("songs.csv:1: expected the names of the fields, found `Soup,5,ana`"),
        "{said}"
    );
    assert!(
        said.contains("the header row is in line 2, and a line above it could be a ballot"),
        "{said}"
    );
    let said = read("Luna,5\nMás,4\n", &[]).expect_err("no header row");
    assert!(said.contains("for example: "), "{said}");
}

#[test]
fn the_fields_of_an_export_are_recognized_even_if_they_have_the_names_of_other_columns() {
    let heading = read("time,fields.song,verdict\n", &["time", "verdict"]).expect("an export");
    let verdict = Column::Export(crate::cast::exported::ExportColumn::Verdict { is_ignored: true });
    assert_eq!(
        heading.columns,
        [Column::Ignored, Column::Field("song".to_owned()), verdict]
    );
}

#[test]
fn an_unknown_column_is_ignored_only_on_request() {
    let said = read("Timestamp,song\n", &[]).expect_err("unknown");
    assert!(said.contains("--ignore-column 'Timestamp'"), "{said}");
    let heading = read("Timestamp,song\n", &["timestamp"]).expect("ignored");
    assert_eq!(
        heading.columns,
        [Column::Ignored, Column::Field("song".to_owned())]
    );
}

#[test]
fn a_table_without_a_required_column_is_refused_as_a_whole() {
    let contest = describe(&contests::samples::olympics());
    let said = read_for(&contest, "student,age,faculty\n", &[]).expect_err("incomplete");
    assert!(
        said.contains("songs.csv has no column `discipline`, which every ballot needs"),
        "{said}"
    );
    let complete = read_for(&contest, "student,age,faculty,discipline\n", &[]);
    assert_eq!(complete.expect("the outcome is drawn").columns.len(), 4);
}

#[test]
fn a_column_may_be_named_after_the_title_of_its_field() {
    let heading = read_for(&lunch(), "Dish,how  HUNGRY,voter\n", &[]).expect("a title");
    assert_eq!(fields(&heading), ["dish", "hunger", "voter"]);
    let titled = |title: &str| json!({ "type": "string", "title": title });
    let definition = json!({ "fields": { "stars": titled("Rank"), "points": titled("Stars"), "place": titled("rank") } });
    let contest = json!({ "name": "songs", "title": "Songs", "kind": "votes", "state": "open", "definition": definition });
    let contest = serde_json::from_value(contest).expect("a contest");
    let heading = read_for(&contest, "Stars\n", &[]).expect("a name");
    assert_eq!(fields(&heading), ["stars"], "names come before titles");
    let said = read_for(&contest, "points,Rank\n", &[]).expect_err("two titles");
    assert!(
        said.contains("the column `Rank`, which is no field of songs"),
        "{said}"
    );
}

#[test]
fn no_column_is_to_be_ignored_while_a_required_field_is_missing() {
    let said = read_for(&lunch(), "dish,Appetite\n", &[]).expect_err("unknown");
    assert!(
        said.contains("also needs `hunger` and `voter`: if `Appetite` holds that, rename it"),
        "{said}"
    );
    assert!(!said.contains("--ignore-column"), "{said}");
    let said = read_for(&lunch(), "dish,hunger,voter,Appetite\n", &[]).expect_err("unknown");
    assert!(said.contains("--ignore-column 'Appetite'"), "{said}");
    let said = read_for(&lunch(), "dish,Dish,hunger,voter\n", &[]).expect_err("one field");
    assert!(said.contains("rename or remove one of them"), "{said}");
}

#[test]
fn the_heading_suggested_for_a_table_without_one_has_every_needed_column() {
    let said = read_for(&lunch(), "Soup,3,ana\n", &[]).expect_err("no header row");
    assert!(
        said.contains("for example: voter,comment,dish,hunger"),
        "{said}"
    );
}

#[test]
fn a_suggested_option_can_be_pasted_even_if_the_column_has_an_apostrophe() {
    let said = read("What's new,song\n", &[]).expect_err("unknown");
    // `{:?}` doubles the backslash.
    assert!(said.contains(r"--ignore-column 'What'\\''s new'"), "{said}");
}

#[test]
fn one_refusal_lists_every_unknown_column() {
    let said = read("Sent at,song,Mail\n", &[]).expect_err("unknown");
    assert!(
        said.contains("--ignore-column 'Sent at' --ignore-column 'Mail'"),
        "{said}"
    );
}

#[test]
fn three_decimals_are_ambiguous_only_if_the_field_also_takes_thousands() {
    let text = "
name: walk
title: Walk
kind: scores
fields:
  km: {type: decimal, decimals: 3, min: 0, max: 50000}
  mark: {type: decimal, decimals: 3, min: 0, max: 10}
  team: {type: string}
tallies: {teams: {by: [team], sum: km}}
";
    let contest = describe(&Definition::parse(text).expect("a contest"));
    let semicolons = read_for(&contest, "km;mark;team\n", &[]).expect("a heading");
    assert!(semicolons.may_be_thousands("km", "12.000"));
    assert!(
        !semicolons.may_be_thousands("km", "12,000")
            && !semicolons.may_be_thousands("mark", "9.125")
    );
    let commas = read_for(&contest, "km,mark,team\n", &[]).expect("a heading");
    assert!(commas.may_be_thousands("km", "12,000") && !commas.may_be_thousands("km", "12.000"));
}
