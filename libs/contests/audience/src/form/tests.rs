use axum::http::HeaderMap;
use contests::templates::{Template, TemplateAnswers};

use super::*;

fn create_contest(template: Template, choices: Vec<String>) -> Definition {
    TemplateAnswers {
        template,
        title: "<b>?".into(),
        choices,
        ..Default::default()
    }
    .to_definition("c")
    .unwrap()
}

fn render(definition: &Definition) -> String {
    let answers = Answers::default();
    let form = Form::new(definition, &answers);
    form.render(Texts::for_request(&HeaderMap::new()))
        .markup
        .into_string()
}

#[test]
fn a_form_with_a_hundred_choices_is_small_and_preselects_nothing() {
    let page = render(&create_contest(
        Template::Stars,
        (0..100)
            .map(|n| format!("<i>Candidate number {n}"))
            .collect(),
    ));
    assert!(page.len() < 20_000, "{} bytes", page.len());
    assert!(
        !page.contains(" checked")
            && !page.contains("<script")
            && !page.contains("<i>")
            && !page.contains("<b>?")
    );
}

#[test]
fn ticked_boxes_and_a_decimal_comma_become_a_ballot() {
    let choices = vec!["Mon".to_owned(), "Tue".to_owned()];
    let answers = Answers::parse(b"choice=Tue&choice=Mon").unwrap();
    let ballot = answers
        .to_ballot(
            &create_contest(Template::SeveralChoices, choices.clone()),
            "1",
            "v",
        )
        .unwrap();
    assert_eq!(ballot.values, [FieldValue::Text("Mon;Tue".into())]);
    let answers = Answers::parse(b"choice=Tue&score=7%2C5").unwrap();
    let ballot = answers
        .to_ballot(&create_contest(Template::Judges, choices), "1", "v")
        .unwrap();
    assert_eq!(ballot.values[1], FieldValue::Integer(75));
}

#[test]
fn a_form_with_too_many_inputs_or_names_is_refused() {
    let contest = create_contest(Template::SeveralChoices, vec!["Mon".to_owned()]);
    assert!(Answers::parse("a=1&".repeat(8_192).as_bytes()).is_some());
    assert!(Answers::parse("a=1&".repeat(8_193).as_bytes()).is_none());

    for (others, is_valid) in [(63, true), (64, false)] {
        let others: Vec<String> = (0..others).map(|n| format!("x{n}=1")).collect();
        let body = format!("{}&Choice=Mon&_n=1", others.join("&"));
        let answers = Answers::parse(body.as_bytes()).unwrap();
        assert_eq!(answers.to_ballot(&contest, "1", "v").is_ok(), is_valid);
    }
}

#[test]
fn the_lists_of_a_ranked_field_become_an_order_and_come_back_with_a_repeat() {
    let contest = create_contest(
        Template::Ranked,
        ["Mon", "Tue", "Wed"].map(str::to_owned).into(),
    );
    assert_eq!(
        render(&contest).matches("<select name=\"choice\"").count(),
        3
    );

    let answers = Answers::parse(b"choice=Wed&choice=&choice=Mon").unwrap();
    let ballot = answers.to_ballot(&contest, "1", "v").unwrap();
    assert_eq!(ballot.values, [FieldValue::Text("Wed;;Mon".into())]);
    assert!(
        Answers::parse(b"choice=&choice=&choice=")
            .unwrap()
            .to_ballot(&contest, "1", "v")
            .is_err()
    );

    let answers = Answers::parse(b"choice=Tue&choice=Tue&choice=").unwrap();
    let wrong_fields = &[answers
        .to_ballot(&contest, "1", "v")
        .unwrap_err()
        .remove(0)
        .field];
    let form = Form {
        wrong_fields,
        ..Form::new(&contest, &answers)
    };
    let page = form
        .render(Texts::for_request(&HeaderMap::new()))
        .markup
        .into_string();
    assert!(
        page.contains("only once") && page.matches("value=\"Tue\" selected").count() == 2,
        "{page}"
    );
}
