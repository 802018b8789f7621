use contests::gate::ContestState;

use crate::page::{VoteForm, vote};

/// Returns the voting page of the sample contest, whose standings know these bands.
fn page(bands: &[&str], typed: &str) -> String {
    let form = VoteForm {
        definition: contests::samples::bands(),
        state: ContestState::Open,
        next_change: None,
        id: "x".to_owned(),
        typed: [("name".to_owned(), typed.to_owned())].into(),
        choices: [(
            "name".to_owned(),
            bands.iter().map(|band| (*band).to_owned()).collect(),
        )]
        .into(),
        faults: vec![],
        trouble: None,
        without_cookie: false,
    };
    vote(&form, None).into_string()
}

#[test]
fn voters_pick_one_of_the_known_values_or_type_another_one() {
    let empty = page(&["Alux Nahual", "La Tona"], "");
    assert_eq!(
        empty.matches("type=\"radio\" name=\"name\"").count(),
        3,
        "{empty}"
    );
    assert!(
        !empty.contains("name=\"name\" value=\"\" checked"),
        "nothing is chosen in advance: {empty}"
    );
    let known = page(&["Alux Nahual", "La Tona"], "La Tona");
    assert!(
        known.contains("value=\"La Tona\" checked")
            && known.contains("name=\"name.other\" value=\"\""),
        "{known}"
    );
    let other = page(&["Alux Nahual", "La Tona"], "Easy Easy");
    assert!(
        other.contains("name=\"name.other\" value=\"Easy Easy\""),
        "{other}"
    );
    assert!(
        other.contains("name=\"name\" value=\"\" checked"),
        "{other}"
    );
}

#[test]
fn many_known_values_are_suggested_while_typing() {
    let bands: Vec<_> = (0..13).map(|number| format!("band {number}")).collect();
    let page = page(&bands.iter().map(String::as_str).collect::<Vec<_>>(), "");
    assert!(
        page.contains("list=\"c-name\"") && !page.contains("name.other"),
        "{page}"
    );
}

#[test]
fn a_picked_value_wins_over_a_typed_one() {
    let send = |picked: &str| {
        let sent = [
            ("name", picked),
            ("name.other", "Easy Easy"),
            ("year", "1990"),
        ];
        VoteForm::collect_input(
            sent.map(|(name, value)| (name.to_owned(), value.to_owned()))
                .to_vec(),
        )
    };
    assert_eq!(
        (&*send("La Tona")["name"], &*send("")["name"]),
        ("La Tona", "Easy Easy")
    );
    assert_eq!(send("").len(), 2);
}
