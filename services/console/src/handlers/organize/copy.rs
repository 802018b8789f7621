//! Copies a contest.

use axum::{
    extract::{Path, Query},
    response::Redirect,
};
use client::{Client, ContestSource, PutContestOptions};
use serde::Deserialize;

use super::{
    short_name::list_copy_names,
    stored::{NAME_TAKEN, find_unused},
};
use crate::{error::PageError, page::organize::manage_path, session::PageReader};

/// Query of the form that copies a contest.
#[derive(Debug, Deserialize)]
pub struct CopyQuery {
    /// Name that was free when the form was shown. A second click finds the copy of the first there.
    name: Option<String>,
}

/// Returns the first name for a copy of a contest that the reader does not see in use.
pub(super) async fn suggest_copy_name(client: &Client, original: &str) -> Option<String> {
    let known = client.contests().await.ok()?;
    let mut names = list_copy_names(original).into_iter();
    names.find(|name| known.iter().all(|contest| contest.name != *name))
}

/// Stores a copy under the first free name, and leads to it.
pub async fn copy_contest(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<CopyQuery>,
) -> Result<Redirect, PageError> {
    let (_, original) = reader.client.contest_defined(&name).await?;
    let options = PutContestOptions {
        must_be_new: true,
        ..PutContestOptions::default()
    };
    let mut names = list_copy_names(&original.name);
    let is_from_form = asked.name.is_some();
    if let Some(first) = asked.name {
        // The names before it belong to earlier copies. The last name is random.
        let position = names.iter().position(|name| *name == first);
        names.splice(..=position.unwrap_or(names.len() - 1), [first]);
    }

    let mut names = names.into_iter().peekable();
    loop {
        let name = names.next().expect("the loop ends at the last name");
        // The longest title has no room for the remark.
        let copy = original
            .copy(&name, &format!("{} (copy)", original.title))
            .or_else(|_| original.copy(&name, &original.title));
        let copy = copy.map_err(|_| client::Error::Name { name: name.clone() })?;
        match reader
            .client
            .put_contest(&name, ContestSource::File(copy.canonical_json()), options)
            .await
        {
            Err(error)
                if error.has_code(NAME_TAKEN)
                    && is_from_form
                    && find_unused(&reader.client, &copy).await.is_some() =>
            {
                return Ok(Redirect::to(&manage_path(&name)));
            }
            Err(error) if error.has_code(NAME_TAKEN) && names.peek().is_some() => {}
            stored => return Ok(Redirect::to(&manage_path(&stored?.contest))),
        }
    }
}
