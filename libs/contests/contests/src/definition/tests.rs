use super::*;
use crate::samples;

const MINIMAL: &str =
    "name: a\ntitle: A\nkind: votes\nfields: {x: {type: string}}\ntallies: {t: {by: [x]}}\n";

fn parse_with(line: &str) -> Result<Definition, Vec<document::Problem>> {
    Definition::parse(&format!("{MINIMAL}{line}\n"))
}

/// Returns the problems of a file as `line field code`.
fn problems(text: &str) -> Vec<String> {
    let problems = Definition::parse(text).expect_err("the file is broken");
    problems
        .iter()
        .map(|p| format!("{} {} {}", p.line, p.field, p.code))
        .collect()
}

#[test]
fn canonical_json_reads_back_to_an_equal_definition() {
    let full = "voters: {max_ballots: 3, every: 36h}\nopen: {from: 2026-11-01T00:00:00Z, to: 2026-12-01T00:00:00Z}\n\
                hidden: [voter]\nretention: 365d\naccess: {tokens: true, readers: [lab]}";
    for definition in [
        samples::bands(),
        samples::olympics(),
        parse_with("").expect("minimal"),
        parse_with(full).expect("full"),
    ] {
        let again = Definition::parse_canonical_json(definition.canonical_json())
            .expect("canonical JSON is YAML");
        assert_eq!(again, definition);
        assert_eq!(
            again.revision().to_string().parse(),
            Ok(definition.revision())
        );
    }
}

#[test]
fn canonical_json_is_readable_even_if_it_is_larger_than_a_file_may_be() {
    let songs = (0..256)
        .map(|song| format!("{song:x>25}"))
        .collect::<Vec<_>>()
        .join(", ");
    let others = ('a'..='i')
        .map(|name| format!("{name}: {{type: string, values: *songs}}"))
        .collect::<Vec<_>>();
    let fields = format!(
        "{{x: {{type: string, values: &songs [{songs}]}}, {}}}",
        others.join(", ")
    );
    let definition =
        Definition::parse(&MINIMAL.replace("{x: {type: string}}", &fields)).expect("a contest");
    assert!(definition.canonical_json().len() > 64 << 10);
    assert_eq!(
        Definition::parse_canonical_json(definition.canonical_json()),
        Ok(definition)
    );
}

#[test]
fn a_new_contest_cannot_have_the_reserved_name_but_a_stored_one_stays_readable() {
    assert_eq!(
        problems(&MINIMAL.replace("name: a", "name: marea-signals")),
        ["1 name reserved"]
    );
    let json = parse_with("")
        .expect("minimal")
        .canonical_json()
        .replace(r#""name":"a""#, r#""name":"marea-signals""#);
    assert_eq!(
        Definition::parse_canonical_json(&json)
            .expect("a stored contest")
            .name,
        RESERVED_NAME
    );
}

#[test]
fn only_changes_of_content_change_the_revision() {
    let plain = parse_with("").expect("minimal").revision();
    assert_eq!(
        parse_with("# a comment\nboard: t\nhidden: []")
            .expect("same")
            .revision(),
        plain
    );
    assert_ne!(
        parse_with("hidden: [voter]").expect("other").revision(),
        plain
    );
}

#[test]
fn titles_of_fields_and_tallies_are_for_people_and_change_no_count() {
    let titled = MINIMAL.replace("{type: string}", "{type: string, title: ' Best song '}");
    let titled = Definition::parse(&titled.replace("{by: [x]}", "{title: Songs, by: [x]}"))
        .expect("a contest");
    let plain = parse_with("").expect("minimal");
    assert_eq!(titled.fields[0].title.as_deref(), Some("Best song"));
    assert_eq!(
        (titled.tallies[0].title.as_deref(), &plain.tallies[0].title),
        (Some("Songs"), &None)
    );
    assert_eq!(titled.find_redefined_tally(&plain), None);
    assert_ne!(titled.revision(), plain.revision());
    assert_eq!(
        Definition::parse(titled.canonical_json()).as_ref(),
        Ok(&titled)
    );
    let long = format!("{{type: string, title: {}}}", "x".repeat(201));
    assert_eq!(
        problems(&MINIMAL.replace("{type: string}", &long)),
        ["4 fields.x.title not_a_title"]
    );
}

#[test]
fn every_problem_has_its_line_and_field() {
    let text = "name: Not A Name\ntitle: \"\"\nkind: vote\nfields:\n  id: {type: string}\n  Rank: {type: number}\n  \
                year: {type: integer, min: 5, max: 1, values: [x]}\ncolour: red\n";
    let expected = [
        "1 name not_a_name",
        "2 title not_a_title",
        "3 kind not_a_kind",
        "5 fields.id reserved",
        "6 fields.Rank not_a_name",
        "6 fields.Rank.type not_a_type",
        "7 fields.year.max contradiction",
        "7 fields.year.values contradiction",
        "8 colour unknown_key",
    ];
    assert_eq!(problems(text), expected);
}

#[test]
fn integers_are_bounded_so_that_sums_fit() {
    let field = |bounds: &str| MINIMAL.replace("type: string", &format!("type: integer{bounds}"));
    let shape = |bounds| {
        Definition::parse(&field(bounds))
            .expect("it is sound")
            .fields[0]
            .field_type
            .clone()
    };
    assert_eq!(
        shape(""),
        FieldType::Integer {
            min: -1_000_000_000_000,
            max: 1_000_000_000_000
        }
    );
    assert_eq!(
        shape(", max: 5"),
        FieldType::Integer {
            min: -1_000_000_000_000,
            max: 5
        }
    );
    assert_eq!(
        problems(&field(", max: 1000000000001")),
        ["4 fields.x.max out_of_range"]
    );
}

#[test]
fn tallies_routes_and_hidden_names_must_exist() {
    let text = "name: a\ntitle: A\nkind: votes\nfields:\n  x: {type: string, values: [a, b]}\n  n: {type: integer}\n\
                tallies:\n  t: {by: [z], sum: n, where: {x: c}}\nboard: u\nroutes:\n  by: [n]\n  queues:\n  - {queue: q, where: {x: a}}\nhidden: [w]\n";
    let expected = [
        "8 tallies.t.by[0] unknown_field",
        "8 tallies.t.sum not_summable",
        "8 tallies.t.where.x wrong_type",
        "9 board unknown_tally",
        "11 routes.by not_a_route",
        "13 routes.queues[0].where not_a_route",
        "14 hidden[0] unknown_field",
    ];
    assert_eq!(problems(text), expected);
}

#[test]
fn misspelled_names_get_a_suggestion() {
    let text = "name: a\ntitle: A\nkind: votes\nfields: {album: {type: string}}\n\
                tallies: {albums: {by: [albun]}}\nboard: album\nhidden: [votr]\n";
    let problems = Definition::parse(text).expect_err("the file is broken");
    for (problem, suggestion) in problems.iter().zip(["`album`", "`albums`", "`voter`"]) {
        assert!(
            problem
                .message
                .ends_with(&format!("; did you mean {suggestion}?")),
            "{}",
            problem.message
        );
    }
    assert_eq!(problems.len(), 3);
}

#[test]
fn missing_keys_are_reported() {
    assert_eq!(
        problems("{}"),
        [
            "1 name missing",
            "1 title missing",
            "1 kind missing",
            "1 fields missing"
        ]
    );
    assert_eq!(
        problems(&MINIMAL.replace("tallies: {t: {by: [x]}}", ""))[0],
        "1 tallies missing"
    );
}

#[test]
fn a_syntax_error_is_one_problem_with_its_line() {
    assert_eq!(problems("name: a\ntitle: [\n").len(), 1);
    assert_eq!(problems("name: a\nname: b\n"), ["2  yaml"]);
    assert_eq!(problems("- 1\n"), ["1  wrong_type"]);
    assert_eq!(problems(&"#".repeat(70_000)), ["0  too_large"]);
}

#[test]
fn a_number_instead_of_a_text_gets_the_advice_to_quote_it() {
    let found = Definition::parse(&MINIMAL.replace("string}", "string, values: [1990]}"))
        .expect_err("a number");
    assert!(
        found[0].message.ends_with("quote it"),
        "{}",
        found[0].message
    );
}

#[test]
fn a_limit_per_voter_makes_voters_required() {
    assert!(
        parse_with("voters: {max_ballots: 2}")
            .expect("sound")
            .voters
            .required
    );
    assert!(parse_with("voters: {max_ballots: 2, required: false}").is_err());
    assert!(parse_with("voters: {every: 1h}").is_err());
}

#[test]
fn a_tally_overflows_if_its_fields_allow_more_keys_than_its_limit() {
    let of = |fields: &str, tally: &str| {
        let head = "name: a\ntitle: A\nkind: votes\n";
        Definition::parse(&format!(
            "{head}fields: {{{fields}}}\ntallies: {{t: {{{tally}}}}}\n"
        ))
    };
    let overflows = |fields: &str, tally: &str| {
        let contest = of(fields, tally).expect("a contest");
        (
            contest.can_overflow(&contest.tallies[0]),
            contest.tallies[0].max_keys,
        )
    };
    let rank = "x: {type: integer, min: 1, max: 5}";
    assert_eq!(overflows("x: {type: string}", "by: [x]"), (true, 1_000_000));
    assert_eq!(overflows("x: {type: string}", "by: []"), (false, 1_000_000));
    assert_eq!(
        overflows("x: {type: integer}", "by: [x], max_keys: 100000"),
        (true, 100_000)
    );
    assert_eq!(overflows(rank, "by: [x], max_keys: 5"), (false, 5));
    assert_eq!(overflows(rank, "by: [x], max_keys: 4"), (true, 4));
    assert_eq!(
        overflows(
            "x: {type: integer, min: 1, max: 5, optional: true}",
            "by: [x], max_keys: 5"
        ),
        (true, 5)
    );
    let two = "x: {type: string, values: [a, b]}, y: {type: string, values: [a, b, c]}";
    assert_eq!(
        [6, 5].map(|most| overflows(two, &format!("by: [x, y], max_keys: {most}")).0),
        [false, true]
    );
    assert!(
        of(rank, "by: [x], max_keys: 0").is_err()
            && of(rank, "by: [x], max_keys: 10000001").is_err()
    );
}

#[test]
fn every_combination_of_route_values_has_a_lane() {
    let olympics = samples::olympics();
    let keys: Vec<_> = olympics
        .lanes
        .iter()
        .map(|l| (l.key.as_str(), l.group.as_str()))
        .collect();
    assert_eq!(keys.len(), 6);
    assert_eq!(keys[0], ("scores.olympics.swimming.winner", "winners"));
    assert_eq!(keys[5], ("scores.olympics.boxing.loser", "losers"));
    assert_eq!(samples::bands().lanes[0].group, "votes");
}

#[test]
fn a_tally_that_counts_differently_under_the_same_name_is_found() {
    let of = |rest: &str| {
        let file = format!(
            "name: c\ntitle: C\nkind: votes\nfields:\n  a: {{type: string}}\n  b: {{type: integer, min: 1, max: 5}}\n{rest}"
        );
        Definition::parse(&file).expect("a contest")
    };
    let first = of("tallies: {one: {by: [a]}, two: {by: [a], sum: b}}");
    for same in [
        "tallies: {one: {by: [a], max_keys: 7}}",
        "tallies: {two: {by: [a], sum: b}, one: {by: [a]}}",
        "tallies: {one: {by: [a]}, other: {by: [b]}}",
    ] {
        assert_eq!(of(same).find_redefined_tally(&first), None, "{same}");
    }
    for (rest, tally) in [
        ("tallies: {one: {by: [b]}}", "one"),
        ("tallies: {one: {by: [a]}, two: {by: [a]}}", "two"),
        ("tallies: {one: {by: [a], where: {b: 5}}}", "one"),
        ("tallies: {one: {by: [a, b]}}", "one"),
    ] {
        assert_eq!(of(rest).find_redefined_tally(&first), Some(tally), "{rest}");
    }
}

/// The expected revisions are those that version `d982ea0` computed. Ledgers contain them, so they must not change.
#[test]
fn revisions_depend_on_the_spelling_but_counting_does_not() {
    let file = "name: a\ntitle: Canción\nkind: votes\nfields: {x: {type: string, values: [Corazón, Luna]}}\n\
                tallies: {t: {by: [x], where: {x: Corazón}}}\n";
    let composed = Definition::parse(file).expect("a contest");
    let decomposed = Definition::parse(&file.replace('ó', "o\u{301}")).expect("a contest");
    assert_eq!(
        [&composed, &decomposed].map(|d| d.revision().to_string()),
        ["a14f6d0da30c19d7", "51941009855d118c"]
    );
    assert_eq!(
        decomposed.find_redefined_tally(&composed),
        None,
        "its tally counts the same"
    );
    let mixed =
        Definition::parse(&file.replace("x: Corazón}", "x: Corazo\u{301}n}")).expect("a contest");
    assert_eq!(
        mixed, composed,
        "a condition names a listed value in any spelling"
    );
}

/// Stored definitions may have such a condition, so it must not become an error.
#[test]
fn a_condition_that_no_ballot_can_meet_is_a_warning() {
    let warnings = |condition: &str| {
        let tally = format!("{{by: [x], where: {{x: {condition}}}}}");
        let parsed = Definition::parse_with_warnings(&MINIMAL.replace("{by: [x]}", &tally));
        let (definition, warnings) = parsed.expect("a contest");
        assert_eq!(
            Definition::parse_canonical_json(definition.canonical_json()),
            Ok(definition)
        );
        warnings
            .iter()
            .map(|p| (p.is_error(), p.line, p.field.clone()))
            .collect::<Vec<_>>()
    };
    for impossible in ["''", "'Lima '", "\"a\\tb\"", "\"\\x7f\\uffff\""] {
        assert_eq!(
            warnings(impossible),
            [(false, 5, "tallies.t.where.x".to_owned())],
            "{impossible}"
        );
    }
    assert!(warnings("Lima").is_empty());
}
