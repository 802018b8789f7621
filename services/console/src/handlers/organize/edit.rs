//! Changes the question of a contest, and renames, adds or removes choices.

use axum::{
    Form,
    extract::Path,
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use contests::Definition;
use maud::Html;
use task_model::Problem;

use super::{explain_failure, split_lines, stored::find_stored};
use crate::{
    account::Permission,
    error::PageError,
    page::organize::{self, EditForm, find_choice_field},
    session::PageReader,
};

pub async fn show_form(reader: PageReader, Path(name): Path<String>) -> Result<Html, PageError> {
    reader.require(Permission::Contests)?;
    let (_, definition) = reader.client.contest_defined(&name).await?;
    let form = EditForm {
        revision: definition.revision().to_string(),
        title: definition.title.clone(),
        names: find_choice_field(&definition)
            .map(|field| field.field_type.values().to_vec())
            .unwrap_or_default(),
        ..EditForm::default()
    };
    Ok(organize::render_edit_form(
        &name,
        &form,
        &[],
        reader.signed_in(),
    ))
}

pub async fn rename_choices(
    reader: PageReader,
    Path(name): Path<String>,
    Form(sent): Form<Vec<(String, String)>>,
) -> Response {
    let form = read_form(sent);
    match Box::pin(store_names(&reader, &name, &form)).await {
        Ok(()) => Redirect::to(&organize::manage_path(&name)).into_response(),
        Err((status, problems)) => (
            status,
            organize::render_edit_form(&name, &form, &problems, reader.signed_in()),
        )
            .into_response(),
    }
}

fn read_form(sent: Vec<(String, String)>) -> EditForm {
    let mut form = EditForm::default();
    for (field, text) in sent {
        match field.as_str() {
            "revision" => form.revision = text,
            "title" => form.title = text,
            "choice" => form.names.push(text),
            "remove" => form.removed.extend(text.parse::<usize>()),
            "added" => form.added = text,
            _ => {}
        }
    }
    form
}

async fn store_names(
    reader: &PageReader,
    name: &str,
    form: &EditForm,
) -> Result<(), (StatusCode, Vec<Problem>)> {
    let (_, definition) = reader
        .client
        .contest_defined(name)
        .await
        .map_err(explain_failure)?;
    if is_applied(&definition, form) {
        return Ok(());
    }

    // Names belong to choices by their position, so an outdated form could give one choice the votes of another.
    if definition.revision().to_string() != form.revision {
        let message =
            "the contest was changed in the meantime; open this form again from the contest's page";
        return Err((
            StatusCode::CONFLICT,
            vec![Problem::error("changed", message)],
        ));
    }
    let changed = apply_form(&definition, form)
        .map_err(|problems| (StatusCode::UNPROCESSABLE_ENTITY, problems))?;
    match reader
        .client
        .replace_contest(&changed, definition.revision())
        .await
    {
        Err(error) if find_stored(&reader.client, &changed).await.is_none() => {
            Err(explain_failure(error))
        }
        _ => Ok(()),
    }
}

/// Returns true if a contest already has the question and the choices of a form, as after a second click.
fn is_applied(definition: &Definition, form: &EditForm) -> bool {
    let added = split_lines(&form.added);
    let names = form.names.iter().enumerate();
    let kept = names.filter(|(position, _)| !form.removed.contains(position));
    let wanted = kept
        .map(|(_, name)| name)
        .chain(&added)
        .map(|name| name.trim());

    let choices = find_choice_field(definition).map_or(&[][..], |field| field.field_type.values());
    definition.title == form.title.trim() && wanted.eq(choices.iter().map(String::as_str))
}

fn apply_form(definition: &Definition, form: &EditForm) -> Result<Definition, Vec<Problem>> {
    let field = find_choice_field(definition).map_or("", |field| field.name.as_str());
    let renamed = definition.rename(
        form.title.trim(),
        field,
        &[form.names.clone(), split_lines(&form.added)].concat(),
    )?;
    let mut removed = form
        .removed
        .iter()
        .filter_map(|position| form.names.get(*position));
    removed.try_fold(renamed, |changed, name| {
        changed.remove_choice(field, name.trim())
    })
}
