//! `GET /yaml/{id}`: returns the submitted files, the rendered objects or the validation report.

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use jiff::Timestamp;
use serde::Serialize;
use task_history::{FindError, History};
use task_model::{
    Action, Command, Problem, Revision, SourceFile, TaskId, TaskName,
    access::Scope,
    api::{FileOptions, Form},
    fact::CommandKind,
    record::RenderedObject,
};
use utoipa::ToSchema;

use crate::{
    EntrypointService, error_responses::AmbiguousId, parameters::ReadQuery,
    request_files::redact_files,
};

/// A revision in one form. Values of Secrets are redacted.
#[derive(Debug, Serialize, ToSchema)]
pub struct RevisionView {
    /// Id of the task.
    pub id: TaskId,
    /// Name of the task.
    pub name: TaskName,
    /// Number of the revision.
    pub revision: Revision,
    /// Kind of the command.
    pub command: CommandKind,
    /// Time at which the command was accepted.
    #[schema(value_type = String, format = DateTime)]
    pub created: Timestamp,
    /// Sender: the id of a token, or `local`.
    pub actor: String,
    /// Content in the requested form.
    #[serde(flatten)]
    pub content: Content,
}

/// Content of a revision.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub enum Content {
    /// `form=source`.
    Source {
        /// Submitted files; without comments if a file contains a Secret.
        files: Vec<SourceFile>,
        /// Options that were sent with them.
        options: FileOptions,
    },
    /// `form=rendered`.
    Rendered {
        /// Objects as applied.
        #[schema(value_type = Vec<Object>)]
        objects: Vec<RenderedObject>,
        /// Descriptions of objects and fields that Marea added, one line each.
        added: Vec<String>,
    },
    /// `form=report`.
    Report {
        /// Errors and warnings.
        problems: Vec<Problem>,
        /// True if the revision was rejected.
        rejected: bool,
    },
}

/// Get a revision
///
/// Returns the submitted files, the rendered objects or the validation report. Use `Accept: application/yaml` for YAML.
#[utoipa::path(
    get, path = "/yaml/{id}", tag = "tasks", operation_id = "read",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), ReadQuery),
    responses(
        (status = 200, description = "The revision.", content((RevisionView = "application/json"), (String = "application/yaml"))),
        Invalid,
        Denied,
        (status = 404, description = "The task or revision does not exist, or not in this form."),
        AmbiguousId,
    ),
)]
pub async fn read_revision(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<ReadQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;

    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let history = History::read(&service.context.records, &key).await?;
    let last = history
        .last_command()
        .await?
        .ok_or_else(|| FindError::missing(&id))?;
    let command = match query.revision.filter(|revision| *revision != last.revision) {
        Some(revision) => history
            .command(revision)
            .await?
            .ok_or_else(|| revision_not_found(revision, last.revision))?,
        None => last,
    };

    let content = read_content(&history, &command, query.form).await?;
    if wants_yaml(&headers) {
        return Ok((
            [(header::CONTENT_TYPE, "application/yaml")],
            content.into_yaml(),
        )
            .into_response());
    }

    let kind = match command.action {
        Action::Apply { .. } => CommandKind::Apply,
        Action::Revert { .. } => CommandKind::Revert,
        Action::Delete => CommandKind::Delete,
    };
    let Command {
        task: id,
        name,
        revision,
        created,
        actor,
        ..
    } = command;
    Ok(Json(RevisionView {
        id,
        name,
        revision,
        command: kind,
        created,
        actor,
        content,
    })
    .into_response())
}

fn revision_not_found(revision: Revision, last: Revision) -> HttpError {
    HttpError::not_found(format!(
        "revision {revision} not found; the latest is {last}"
    ))
}

fn wants_yaml(headers: &HeaderMap) -> bool {
    let accept = headers
        .get(header::ACCEPT)
        .and_then(|v| v.to_str().ok())
        .unwrap_or_default();
    accept.contains("yaml") && !accept.contains("json")
}

async fn read_content(
    history: &History<'_>,
    command: &Command,
    form: Form,
) -> Result<Content, HttpError> {
    let revision = command.revision;
    match form {
        Form::Source => {
            let (source, _) = history.follow_reverts(command.clone()).await?;
            Ok(Content::Source {
                options: FileOptions::from(&source.options),
                files: redact_files(take_files(source)?),
            })
        }
        Form::Rendered => {
            let rendered = history
                .rendered(revision)
                .await?
                .ok_or_else(|| not_available(revision, "rendered"))?;
            let rendered = manifests::redact_rendered(rendered);
            Ok(Content::Rendered {
                objects: rendered.objects,
                added: rendered.added,
            })
        }
        Form::Report => {
            let report = history
                .report(revision)
                .await?
                .ok_or_else(|| not_available(revision, "validated"))?;
            Ok(Content::Report {
                problems: report.problems,
                rejected: report.rejected,
            })
        }
    }
}

/// Returns the submitted files of a command that [`History::follow_reverts`] found. A deletion has none.
pub fn take_files(command: Command) -> Result<Vec<SourceFile>, HttpError> {
    match command.action {
        Action::Apply { sources } => Ok(sources),
        Action::Delete => Ok(vec![]),
        Action::Revert { to } => Err(not_available(to, "stored")),
    }
}

fn not_available(revision: Revision, what: &str) -> HttpError {
    HttpError::not_found(format!(
        "revision {revision} has not been {what}; check the task's status"
    ))
}

impl Content {
    fn into_yaml(self) -> String {
        match self {
            Self::Source { files, .. } => files.into_iter().map(format_document).collect(),
            Self::Rendered { objects, .. } => objects
                .iter()
                .map(|o| format!("---\n{}", manifests::to_yaml(&o.manifest)))
                .collect(),
            report @ Self::Report { .. } => {
                let value = serde_json::to_value(report).expect("a report has only string keys");
                manifests::to_yaml(&value)
            }
        }
    }
}

fn format_document(file: SourceFile) -> String {
    let separator = if file.content.starts_with("---") {
        ""
    } else {
        "---\n"
    };
    let end = if file.content.ends_with('\n') {
        ""
    } else {
        "\n"
    };
    format!(
        "# {}\n{separator}{}{end}",
        file.name.replace(['\n', '\r'], " "),
        file.content
    )
}
