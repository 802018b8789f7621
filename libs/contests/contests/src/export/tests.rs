use serde_json::json;

use super::*;

fn export(more: &str, texts: &[&str]) -> String {
    let fields = "fields: {wish: {type: string}, n: {type: integer}}\ntallies: {all: {by: [wish]}}";
    let definition =
        Definition::parse(&format!("name: c\ntitle: C\nkind: votes\n{fields}\n{more}")).unwrap();
    let table = BallotTable::new(&definition, true);
    let mut lines = table.format_heading();
    for text in texts {
        let row = json!({"id": "@1", "time": "T", "verdict": "counted", "voter": "ana", "fields": {"wish": text, "n": -2}});
        lines += &table.format_ballot(row.as_object().unwrap());
    }
    lines
}

#[test]
fn texts_never_become_formulas_and_numbers_stay_numbers() {
    let expected =
        "id,time,verdict,voter,wish,n\n'@1,T,counted,ana,'=1+1,-2\n'@1,T,counted,ana,a;'=2,-2\n";
    assert_eq!(export("", &["=1+1", "a;=2"]), expected);
}

#[test]
fn secret_ballots_show_neither_who_nor_when() {
    let expected = "verdict,wish,n\ncounted,a,-2\ncounted,b,-2\ncounted,b,-2\n";
    assert_eq!(
        export("audience: {voters: code}", &["a", "b", "b"]),
        expected
    );
}

#[test]
fn the_columns_of_a_ranking_have_different_names() {
    let file = "{name: c, title: C, kind: votes, fields: {place: {type: string}, count: {type: string}}, \
                tallies: {all: {by: [place, count], then: [place]}, place: {by: [place, count]}}}";
    let standings = crate::Standings::rank(
        &Definition::parse(file).unwrap(),
        &crate::standings::Counts::default(),
        crate::standings::StandingsStatus::new(crate::gate::ContestState::Open),
        crate::standings::StandingsFilter::default(),
    );
    assert_eq!(
        CsvWriter::new(true).format_ranking(&standings.tallies["all"]),
        "place,fields.place,fields.count,count,tallies.place\n"
    );
}
