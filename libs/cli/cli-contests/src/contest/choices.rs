//! `contest rename`, `add-choice` and `remove-choice`, for listed values and for typed texts.

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Ui, escape_controls},
};
use client::{Client, Contest};
use contests::{Definition, definition::BallotField, spelling::is_same_text};
use serde_json::json;
use task_model::Problem;

use super::organize::describe_problems;
use crate::{
    options::{ChoiceOptions, RenameOptions},
    requests::check_answer,
};

pub async fn rename(client: &Client, options: &RenameOptions, ui: &mut Ui) -> CommandResult {
    let RenameOptions {
        contest: name,
        old,
        new,
        ..
    } = options;
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;
    let field = find_field(client, &definition, old, options.field.as_ref()).await?;

    if field.is_typed() {
        refuse_file_contest(&contest, "add `renamed: {OLD: NEW}` to the field")?;
        store_change(client, name, |current| {
            current.rename_text(&field.name, old, new)
        })
        .await?;
    } else {
        refuse_file_contest(
            &contest,
            "change the choice in `values`, and add `renamed: {OLD: NEW}` to its field",
        )?;
        store_change(client, name, |current| {
            let values: Vec<_> = list_values(current, field)
                .map(|value| {
                    if is_same_text(value, old) {
                        new.clone()
                    } else {
                        value.clone()
                    }
                })
                .collect();
            current.rename(&current.title, &field.name, &values)
        })
        .await?;
    }

    let report = json!({ "contest": name, "field": field.name, "old": old, "new": new });
    let sentence = if old == new {
        format!("`{old}` has its own name in {name}")
    } else {
        format!("renamed `{old}` to `{new}` in {name}; it keeps its votes")
    };
    Ok(ui.print_result(&report, name, escape_controls(&sentence))?)
}

pub async fn add_choice(client: &Client, options: &ChoiceOptions, ui: &mut Ui) -> CommandResult {
    let ChoiceOptions {
        contest: name,
        choice,
        field: wanted,
    } = options;
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;

    let named = || {
        definition
            .fields
            .iter()
            .filter(|field| wanted.as_ref().is_none_or(|wanted| *wanted == field.name))
    };
    let mut fields: Vec<_> = named()
        .filter(|field| field.is_typed() && field.is_removed(choice.trim()))
        .collect();
    if fields.is_empty() {
        fields.extend(named().filter(|field| !field.field_type.values().is_empty()));
    }

    let field = match fields[..] {
        [field] => field,
        [] if named().any(BallotField::is_typed) => {
            let message = format!(
                "`{choice}` was not removed from {name}, where people type their own answers"
            );
            return Err(Failure::failed(escape_controls(&message)));
        }
        _ => {
            return Err(Failure::usage(format!(
                "expected one field of {name} that has choices; name it with --field"
            )));
        }
    };

    if field.is_typed() {
        refuse_file_contest(&contest, "delete the text from `removed`")?;
        store_change(client, name, |current| {
            current.restore_text(&field.name, Some(choice))
        })
        .await?;
    } else {
        refuse_file_contest(&contest, "add the choice to `values`")?;
        if field
            .field_type
            .values()
            .iter()
            .any(|value| is_same_text(value, choice))
        {
            return Err(Failure::failed(escape_controls(&format!(
                "`{choice}` is already a choice of {name}"
            ))));
        }

        store_change(client, name, |current| {
            let names: Vec<String> = list_values(current, field)
                .chain([choice])
                .cloned()
                .collect();
            current.rename(&current.title, &field.name, &names)
        })
        .await?;
    }

    let report = json!({ "contest": name, "field": field.name, "added": choice });
    let sentence = if field.is_typed() {
        format!("restored the text in {name}")
    } else {
        format!("added `{choice}` to {name}")
    };
    Ok(ui.print_result(&report, name, escape_controls(&sentence))?)
}

pub async fn remove_choice(client: &Client, options: &ChoiceOptions, ui: &mut Ui) -> CommandResult {
    let ChoiceOptions {
        contest: name,
        choice,
        ..
    } = options;
    let (contest, definition) =
        check_answer(client, name, client.contest_defined(name).await).await?;
    let field = find_field(client, &definition, choice, options.field.as_ref()).await?;

    let (change, subject) = if field.is_typed() {
        (
            "add the text to a list `removed` of its field",
            "the text".to_owned(),
        )
    } else {
        (
            "move the choice from `values` to a list `removed` of its field",
            format!("`{choice}`"),
        )
    };

    refuse_file_contest(&contest, change)?;
    store_change(client, name, |current| {
        current.remove_choice(&field.name, choice)
    })
    .await?;

    let report = json!({ "contest": name, "field": field.name, "removed": choice });
    let text = format!(
        "removed {subject} from {name}; `{} contest add-choice` restores it with its votes",
        ui.program
    );
    Ok(ui.print_result(&report, name, escape_controls(&text))?)
}

/// Returns the values that a field has in a newer definition.
fn list_values<'d>(
    current: &'d Definition,
    field: &BallotField,
) -> impl Iterator<Item = &'d String> {
    current
        .field_position(&field.name)
        .into_iter()
        .flat_map(|position| current.fields[position].field_type.values())
}

/// Stores a changed definition, or fails with the problems of the change.
async fn store_change(
    client: &Client,
    name: &str,
    edit: impl Fn(&Definition) -> Result<Definition, Vec<Problem>>,
) -> CommandResult {
    let stored = check_answer(client, name, client.edit_contest(name, edit).await).await?;
    stored
        .map(drop)
        .map_err(|problems| Failure::failed(describe_problems(&problems)))
}

/// Fails if a file on the server owns the contest. `change` says what to do in that file.
fn refuse_file_contest(contest: &Contest, change: &str) -> CommandResult {
    if contest.owner().is_some() {
        return Ok(());
    }
    let message = format!(
        "`{}` comes from a file on the server, and can only be changed there",
        contest.name
    );
    Err(Failure::failed(message).hint(format_args!("in that file, {change}")))
}

/// Returns the only field that has a text, among all fields or the `named` one. Unless its field is named, a typed text
/// must be known, so that a typo does not look like success.
async fn find_field<'d>(
    client: &Client,
    definition: &'d Definition,
    text: &str,
    named: Option<&String>,
) -> Result<&'d BallotField, Failure> {
    let contest = &definition.name;
    let fields = || {
        definition
            .fields
            .iter()
            .filter(|field| named.is_none_or(|name| *name == field.name))
    };

    let mut found: Vec<&BallotField> = fields()
        .filter(|field| {
            field
                .field_type
                .values()
                .iter()
                .any(|value| is_same_text(value, text))
        })
        .collect();

    let typed: Vec<&BallotField> = fields().filter(|field| field.is_typed()).collect();
    if named.is_some() {
        found.extend(&typed);
    } else if found.is_empty() && !typed.is_empty() {
        let standings = check_answer(client, contest, client.standings(contest, &[]).await).await?;
        found.extend(typed.iter().filter(|field| {
            let text = text.trim();
            let shown = standings.list_texts(&field.name);
            let is_shown = shown
                .iter()
                .any(|shown| field.to_comparable(shown) == field.to_comparable(text));
            is_shown || field.is_removed(text) || field.find_current_name(text).is_some()
        }));
    }

    match found.as_slice() {
        [field] => Ok(*field),
        [] if !typed.is_empty() => Err(Failure::failed(escape_controls(&format!("`{contest}` has no row `{text}`")))
            .hint(format_args!(
                "list its rows with `{{marea}} contest standings {contest}`; for a text that is not there yet, add \
                 --field {}",
                typed[0].name
            ))),
        [] => {
            let place = named.map(|name| format!(" in a field `{name}`")).unwrap_or_default();
            Err(Failure::failed(escape_controls(&format!("`{contest}` has no choice `{text}`{place}")))
                .hint(format_args!("list its choices with `{{marea}} contest show {contest}`")))
        }
        several => {
            let names = several.iter().map(|field| field.name.as_str()).collect::<Vec<_>>().join(", ");
            Err(Failure::usage(escape_controls(&format!("several fields have the choice `{text}`: {names}")))
                .hint("name one: --field NAME"))
        }
    }
}
