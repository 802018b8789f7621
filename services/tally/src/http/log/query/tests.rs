use super::*;

fn contest(hidden: &str) -> Definition {
    let file = format!(
        "name: a\ntitle: A\nkind: votes\nfields: {{limit: {{type: integer}}, since: {{type: string, title: Member since?}}}}\n\
         tallies: {{t: {{by: [limit]}}}}\nhidden: [{hidden}]\n"
    );
    Definition::parse(&file).expect("a contest")
}

fn parse(hidden: &str, name: &str, value: &str) -> Result<ballots::LogQuery, HttpError> {
    parse_query(&contest(hidden), vec![(name.to_owned(), value.to_owned())])
        .map(|request| request.query)
}

#[test]
fn fields_named_like_a_parameter_can_filter_the_log() {
    let query = parse("", "fields.limit", "3").expect("a filter");
    assert_eq!(
        (query.fields[0].name(), query.limit),
        ("limit", DEFAULT_LIMIT)
    );
    for column in ["fields.since", "Since", "Member since?"] {
        let query = parse("", column, "x").expect("a filter");
        assert_eq!(query.fields[0].name(), "since");
    }
    assert_eq!(parse("", "limit", "3").expect("a limit").limit, 3);
    for hidden_or_unknown in ["fields.since", "Member since?", "fields.voter", "fields.id"] {
        assert!(
            parse("since", hidden_or_unknown, "x").is_err(),
            "{hidden_or_unknown}"
        );
    }
}

#[test]
fn the_message_about_an_unknown_parameter_names_the_voter_only_if_visible() {
    let names_voter = |hidden| {
        parse(hidden, "nothing", "x")
            .expect_err("unknown")
            .detail()
            .contains("voter")
    };
    assert_eq!([names_voter(""), names_voter("voter")], [true, false]);
}
