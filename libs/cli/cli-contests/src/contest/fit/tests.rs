use std::fs;

use contests::definition::FieldType;

use super::*;
use crate::options::{KindName, ReadingOptions};

fn fit_with(
    name: &str,
    ballots: &str,
    kind: KindName,
    ranking: RankingOptions,
) -> Result<FittedContest, String> {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join(name);
    fs::write(&path, ballots).expect("written");
    let reading = ReadingOptions::default();
    let options = InitOptions {
        name: "2026".to_owned(),
        kind,
        print: true,
        from: None,
        reading,
        ranking,
    };
    fit_contest(&path, &options).map_err(|failure| format!("{failure:?}"))
}

fn fit(name: &str, ballots: &str) -> Result<Definition, String> {
    let fitted = fit_with(name, ballots, KindName::Votes, RankingOptions::default())?;
    Ok(Definition::parse(&fitted.text).expect("a contest"))
}

/// Returns the first rows of the ranking that `contest init` gives a table with these options.
fn rank(table: &str, options: &str) -> Result<String, String> {
    #[derive(clap::Parser)]
    struct Command {
        #[command(flatten)]
        options: InitOptions,
    }

    let words = ["init", "name", "--from", "file"]
        .into_iter()
        .chain(options.split_whitespace());
    let InitOptions { kind, ranking, .. } = <Command as clap::Parser>::parse_from(words).options;
    let rows = fit_with("results.csv", table, kind, ranking)?.ranking.rows;
    let rows: Vec<String> = rows
        .iter()
        .map(|row| format!("{} {}", row.key.join("/"), row.format_value()))
        .collect();
    Ok(rows.join(", "))
}

/// Returns each field as `name type`, with `?` if it is optional.
fn list_fields(contest: &Definition) -> Vec<String> {
    let fields = contest.fields.iter().map(|field| {
        let kind = match &field.field_type {
            FieldType::Text { values, .. } => format!("text{}", values.len()),
            FieldType::Integer { .. } => format!("number{}", field.decimals),
        };
        format!(
            "{} {kind}{}",
            field.name,
            if field.optional { "?" } else { "" }
        )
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
    let fields = [
        "name text0",
        "year number0",
        "rank number2",
        "live text2",
        "days text2",
        "zip text0?",
    ];
    assert_eq!(list_fields(&contest), fields);
    let tallies: Vec<&str> = contest
        .tallies
        .iter()
        .map(|tally| tally.name.as_str())
        .collect();
    assert_eq!(tallies, ["name", "live", "days", "average_rank"]);
    let later =
        br#"{"Name": "Luz", "year": "1850", "rank": "99.25", "live": false, "days": "tue"}"#;
    contest.parse_ballot(later, None).expect("room for it");
}

#[test]
fn the_export_of_a_form_keeps_its_headings_as_titles() {
    let table = "Encuesta 2026;;;;\n# by: Ana\nHora;¿Canción, o álbum?;no;名前;Precio\n\
                 9:01;Luna;7,5;甲;1.500\n9:02;Luna;8;乙;2.000\n9:03;Luna;;丙;3.000\n9:04;\"a: {b} #c\";-1;丁;4.000\n";
    let contest = fit("form.csv", table).expect("a contest");
    let fields = [
        "hora number3",
        "cancion_o_album text0",
        "no number2?",
        "field text0",
        "precio text0",
    ];
    assert_eq!(
        list_fields(&contest),
        fields,
        "thousands are never read as decimals"
    );
    assert_eq!(contest.tallies[contest.board].name, "cancion_o_album");
    assert_eq!(contest.guess_name("名前"), Some("field"));
}

#[test]
fn addresses_and_telephone_numbers_are_hidden_and_not_ranked() {
    let table = "Correo,Teléfono,Best phone,Nota\na@b.gt,55512347,Luna,4\na@b.gt,55512347,Luna,5\n";
    let contest = fit("form.csv", table).expect("a contest");
    assert_eq!(
        ["correo", "telefono", "best_phone"].map(|name| contest.is_hidden(name)),
        [true, true, false]
    );
    let tallies: Vec<&str> = contest
        .tallies
        .iter()
        .map(|tally| tally.name.as_str())
        .collect();
    assert_eq!(tallies, ["best_phone", "average_nota"]);
}

#[test]
fn the_cell_that_turns_numbers_into_texts_is_named() {
    let explain = |cells: [&str; 3]| {
        let mut column = ColumnSurvey::new("Nota");
        cells
            .into_iter()
            .for_each(|cell| column.add_value(&cell.into()));
        column.explain_text()
    };
    assert!(
        explain(["4", "five", "5"]).is_some_and(|reason| reason.starts_with("`five` is no number"))
    );
    assert!(
        explain(["4:10", "4:61", "5:00"])
            .is_some_and(|reason| reason.starts_with("`4:61` is no time"))
    );
    assert!(explain(["12.000", "1.500", "950"]).is_some_and(|reason| reason.contains("thousands")));
    assert_eq!(explain(["Sol", "311", "Mar"]), None);
}

#[test]
fn a_file_that_no_contest_fits_is_refused_with_the_cause() {
    let wide = format!(
        "{}\n{}\n",
        ('a'..='q').map(String::from).collect::<Vec<_>>().join(","),
        ["x"; 17].join(",")
    );
    for (name, ballots, cause) in [
        (
            "a.csv",
            "Luna,5\nSol,4\n",
            "expected the names of the fields",
        ),
        ("a.csv", "song,stars\n", "holds no ballots"),
        ("a.csv", wide.as_str(), "at most 16 fields"),
        ("a.json", "[1, 2]", "expected a JSON object"),
        (
            "a.json",
            r#"[{"id": "a"}]"#,
            "no field but `id` and `voter`",
        ),
        (
            "a.json",
            r#"[{"band": {"name": "Sol"}}]"#,
            "no contest can accept any ballot",
        ),
    ] {
        let said = fit(name, ballots).expect_err(ballots);
        assert!(said.contains(cause), "{said}");
    }
}

const SEASON: &str = ",Track,Position,No,Driver,Team,Lap,Points\n0,Sand,1,7,Ana,Red,1:23.456,25\n1,Sand,2,4,Bo,Blue,1:22.9,18\n\
                      2,Sand,3,9,Cy,Red,DNF,15\n3,Lake,1,4,Bo,Blue,58.31,25\n4,Lake,2,7,Ana,Red,59.02,12\n";

#[test]
fn options_choose_the_ranking() {
    for (options, rows) in [
        ("--by driver --sum points", "Bo 43, Ana 37, Cy 15"),
        ("--by Team --average Points", "Blue 21.50, Red 17.33"),
        ("--by Driver --best Lap", "Bo 58.31, Ana 59.02, Cy "),
        (
            "--by Driver --sum Lap --lowest",
            "Bo 2:21.21, Ana 2:22.476, Cy ",
        ),
        (
            "--by team,track",
            "Red/Sand 2, Blue/Lake 1, Blue/Sand 1, Red/Lake 1",
        ),
        ("--by No --best Position --lowest", "4 1, 7 1, 9 3"),
        ("--by No --best Position", "4 1, 7 1, 9 3"),
        ("--sum Points", "Bo 43, Ana 37, Cy 15"),
        ("--kind scores --by Team", "Red 52, Blue 43"),
    ] {
        assert_eq!(rank(SEASON, options).as_deref(), Ok(rows), "{options}");
    }

    for (options, cause) in [
        ("--by drivr", "did you mean `Driver`"),
        ("--sum Team", "it has texts"),
    ] {
        let said = rank(SEASON, options).expect_err(options);
        assert!(said.contains(cause), "{said}");
    }
}

#[test]
fn a_file_of_scores_is_ranked_by_what_looks_like_its_score() {
    for (table, rows) in [
        (SEASON, "Bo 43, Ana 37, Cy 15"),
        ("player,score\nAna,120\nBo,300\n", "Bo 300, Ana 120"),
        (
            "Bib,Club,Runner,Time,Age\n5,N,Ana,57:03,30\n9,S,Bo,1:07:45,41\n2,S,Cy,24:43,19\n",
            "Cy 24:43, Ana 57:03, Bo 1:07:45",
        ),
        (
            "userId,movieId,rating,timestamp\n1,7,4.0,964982703\n2,7,3.0,964981247\n2,9,5.0,964982224\n",
            "9 5.00, 7 3.50",
        ),
        (
            "Year,From country,To country,Points\n2016,A,B,12\n2016,C,B,8\n2016,B,A,10\n",
            "B 20, A 10",
        ),
        ("Name;Punkte\nAna;1.200\nBo;12,5\n", "Ana 1200.00, Bo 12.50"),
        (
            "Rank,NOC,Total\n1,USA,126\n=2,Italy,45\n=2,Japan,45\n",
            "USA 126, Italy 45, Japan 45",
        ),
        ("Place,Name\n2,Ana\n1,Bo\n", "Bo 1, Ana 2"),
    ] {
        assert_eq!(rank(table, "--kind scores").as_deref(), Ok(rows), "{table}");
    }
}

#[test]
fn a_column_of_numbers_stays_one_in_any_notation() {
    for (cells, rows) in [
        (
            ["4.333333333333333", "0.30000000000000004", "2"],
            "a 4.333333, c 2.000000, b 0.300000",
        ),
        (
            ["12345.678901234", "2.5", "1.25"],
            "a 12345.6789, b 2.5000, c 1.2500",
        ),
        (["1.5e-3", "1e+02", "2"], "b 100.0000, c 2.0000, a 0.0015"),
        (["7", "NA", "#N/A"], "a 7, b , c "),
        (
            ["\"1,200.5\"", "\"1,300\"", "950"],
            "b 1300.00, a 1200.50, c 950.00",
        ),
        (
            ["\"1,200,300\"", "\"1,300\"", "950"],
            "a 1200300, b 1300, c 950",
        ),
    ] {
        let table = format!(
            "name,value\na,{}\nb,{}\nc,{}\n",
            cells[0], cells[1], cells[2]
        );
        assert_eq!(rank(&table, "--sum value").as_deref(), Ok(rows), "{table}");
    }
    assert!(
        rank("name,value\na,\"1,200\"\nb,950\n", "--sum value")
            .is_err_and(|said| said.contains("thousands"))
    );
}

#[test]
fn ticked_boxes_count_one_by_one_but_a_name_with_a_comma_does_not() {
    assert_eq!(
        rank("Day\nMon;Tue\nTue;Wed;\nFri\nFri\nTue\n", "").as_deref(),
        Ok("Tue 3, Fri 2, Mon 1, Wed 1")
    );
    let days = "Day,Guests\n\"Mon, Tue\",1\n\"Tue, Wed\",1\nTue,2\n";
    assert_eq!(rank(days, "").as_deref(), Ok("Tue 3, Mon 1, Wed 1"));
    let food = "Food,Guests\n\"Soup, Fish (cod, eel)\",1\n\"Soup, Tea\",1\nSoup,2\n";
    assert_eq!(
        rank(food, "").as_deref(),
        Ok("Soup 3, Fish (cod, eel) 1, Tea 1")
    );
    let teams = "Team,Medals\n\"Hong Kong, China\",1\nChina,1\nChina,2\n";
    assert_eq!(
        rank(teams, "").as_deref(),
        Ok("China 2, Hong Kong, China 1")
    );
}

#[test]
fn every_key_of_the_file_gets_a_row() {
    let table: String = (0..10_201).map(|player| format!("p{player},1\n")).collect();
    let contest = fit("city.csv", &format!("player,score\n{table}")).expect("a contest");
    assert_eq!(
        contest
            .tallies
            .iter()
            .map(|tally| tally.max_keys)
            .collect::<Vec<_>>(),
        [30_000, 30_000]
    );
}
