use std::fs;

use contests::definition::FieldType;

use super::*;
use crate::options::{KindName, ReadingOptions};

fn fit(name: &str, ballots: &str) -> Result<Definition, String> {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join(name);
    fs::write(&path, ballots).expect("written");
    let reading = ReadingOptions::default();
    let options = InitOptions { name: "2026".to_owned(), kind: KindName::Votes, print: true, from: None, reading };
    let text = fit_contest(&path, &options).map_err(|failure| format!("{failure:?}"))?;
    Ok(Definition::parse(&text).expect("a contest"))
}

/// Returns each field as `name type`, with `?` if it is optional.
fn list_fields(contest: &Definition) -> Vec<String> {
    let fields = contest.fields.iter().map(|field| {
        let kind = match &field.field_type {
            FieldType::Text { values, .. } => format!("text{}", values.len()),
            FieldType::Integer { .. } => format!("number{}", field.decimals),
        };
        format!("{} {kind}{}", field.name, if field.optional { "?" } else { "" })
    });
    fields.collect()
}

#[test]
fn a_contest_takes_the_ballots_of_a_json_file_and_later_ones() {
    let ballots = r#"[
        {"Name": "Sol", "year": "1997", "rank": "9.5", "live": true, "days": ["mon", "tue"], "ID": 1},
        {"name": "Sol", "year": 2015, "rank": 5, "live": false, "days": ["tue"], "zip": "01010"},
        {"Name": "Mar", "year": "2011", "rank": "8", "live": true, "days": ["mon"], "Voter": "ana"}]"#;
    let contest = fit("votes.json", ballots).expect("a contest");
    let fields = ["name text0", "year number0", "rank number2", "live text2", "days text2", "zip text0?"];
    assert_eq!(list_fields(&contest), fields);
    let tallies: Vec<&str> = contest.tallies.iter().map(|tally| tally.name.as_str()).collect();
    assert_eq!(tallies, ["name", "live", "days", "average_rank"]);
    let later = br#"{"Name": "Luz", "year": "1850", "rank": "99.25", "live": false, "days": "tue"}"#;
    contest.parse_ballot(later, None).expect("room for it");
}

#[test]
fn the_export_of_a_form_keeps_its_headings_as_titles() {
    let table = "Encuesta 2026;;;;\n# by: Ana\nHora;¿Canción, o álbum?;no;名前;Precio\n\
                 9:01;Luna;7,5;甲;1.500\n9:02;Luna;8;乙;2.000\n9:03;Luna;;丙;3.000\n9:04;\"a: {b} #c\";-1;丁;4.000\n";
    let contest = fit("form.csv", table).expect("a contest");
    let fields = ["hora text0", "cancion_o_album text0", "no number2?", "field text0", "precio text0"];
    assert_eq!(list_fields(&contest), fields, "thousands are never read as decimals");
    assert_eq!(contest.tallies[contest.board].name, "cancion_o_album");
    assert_eq!(contest.guess_name("名前"), Some("field"));
}

#[test]
fn addresses_and_telephone_numbers_are_hidden_and_not_ranked() {
    let table = "Correo,Teléfono,Best phone,Nota\na@b.gt,55512347,Luna,4\na@b.gt,55512347,Luna,5\n";
    let contest = fit("form.csv", table).expect("a contest");
    assert_eq!(["correo", "telefono", "best_phone"].map(|name| contest.is_hidden(name)), [true, true, false]);
    let tallies: Vec<&str> = contest.tallies.iter().map(|tally| tally.name.as_str()).collect();
    assert_eq!(tallies, ["best_phone", "average_nota"]);
}

#[test]
fn the_cell_that_turns_numbers_into_texts_is_named() {
    let explain = |cells: [&str; 3]| {
        let mut column = ColumnSurvey::new("Nota");
        cells.into_iter().for_each(|cell| column.add_value(&cell.into()));
        column.explain_text()
    };
    assert!(explain(["4", "N/A", "5"]).is_some_and(|reason| reason.starts_with("`N/A` is no number")));
    assert!(explain(["12.000", "1.500", "950"]).is_some_and(|reason| reason.contains("thousands")));
    assert_eq!([["4", "3", "5"], ["Sol", "311", "Mar"]].map(explain), [None, None]);
}

#[test]
fn a_file_that_no_contest_fits_is_refused_with_the_cause() {
    let wide = format!("{}\n{}\n", ('a'..='q').map(String::from).collect::<Vec<_>>().join(","), ["x"; 17].join(","));
    for (name, ballots, cause) in [
        ("a.csv", "Luna,5\nSol,4\n", "expected the names of the fields"),
        ("a.csv", "song,stars\n", "holds no ballots"),
        ("a.csv", wide.as_str(), "at most 16 fields"),
        ("a.json", "[1, 2]", "expected a JSON object"),
        ("a.json", r#"[{"id": "a"}]"#, "no field but `id` and `voter`"),
        ("a.json", r#"[{"band": {"name": "Sol"}}]"#, "no contest can accept any ballot"),
    ] {
        let said = fit(name, ballots).expect_err(ballots);
        assert!(said.contains(cause), "{said}");
    }
}
