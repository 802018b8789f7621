use contests::{
    FieldValue,
    templates::{CHOICE_FIELD, Template, TemplateAnswers},
};

use super::*;

fn create_jury() -> Definition {
    let choices = ["Luna", "Sol", "Mar"].map(str::to_owned).into();
    let answers = TemplateAnswers {
        template: Template::Judges,
        title: "Bands".into(),
        choices,
        ..Default::default()
    };
    answers.to_definition("bands").unwrap()
}

fn list_changes(
    definition: &Definition,
    body: &str,
) -> Result<Vec<Vec<FieldValue<'static>>>, Vec<String>> {
    let answers = Answers::parse(body.as_bytes()).unwrap();
    let ballots = Sheet {
        definition,
        round: Round::FIRST,
        voter: "",
        answers: &answers,
        closes: None,
    }
    .list_changes("device")?;
    Ok(ballots.into_iter().map(|ballot| ballot.values).collect())
}

#[test]
fn only_changed_rows_become_ballots_also_after_a_choice_was_renamed() {
    let renamed = create_jury()
        .rename(
            "Bands",
            CHOICE_FIELD,
            &["Luna", "Sun", "Mar"].map(str::to_owned),
        )
        .unwrap();
    let body = "score:Luna=8.0&_saved:score:Luna=8.0&score:Sol=9&_saved:score:Sol=0.9&score:Mar=";
    let expected = vec![
        FieldValue::Text("Sun".into()),
        FieldValue::Integer(90),
        FieldValue::Missing,
    ];
    assert_eq!(list_changes(&renamed, body), Ok(vec![expected]));
}

#[test]
fn one_wrong_or_emptied_score_keeps_the_whole_sheet_from_being_sent() {
    let body = "score:Luna=8&score:Sol=11&score:Mar=&_saved:score:Mar=7.0";
    assert_eq!(
        list_changes(&create_jury(), body),
        Err(vec!["score:Sol".to_owned(), "score:Mar".to_owned()])
    );
}
