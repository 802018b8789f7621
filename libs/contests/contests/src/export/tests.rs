use serde_json::json;

use super::*;

fn export(more: &str, texts: &[&str]) -> String {
    let fields = "fields: {wish: {type: string}, n: {type: integer}}\ntallies: {all: {by: [wish]}}";
    let definition =
        Definition::parse(&format!("name: c\ntitle: C\nkind: votes\n{fields}\n{more}")).unwrap();
    let mut table = BallotTable::new(&definition, true);
    let mut lines = table.format_heading();
    for text in texts {
        let row = json!({"id": "@1", "time": "T", "verdict": "counted", "voter": "ana", "fields": {"wish": text, "n": -2}});
        lines.extend(table.add_ballot(row.as_object().unwrap()));
    }
    lines.extend(table.finish());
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
        export("audience: {voters: code}", &["b", "a", "b"]),
        expected
    );
}
