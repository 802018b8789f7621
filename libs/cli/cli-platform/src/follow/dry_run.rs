//! `follow --apps --dry-run`: renders each Application, and asks the server what applying it would do.

use std::collections::BTreeMap;

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    table::{Table, cell},
    ui::{Tone, Ui, format_count},
};
use client::{Client, Upload};
use futures::future::join_all;
use serde_json::{Value, json};
use task_model::{
    ObjectRef, Problem, State, TaskName,
    api::{ApplicationReport, ApplicationState},
    text::join_lines,
};

use super::{
    conflicts::OWNED_BY_TASK,
    head::wait_for_turn,
    output::Printer,
    overview::{describe_subject, list_without_tasks},
    remotes::Remotes,
    render::render_upload,
    rounds::Rounds,
    sources::SourceFiles,
    subject::Subject,
};

/// Codes of the problems that `--take-over` may solve.
const TAKEABLE: [&str; 3] = ["already_exists", OWNED_BY_TASK, "conflict"];

type Trials = BTreeMap<TaskName, Result<Trial, Failure>>;
/// The first Application that has an object, by target and object.
type Owners<'a> = BTreeMap<(&'a Option<String>, &'a ObjectRef), &'a TaskName>;

/// What the server has said about an Application.
#[derive(Default)]
struct Trial {
    errors: Vec<Problem>,
    needs_take_over: bool,
    has_new_children: bool,
    /// `apiVersion` and `kind` of its objects, by `Kind/name`.
    kinds: BTreeMap<String, (String, String)>,
    /// The same for the objects that its definitions allow.
    defined: Vec<(String, String)>,
    /// Target of its task.
    target: Option<String>,
    /// Its objects without the definitions, which charts may share.
    objects: Vec<ObjectRef>,
}

pub(super) async fn run(client: &Client, mut rounds: Rounds<'_>, ui: &mut Ui) -> CommandResult {
    let mut trials = BTreeMap::new();
    loop {
        let remotes = rounds.read_repositories(&mut Printer::silent()).await?;
        let subjects = rounds.applications.subjects.clone();
        let open = subjects
            .values()
            .filter(|subject| !trials.contains_key(&subject.name));
        let results = join_all(open.map(async |subject| {
            (
                subject.name.clone(),
                Box::pin(try_subject(client, &remotes, subject, &rounds.source)).await,
            )
        }))
        .await;

        let mut is_complete = true;
        for (name, result) in results {
            match result {
                Err(failure) if failure.exit() == Some(Exit::Unreachable) => return Err(failure),
                Ok(Trial {
                    has_new_children: true,
                    ..
                }) => {
                    rounds.search_again(&name);
                    is_complete = false;
                }
                result => drop(trials.insert(name, result)),
            }
        }
        if is_complete {
            break;
        }
    }

    let owners = find_owners(&trials);
    let mut rows = list_without_tasks(&rounds.applications);
    rows.extend(
        rounds
            .applications
            .subjects
            .values()
            .map(|subject| judge_trial(subject, &trials, &owners)),
    );
    rows.sort_by(|a, b| a.name.cmp(&b.name));
    print_rows(&rows, ui)
}

async fn try_subject(
    client: &Client,
    remotes: &Remotes,
    subject: &Subject,
    source: &task_model::api::FollowReport,
) -> Result<Trial, Failure> {
    let versions = remotes.find_versions(subject).await?;
    let _turn = wait_for_turn().await;
    let mut files = SourceFiles::new(&versions).await?;
    let rendered = match files.provide(subject, &versions).await {
        Ok(inputs) => Box::pin(render_upload(client, subject, &inputs, None)).await,
        Err(failure) => Err(failure),
    };
    let rendering =
        rendered.map_err(|failure| failure.map_text(|text| files.shorten_paths(text)))?;
    if !subject.has_children && (rendering.has_applications() || rendering.upload.files.is_empty())
    {
        return Ok(Trial {
            has_new_children: true,
            ..Trial::default()
        });
    }

    let mut upload = rendering.upload;
    let task = cli_runs::find::find_task_by_name(client, subject.name.as_str()).await?;
    if let Some(task) = task.as_ref().filter(|task| !task.state.is_deletion()) {
        let follower = super::task::TaskFollower::new(client, subject.clone(), source);
        follower.check_source(task, Some(&versions.head)).await?;
    }

    let id = task
        .filter(|task| task.state != State::RolledBack)
        .map(|task| task.id.to_string());
    let mut trial = Trial::ask_server(client, id.as_deref(), &upload).await?;
    if !upload.options.take_over
        && trial
            .errors
            .iter()
            .any(|error| TAKEABLE.contains(&error.code.as_str()))
    {
        upload.options.take_over = true;
        trial = Trial::ask_server(client, id.as_deref(), &upload).await?;
        trial.needs_take_over = true;
    }

    let objects: Vec<Value> = upload
        .files
        .iter()
        .flat_map(|file| manifests::parse_objects(file).objects)
        .collect();
    trial.defined = crate::rendering::list_resources(&objects)
        .into_iter()
        .map(|(api_version, resource)| (api_version, resource.kind))
        .collect();
    for object in &objects {
        let [api_version, kind, name] = ["/apiVersion", "/kind", "/metadata/name"].map(|pointer| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        });
        trial.kinds.insert(
            format!("{kind}/{name}"),
            (api_version.to_owned(), kind.to_owned()),
        );
    }
    Ok(trial)
}

impl Trial {
    async fn ask_server(
        client: &Client,
        id: Option<&str>,
        upload: &Upload,
    ) -> Result<Self, Failure> {
        let mut plan = client.plan_changes(id, upload).await?;
        plan.problems.retain(Problem::is_error);
        plan.changes.retain(|change| {
            ["create", "update", "unchanged"].contains(&change.change.as_str())
                && change.object.kind != schema::other_kinds::DEFINITION
        });

        Ok(Self {
            errors: plan.problems,
            target: upload.options.target.as_ref().map(ToString::to_string),
            objects: plan
                .changes
                .into_iter()
                .map(|change| change.object)
                .collect(),
            ..Self::default()
        })
    }
}

fn find_owners(trials: &Trials) -> Owners<'_> {
    let mut owners = Owners::new();
    for (name, trial) in trials {
        let Ok(trial) = trial else { continue };
        for object in &trial.objects {
            owners.entry((&trial.target, object)).or_insert(name);
        }
    }
    owners
}

/// A kind that the cluster lacks is no obstacle if another Application defines it.
fn judge_trial(subject: &Subject, trials: &Trials, owners: &Owners<'_>) -> ApplicationReport {
    let trial = match &trials[&subject.name] {
        Ok(trial) => trial,
        Err(failure) => {
            return ApplicationReport {
                reason: join_lines(failure.message()),
                ..describe_subject(subject, ApplicationState::Refused, "")
            };
        }
    };

    for object in &trial.objects {
        let name = owners[&(&trial.target, object)];
        if *name != subject.name {
            let reason = format!("{name} also has {object}, which only one task can have");
            return describe_subject(subject, ApplicationState::Refused, &reason);
        }
    }

    let mut notes = vec![];
    for error in &trial.errors {
        let kind = if error.code == manifests::KIND_NOT_SERVED {
            trial.kinds.get(&error.object)
        } else {
            None
        };
        let definer = kind.and_then(|kind| {
            trials.iter().find(|(_, other)| {
                other
                    .as_ref()
                    .is_ok_and(|other| other.defined.contains(kind))
            })
        });
        match definer {
            Some((name, _)) => notes.push(format!("after {name}")),
            None if error.code == "unknown_target" => {
                return describe_subject(
                    subject,
                    ApplicationState::Refused,
                    &format!("{error}; map the cluster with --destination NAME=TARGET"),
                );
            }
            None => {
                return describe_subject(subject, ApplicationState::Refused, &error.to_string());
            }
        }
    }

    notes.sort();
    notes.dedup();
    notes.extend(trial.needs_take_over.then(|| "with --take-over".to_owned()));
    notes.extend(
        subject
            .is_manual
            .then(|| "each change needs `marea approve`".to_owned()),
    );
    describe_subject(subject, ApplicationState::Carried, &notes.join(", "))
}

fn print_rows(rows: &[ApplicationReport], ui: &mut Ui) -> CommandResult {
    let count = |state| rows.iter().filter(|row| row.state == state).count();
    let (carried, refused) = (
        count(ApplicationState::Carried),
        count(ApplicationState::Refused),
    );
    if rows.is_empty() {
        return Err(Failure::failed("the folder has no Application").hint(
            "name the folder with the files of Argo CD, and include subfolders with --recursive",
        ));
    }

    if !ui.print_json_or_yaml(&json!({"applications": rows}))? {
        let mut table = Table::new(&["APPLICATION", "CARRIED", "REASON"]);
        for row in rows {
            let verdict = match row.state {
                ApplicationState::Carried => cell(Tone::Good, "yes"),
                ApplicationState::Refused => cell(Tone::Bad, "no"),
                _ => cell(Tone::Dim, "skipped"),
            };
            let name = if row.application.is_empty() {
                row.name.clone()
            } else {
                format!("{} ({})", row.application, row.name)
            };
            table.row(vec![name.into(), verdict, row.reason.as_str().into()]);
        }
        table.print(ui)?;
        ui.print_line(format_args!(
            "Marea can carry {carried} of {}; nothing was changed",
            format_count(carried + refused, "Application")
        ))?;
    }

    if refused == 0 {
        Ok(())
    } else {
        Err(Failure::reported())
    }
}
