use std::fs;

use cli_base::options::{ColorWhen, OutputFormat};
use contests::{Definition, definition::FieldType};

use super::*;

mod rankings;

/// Runs `contest init` for a file with this name and text.
fn fit_with(name: &str, ballots: &str, options: &str) -> Result<FittedContest, String> {
    #[derive(clap::Parser)]
    struct Command {
        #[command(flatten)]
        options: InitOptions,
    }

    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join(name);
    fs::write(&path, ballots).expect("written");

    let words = ["init", "2026", "--from", "file"]
        .into_iter()
        .chain(options.split_whitespace());
    let options = <Command as clap::Parser>::parse_from(words).options;
    let ui = Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never);
    fit_contest(&path, &options, false, &ui).map_err(|failure| format!("{failure:?}"))
}

fn fit(name: &str, ballots: &str) -> Result<Definition, String> {
    Ok(Definition::parse(&fit_with(name, ballots, "")?.text).expect("a contest"))
}

/// Returns the first rows of the ranking that a table gets with these options. Rows without a place are in brackets.
fn rank(table: &str, options: &str) -> Result<String, String> {
    let mut shown = Vec::new();
    for row in fit_with("results.csv", table, options)?.ranking.rows {
        let text = format!("{} {}", row.key.join("/"), row.format_value());
        shown.push(if row.place.is_some() {
            text
        } else {
            format!("({})", text.trim())
        });
    }
    Ok(shown.join(", "))
}

#[track_caller]
fn assert_ranks(table: &str, options: &str, rows: &str) {
    assert_eq!(
        rank(table, options).as_deref(),
        Ok(rows),
        "{options}\n{table}"
    );
}

#[track_caller]
fn assert_stops(table: &str, options: &str, cause: &str) {
    let said = rank(table, options).expect_err(table);
    assert!(said.contains(cause), "{said}");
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
    let fitted = fit_with("form.csv", table, "--count").expect("a contest");
    let contest = Definition::parse(&fitted.text).expect("a contest");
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
    let table =
        "Correo,Teléfono,Best phone,Stars\na@b.gt,55512347,Luna,4\na@b.gt,55512347,Luna,5\n";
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
    assert_eq!(tallies, ["best_phone", "average_stars"]);
    assert!(contest.fields[0].optional, "an export lacks it");

    let quiz = "Mail,Points\na@b.gt,4\nc@d.gt,5\n";
    for options in ["", "--kind scores", "--sum Points", "--by Mail --count"] {
        assert_stops(quiz, options, "`Mail` is personal");
    }
    assert_stops("Mail\na@b.gt\na@b.gt\n", "", "a ranking is public");
}

#[test]
fn the_cell_that_turns_numbers_into_texts_is_named() {
    for ([one, two, three], cause) in [
        (["4", "five", "5"], "`five` is no number"),
        (["4:10", "4:61", "5:00"], "`4:61` is no time"),
        (["12.000", "1.500", "950"], "--decimal-mark"),
        (["6 m", "512 cm", "4 m"], "the units `m` and `cm`"),
        (
            ["12k", "950", "3k"],
            "only some of its numbers have the unit `k`",
        ),
    ] {
        let table = format!("Name,Score\nAna,{one}\nBo,{two}\nCy,{three}\n");
        assert_stops(&table, "--kind scores", cause);
    }
}

#[test]
fn every_heading_finds_its_own_field() {
    let question = "How did you like the evening, ".repeat(200);
    let table = format!(
        "Band,Cost $,Cost,\"{question}- Food\",\"{question}- Music\"\nSol,a,b,c,d\nSol,a,b,c,d\n"
    );
    let contest = fit("form.csv", &table).expect("a contest");
    assert_eq!(contest.guess_position("Cost"), Some(2));
    assert_eq!(
        contest.guess_position(&format!("{question}- Music")),
        Some(4)
    );
}

#[test]
fn rows_that_are_no_ballots_get_no_place() {
    assert_ranks(
        "Who,Pie\n,Response\n7,Plum\n8,Plum\n9,Fig\n",
        "--by Pie --count",
        "Plum 2, Fig 1",
    );
    assert_stops(
        "Pie,Q2\nWhich pie?,How many?\nPlum,1\nPlum,2\nFig,2\n",
        "",
        "a second header row",
    );
    assert_stops(
        "Name,Points\nAna,4\nBo,5\nTotal,9\n",
        "",
        "results.csv:4: this row looks like a total",
    );
    assert_ranks("Station\nShell\nShell\nTotal\n", "", "Shell 2, Total 1");
    assert_stops("id,Pie\n1,Plum\n1,Fig\n2,Plum\n", "", "--ignore-column id");
    assert_ranks("id,Pie\n1,Plum\n1,Plum\n2,Plum\n", "", "Plum 2");
}

#[test]
fn numbers_may_have_a_unit_or_a_half() {
    for ([one, two], rows) in [
        (["4½", "4"], "Ana 4.50, Bo 4.00"),
        (["100%", "9 %"], "Ana 100, Bo 9"),
        (["6.01 m", "4.9m"], "Ana 6.01, Bo 4.90"),
        (["\"$1,200.50\"", "\"$1,100\""], "Ana 1200.50, Bo 1100.00"),
        (["2 pts", "1 pt"], "Ana 2, Bo 1"),
        (["+12", "09"], "Ana 12, Bo 9"),
    ] {
        assert_ranks(&format!("Name,Score\nBo,{two}\nAna,{one}\n"), "", rows);
    }
    assert_ranks("Route\n5 km\n10 km\n5 km\n", "", "5 km 2, 10 km 1");

    let text = fit_with(
        "jump.json",
        r#"[{"name": "Ana", "jump": "6.01 m"}]"#,
        "--best jump",
    )
    .expect("a contest")
    .text;
    let contest = Definition::parse(&text).expect("a contest");
    let accepts = |jump| {
        contest
            .parse_ballot(
                format!(r#"{{"name": "Bo", "jump": "{jump}"}}"#).as_bytes(),
                None,
            )
            .is_ok()
    };
    assert_eq!(["5 m", "5", "5 ft"].map(accepts), [true, true, false]);
}

#[test]
fn the_decimal_mark_settles_three_digits() {
    let table = "Name\tScore\nAna\t14.566\nBo\t15\n";
    assert_ranks(table, "--decimal-mark point", "Bo 15.000, Ana 14.566");
    assert_ranks(table, "--decimal-mark ,", "Ana 14566, Bo 15");

    let table = "Name\tScore\nAna\t1,015\nBo\t2\n";
    assert_ranks(table, "--decimal-mark .", "Ana 1015, Bo 2");
    assert_ranks(table, "--decimal-mark comma", "Bo 2.000, Ana 1.015");
    assert_ranks(
        "Name\tScore\nAna\t1,015\nBo\t2,5\n",
        "",
        "Bo 2.500, Ana 1.015",
    );

    let fitted = fit_with(
        "a.json",
        r#"[{"name": "Ana", "score": "1,015"}]"#,
        "--decimal-mark point",
    );
    assert_eq!(
        fitted.expect("a contest").ranking.rows[0].format_value(),
        "1015"
    );
}

#[test]
fn rounding_makes_no_tie_and_leaves_room() {
    for measure in ["--best", "--sum", "--average"] {
        let table = "Team,Value\nAna,0.5000004\nBo,0.5000001\n";
        assert_stops(table, &format!("{measure} Value"), "would tie");
    }
    assert_ranks(
        "Team,Value\nAna,0.30000000000000004\nBo,0.3\n",
        "--best Value",
        "Ana 0.300000, Bo 0.300000",
    );

    let text = fit_with("a.csv", "item,price\nLamp,987.12345678\n", "--sum price")
        .expect("a contest")
        .text;
    let contest = Definition::parse(&text).expect("a contest");
    contest
        .parse_ballot(br#"{"item": "Sofa", "price": 9000.5}"#, None)
        .expect("room for it");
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
            "no contest can accept 1 of the 1 ballot",
        ),
    ] {
        let said = fit(name, ballots).expect_err(ballots);
        assert!(said.contains(cause), "{said}");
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
            "a 12345.679, b 2.500, c 1.250",
        ),
        (["1.5e-3", "1e+02", "2"], "b 100.0000, c 2.0000, a 0.0015"),
        (["7", "NA", "#N/A"], "a 7, (b), (c)"),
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
        [1_000_000]
    );
}

#[test]
fn remarks_and_headings_keep_the_wrong_row_from_winning() {
    for remark in ["Did not finish", "Abandoned", "DNF (lap 2)", "D.N.F."] {
        let table =
            format!("Name,Time,Status\nAna,41:03,Finished\nBo,12:45,{remark}\nCy,39:10,Finished\n");
        assert_stops(&table, "--by Name --best Time", "would get it a place");
    }
    assert_stops(
        "Name,Time\nAna,41:03\nBo (DNF),12:45\nCy,39:10\n",
        "",
        "would get it a place",
    );
    assert_stops(
        "Name,Time\nAna,41:03\nCy,39:11\nAverage,40:07\n",
        "",
        "looks like a total",
    );

    let votes = "Name,Vote\nAna,Luna\nBo,Sol\nCy,Luna\nAna,Luna\nDi,Sol\n";
    assert_ranks(votes, "", "Luna 3, Sol 2");
}
