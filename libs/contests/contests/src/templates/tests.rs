use super::*;
use crate::definition::Measure;

fn answers(template: Template, choices: &[&str]) -> TemplateAnswers {
    let choices = choices.iter().map(|choice| (*choice).to_owned()).collect();
    TemplateAnswers {
        template,
        title: "Best: \"song\" #1?".into(),
        choices,
        ..TemplateAnswers::default()
    }
}

#[test]
fn every_template_counts_one_ballot_per_voter_is_revealed_and_keeps_texts_as_they_are() {
    for template in [
        Template::OneChoice,
        Template::SeveralChoices,
        Template::Stars,
        Template::Judges,
    ] {
        let contest = answers(template, &["no", " 1984 ", "a: [b]"])
            .to_definition("songs")
            .unwrap();
        assert_eq!(contest.title, "Best: \"song\" #1?");
        assert_eq!(
            contest.fields[0].field_type.values(),
            ["no", "1984", "a: [b]"]
        );
        let is_jury = template == Template::Judges;
        assert!(
            contest.voters.ignores_case
                && contest.has_reveal()
                && contest.is_hidden("voter") != is_jury
        );
        assert_eq!(
            (contest.voters.max_ballots, contest.voters.corrections),
            ((!is_jury).then_some(1), is_jury)
        );
        let is_rating = matches!(template, Template::Stars | Template::Judges);
        assert_eq!(contest.tallies[0].measure == Measure::Average(1), is_rating);
        assert_eq!(contest.voters.per.is_some(), is_rating);
        assert_eq!(
            Definition::parse_canonical_json(contest.canonical_json()).unwrap(),
            contest
        );
    }
}

#[test]
fn problems_name_the_answers() {
    let wrong = TemplateAnswers {
        title: String::new(),
        ..answers(Template::SeveralChoices, &["a", "a"])
    };
    let fields: Vec<String> = wrong
        .to_definition("No")
        .unwrap_err()
        .into_iter()
        .map(|problem| problem.field)
        .collect();
    assert_eq!(fields, ["name", "title", "choices[1]"]);
}

#[test]
fn a_choice_keeps_its_first_name_through_several_renames() {
    let rename = |contest: &Definition, names: [&str; 2]| {
        contest.rename("T", CHOICE_FIELD, &names.map(str::to_owned))
    };
    let first = answers(Template::Stars, &["Lnua", "Sol"])
        .to_definition("songs")
        .unwrap();
    let second = rename(&first, ["Luna", "Sol"]).unwrap();
    let back = rename(
        &rename(&second, ["La Luna", "Sol"]).unwrap(),
        ["Lnua", "Sol"],
    )
    .unwrap();
    assert_eq!(second.fields[0].original_name("Luna"), "Lnua");
    assert_eq!(
        (
            back.fields[0].find_choice("Luna"),
            back.fields[0].original_name("Lnua")
        ),
        (Some("Lnua"), "Lnua")
    );
    assert!(
        rename(&first, ["Sol", "Lnua"]).is_err(),
        "a swap would move votes"
    );
    assert!(rename(&second, ["Luna", "Lnua"]).is_err());
}

#[test]
fn the_answers_of_a_stored_contest_give_the_same_contest_again() {
    let stored = Definition::parse(
        "name: songs\ntitle: 'Best: \"song\" #1?'\nkind: scores\nfields:\n  choice: {type: string, values: [a]}\n  \
         score: {type: decimal, decimals: 1, min: 0, max: 10}\ntallies: {average: {by: [choice], average: score}}\n\
         voters: {ignore_case: true, per: choice}\naudience: {voters: device, standings: live}\n",
    )
    .unwrap();
    let mut again = answers(Template::Judges, &["a"]);
    again.keep_rules_of(&stored);
    assert_eq!(again.to_definition("songs").unwrap(), stored);
}

#[test]
fn a_new_jury_has_codes_and_a_stored_one_keeps_its_devices() {
    let find_proof = |contest: &Definition| contest.audience.unwrap().voters;
    let mut jury = answers(Template::Judges, &["a"]);
    let new = jury.to_definition("songs").unwrap();
    assert_eq!(find_proof(&new), VoterProof::Code);
    let stars = answers(Template::Stars, &["a"]).to_definition("songs");
    assert_eq!(find_proof(&stars.unwrap()), VoterProof::Device);

    let file = jury.to_file("songs");
    let without_proof = file.replace("voters: \"code\", ", "");
    assert_ne!(without_proof, file);
    assert_eq!(Definition::parse(&without_proof).unwrap(), new);

    let open = Definition::parse(&file.replace("\"code\"", "device")).unwrap();
    let stored = Definition::parse_canonical_json(open.canonical_json()).unwrap();
    assert_eq!(find_proof(&stored), VoterProof::Device);
    jury.keep_rules_of(&stored);
    assert_eq!(jury.to_definition("songs").unwrap(), stored);
}

#[test]
fn readers_stay_when_the_answers_are_sent_again_without_them() {
    let plain = answers(Template::OneChoice, &["Luna"]);
    let shared = TemplateAnswers {
        readers: vec!["grafana".to_owned()],
        ..plain.clone()
    };
    let existing = shared.to_definition("t").unwrap();
    assert_eq!(existing.readers, ["grafana"]);

    let mut again = plain;
    again.keep_rules_of(&existing);
    assert_eq!(again.to_definition("t").unwrap(), existing);
}
