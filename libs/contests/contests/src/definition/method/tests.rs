use crate::Definition;

const FIELDS: &str = "{band: {type: string, values: [A, B, C]}, order: {type: string, values: [A, B, C], ranked: true, optional: true}, \
    score: {type: integer, min: -5, max: 5}, time: {type: duration}}";

fn parse(name: &str, tallies: &str, keys: &str) -> Result<Definition, Vec<document::Problem>> {
    let common = "n: {by: [band]}, s: {by: [band], sum: score}, lap: {by: [band], best: time}, r: {by: [order], runoff: true}";
    Definition::parse(&format!(
        "name: {name}\ntitle: C\nkind: votes\nfields: {FIELDS}\ntallies: {{{common}, {tallies}}}\n{keys}"
    ))
}

#[test]
fn a_ranking_that_cannot_work_is_refused_with_the_reason() {
    let cases = [
        ("t: {by: [order]}", "", "t", "is ranked"),
        ("t: {combine: {n: {weight: 0}}}", "", "t.combine", "above 0"),
        (
            "t: {by: [band], points: [2, 1]}",
            "",
            "t.points",
            "`ranked: true`",
        ),
        (
            "t: {by: [order], points: [1, 2]}",
            "",
            "t.points",
            "most points first",
        ),
        (
            "t: {by: [order], points: [2], sum: score}",
            "",
            "t.sum",
            "not with `points`",
        ),
        (
            "t: {by: [order, band], runoff: true}",
            "",
            "t.runoff",
            "one field",
        ),
        (
            "t: {by: [order], runoff: true, ties: first}",
            "",
            "t.ties",
            "own rule for ties",
        ),
        (
            "t: {by: [order], points: [1], then: [r]}",
            "",
            "t.then",
            "cannot break ties",
        ),
        (
            "t: {by: [band], period: day, then: [n]}",
            "",
            "t.then",
            "same `period`",
        ),
        (
            "t: {by: [band], period: day}",
            "voters: {corrections: true}",
            "t.period",
            "has ended",
        ),
        (
            "t: {by: [band], period: week}",
            "voters: {max_ballots: 1, every: 7d}",
            "t.period",
            "time_zone: UTC",
        ),
        (
            "t: {by: [band], ties: first}",
            "routes: {by: [band]}",
            "t.ties",
            "one route",
        ),
        ("t: {combine: [n, s]}", "", "t.combine", "a map of tallies"),
        (
            "t: {combine: {n: {}}, period: day}",
            "",
            "t.period",
            "not with `combine`",
        ),
        (
            "t: {combine: {n: {}}, then: [s]}",
            "",
            "t.then[0]",
            "one of the parts",
        ),
        (
            "t: {combine: {n: {weight: -1}}}",
            "",
            "t.combine.n.weight",
            "from 0",
        ),
        (
            "t: {combine: {t: {}}}",
            "",
            "t.combine.t",
            "combined itself",
        ),
        ("t: {combine: {lapp: {}}}", "", "t.combine.lapp", "`lap`"),
        (
            "t: {combine: {x: {contest: other}}}",
            "",
            "t.by",
            "name the rows",
        ),
        (
            "t: {combine: {s: {by: share}}}",
            "",
            "t.combine.s",
            "negative",
        ),
        (
            "t: {combine: {r: {}}}",
            "",
            "t.combine.r",
            "different rounds",
        ),
        (
            "t: {combine: {n: {}, lap: {}}}",
            "",
            "t.combine.lap",
            "lowest value",
        ),
        (
            "t: {combine: {n: {points: [1]}}, order: ascending}",
            "",
            "t.combine.n",
            "descending",
        ),
        (
            "u: {by: [score]}, t: {combine: {n: {}, u: {}}}",
            "",
            "t.combine.u",
            "other keys",
        ),
        (
            "u: {by: [band], order: ascending}, t: {combine: {lap: {}, u: {}}, order: ascending}",
            "",
            "t.combine.u",
            "times",
        ),
    ];
    for (tallies, keys, field, reason) in cases {
        let problems = parse("c", tallies, keys).unwrap_err();
        let first = &problems[0];
        assert!(
            first.field == format!("tallies.{field}") && first.message.contains(reason),
            "{tallies}: {problems:?}"
        );
    }
}

#[test]
fn the_stored_form_keeps_every_kind_of_ranking() {
    let tallies = "p: {by: [order], points: [3, 1], period: week, ties: first}, \
        t: {combine: {p: {weight: 0.25, title: P}, x: {contest: other, tally: n, by: share}, r: {points: [2]}}, then: [x]}";
    let definition = parse("c", tallies, "time_zone: Europe/Madrid").unwrap();
    assert_eq!(
        Definition::parse_canonical_json(definition.canonical_json()).unwrap(),
        definition
    );
}

#[test]
fn a_tally_may_change_only_what_its_counters_do_not_depend_on() {
    let is_redefined = |one: &str, other: &str| {
        let [one, other] =
            [one, other].map(|keys| parse("c", &format!("t: {{{keys}}}"), "").unwrap());
        one.find_redefined_tally(&other).is_some()
    };
    assert!(!is_redefined(
        "by: [band], period: day",
        "by: [band], period: week"
    ));
    assert!(!is_redefined(
        "combine: {n: {}}",
        "combine: {s: {weight: 2}}"
    ));
    assert!(is_redefined("by: [band], period: day", "by: [band]"));
    assert!(is_redefined("by: [band], ties: first", "by: [band]"));
    assert!(is_redefined(
        "by: [order], points: [2, 1]",
        "by: [order], points: [3, 1]"
    ));
}

#[test]
fn a_part_is_refused_if_a_reader_may_not_read_its_contest() {
    let own = parse(
        "c",
        "t: {by: [band], combine: {n: {contest: other}}}",
        "access: {readers: [guest]}",
    )
    .unwrap();
    let check = |keys| {
        let other = parse("other", "t: {by: []}", keys).unwrap();
        own.check_other_parts(|_| Some(&other), true)
    };
    assert!(
        check("")[0]
            .message
            .contains("the tenant `guest` would see `other`")
    );
    assert_eq!(check("access: {readers: [guest]}"), []);
}

#[test]
fn two_contests_cannot_wait_for_each_others_reveal() {
    let [one, two] = [("one", "two"), ("two", "one")].map(|(name, other)| {
        let tally = format!("t: {{by: [band], combine: {{n: {{contest: {other}}}}}}}");
        parse(name, &tally, "audience: {reveal: true}").unwrap()
    });

    let problems = one.check_other_parts(|_| Some(&two), true);
    assert!(
        problems[0].message.contains("remove `reveal`"),
        "{problems:?}"
    );
}

#[test]
fn a_copy_keeps_the_names_that_parts_in_other_contests_need() {
    let own = parse("c", "t: {by: [band], combine: {n: {contest: other}}}", "").unwrap();
    let names = ["Alpha", "B", "C"].map(str::to_owned);
    let edited = own.rename("C", "band", &names).unwrap();
    let edited = edited.remove_choice("band", "B").unwrap();

    let band = &edited.copy("again", "C").unwrap().fields[0];
    assert_eq!(band.find_choice("A"), Some("Alpha"));
    assert!(band.is_removed("B"));
}

#[test]
fn a_part_is_refused_if_it_could_never_be_shown_or_has_other_days() {
    let own = parse(
        "c",
        "t: {by: [band], combine: {t: {contest: other}}}",
        "audience: {}",
    )
    .unwrap();
    let check = |tally, keys| {
        let other = parse("other", tally, keys).unwrap();
        String::from_iter(
            own.check_other_parts(|_| Some(&other), true)
                .into_iter()
                .map(|problem| problem.message),
        )
    };
    assert!(check("t: {by: [band]}", "audience: {standings: never}").contains("never shows"));
    assert!(
        check("t: {by: [band], period: day}", "time_zone: Asia/Tokyo")
            .contains("`time_zone: Asia/Tokyo`")
    );
    assert_eq!(
        check(
            "t: {by: [band]}",
            "time_zone: Asia/Tokyo\naudience: {standings: never, reveal: true}"
        ),
        ""
    );
}

#[test]
fn a_ranked_field_keeps_the_order_and_the_skipped_places_of_a_ballot() {
    let definition = parse("c", "t: {by: []}", "").unwrap();
    let read = |order: &str| {
        let json = format!(r#"{{"band": "A", "score": 1, "time": 1, "order": {order}}}"#);
        match definition.parse_ballot(json.as_bytes(), None) {
            Ok(ballot) => format!("{:?}", ballot.values[1]),
            Err(error) => format!("{error:?}"),
        }
    };
    assert_eq!(read(r#"["C", "a"]"#), r#"Text("C;A")"#);
    assert_eq!(read(r#""C, A""#), r#"Text("C;A")"#);
    assert_eq!(read(r#""B; ;A;""#), r#"Text("B;;A")"#);
    assert_eq!(read(r#"";;""#), "Missing");
    assert!(read(r#""A;B;A""#).contains("repeated_choice"));
}
