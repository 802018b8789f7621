//! `apply`: checks manifests on this computer, sends them, and waits for the result.

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::Failure,
    report,
    time::{format_age, parse_duration},
    ui::{Ui, escape_controls},
};
use cli_runs::problems;
use cli_runs::{find, progress::KnownObjects, wait};
use client::{Accepted, Client, RevisionOptions, Upload};
use jiff::Timestamp;
use manifests::Defaults;
use task_model::{
    Problem, Provenance, Rendered, Revision, State, TaskName, TaskStatus, Tenant, access::Policy,
};

use crate::{
    check,
    commit::find_commit,
    diff::show_plan,
    options::{ApplyOptions, ChartOptions},
    prune_guard,
    rendering::ManifestInput,
    sources::{DefaultName, Sources},
};

/// Codes of errors that the server may not report: a newer version knows more kinds and fields, and an administrator
/// may have allowed extra kinds.
const SERVER_DEPENDENT_PROBLEMS: [&str; 4] = [
    "api_version",
    "kind_not_allowed",
    "unknown_field",
    "unknown_value",
];

/// Runs the command `apply`.
pub async fn run(client: &Client, mut options: ApplyOptions, ui: &mut Ui) -> CommandResult {
    let pulled = options.chart.pull_into(&mut options.files).await?;
    let input = ManifestInput::new(&options.files, options.recursive, &options.chart)?
        .regenerating(&options.regenerate);
    let name = options
        .name
        .or_else(|| input.find_default_name().map(accept_default_name));

    let namespace = options.chart.namespace.clone();
    let revision_options = RevisionOptions {
        delete_after: options.delete_after,
        namespace,
        ..options.revision_options.into()
    };

    let mut paths = input.list_paths();
    paths.retain(|path| pulled.as_ref().is_none_or(|chart| chart.path != *path));
    let reading = Box::pin(input.read_for_task(
        client,
        name.as_ref().map(TaskName::as_str),
        &revision_options,
    ));
    let finding = async {
        if paths.is_empty() {
            Provenance::default()
        } else {
            find_commit(&paths).await
        }
    };
    let (sources, commit) = tokio::join!(reading, finding);
    let mut sources = sources?;

    let provenance = Provenance {
        message: options.message.unwrap_or_default(),
        chart: pulled
            .as_ref()
            .map(|chart| task_model::provenance::shorten_text(&chart.description))
            .unwrap_or_default(),
        ..commit
    };

    check::require_text(&sources, ui)?;
    let rendered = if options.no_check {
        None
    } else {
        check_manifests(client, &sources, &options.chart, ui).await?
    };
    check::print_warnings(&sources, ui);

    let (client, found) = match &name {
        Some(name) => {
            let found = find::find_task_by_name(client, name.as_str()).await?;
            (client.clone().retry_for(RETRY_TIME), found)
        }
        None => (client.clone(), None),
    };
    let live = found.filter(|task| task.state != State::RolledBack);
    let id = live.as_ref().map(|task| task.id.to_string());
    if let (None, Some(revision)) = (&id, options.if_revision) {
        return Err(missing_revision(name.as_ref(), revision));
    }

    let files = std::mem::take(&mut sources.files);
    let mut upload = Upload {
        files,
        name,
        options: revision_options,
        if_match: options.if_revision,
    };

    if options.dry_run {
        let mut plan = client.plan_changes(id.as_deref(), &upload).await?;
        plan.problems = plan
            .problems
            .into_iter()
            .map(|problem| sources.locate(problem))
            .collect();
        return show_plan(&plan, ui);
    }

    if let Some(task) = &live {
        prune_guard::check_upload(&client, task, rendered.as_ref(), &upload).await?;
    }

    let lifetime = upload
        .options
        .delete_after
        .as_deref()
        .and_then(|text| parse_duration(text).ok());
    upload.options.provenance = provenance;
    let accepted = if sources.counts_revisions {
        send_numbered(&client, live.as_ref(), &mut upload, sources.revision).await?
    } else {
        send_manifests(&client, id.as_deref(), &upload).await?
    };

    match lifetime {
        Some(lifetime) => report!(
            "note: the task is deleted in {}, unless it is applied again",
            format_age(Timestamp::UNIX_EPOCH, Timestamp::UNIX_EPOCH + lifetime)
        ),
        None if live.is_some_and(|task| task.delete_at.is_some()) => {
            report!("note: without --delete-after, the task no longer expires")
        }
        None => {}
    }

    if !options.waiting.wait {
        return wait::print_accepted(&accepted, ui);
    }
    let objects = rendered.as_ref().map(KnownObjects::of_revision);
    let what = wait::Wait {
        objects,
        ..wait::Wait::new(&accepted, options.waiting.timeout)
    };
    wait::run_until_interrupt(&client, &what, ui).await
}

/// Returns the default name. Says if it lacks a part of the folder's name, because it may be that of another folder's
/// task.
fn accept_default_name(default: DefaultName) -> TaskName {
    let DefaultName {
        name,
        incomplete_form_of,
    } = default;
    if let Some(original) = incomplete_form_of {
        report!(
            "note: the task of `{}` is named `{name}`, because names begin with a letter and contain only a to z, digits \
             and hyphens; choose another name with --name",
            escape_controls(&original)
        );
    }
    name
}

/// Sends a new revision of the task with this id. Without an id, sends a new task, or a revision if somebody has
/// created a task of this name in the meantime.
async fn send_manifests(
    client: &Client,
    id: Option<&str>,
    upload: &Upload,
) -> Result<Accepted, client::Error> {
    if let Some(id) = id {
        return client.replace_task(id, upload).await;
    }
    match (client.submit_task(upload).await, &upload.name) {
        (Err(error), Some(name)) if error.status() == Some(409) => {
            let task = client.get_status(name.as_str()).await.map_err(|_| error)?;
            client.replace_task(&task.id.to_string(), upload).await
        }
        (answer, _) => answer,
    }
}

/// Sends a chart that was rendered with this `.Release.Revision`, unless another revision has taken the number.
async fn send_numbered(
    client: &Client,
    task: Option<&TaskStatus>,
    upload: &mut Upload,
    revision: Revision,
) -> Result<Accepted, Failure> {
    let previous = revision - 1;
    let overtaken = Failure::failed(format!(
        "nothing was sent, because somebody else has sent revision {revision} while the chart was rendered with that \
         number; run the command again"
    ));
    if task.map_or(0, |task| task.desired_revision) != previous {
        return Err(overtaken);
    }

    let Some(task) = task else {
        return Ok(client.submit_task(upload).await?);
    };
    let is_asked = *upload.if_match.get_or_insert(previous) != previous;
    match client.replace_task(&task.id.to_string(), upload).await {
        Err(error) if error.status() == Some(412) && !is_asked => Err(overtaken),
        answer => Ok(answer?),
    }
}

/// Explains why `--if-revision` found nothing to replace. The option never creates a task.
fn missing_revision(name: Option<&TaskName>, revision: Revision) -> Failure {
    match name {
        None => Failure::usage("--if-revision needs the task's name: --name NAME"),
        Some(name) => Failure::failed(format!(
            "there is no task `{name}` whose revision {revision} could be replaced"
        ))
        .hint("list tasks with `{marea} list`; to create the task, leave out --if-revision"),
    }
}

/// Checks everything that does not depend on the tenant, and returns the objects. Prints errors to stderr.
async fn check_manifests(
    client: &Client,
    sources: &Sources,
    options: &ChartOptions,
    ui: &Ui,
) -> Result<Option<Rendered>, Failure> {
    let check = |cluster_wide| {
        let tenant = options.place_tenant(Tenant {
            cluster_wide,
            ..unrestricted_tenant()
        });
        check::check_sources(sources, &tenant, Defaults::Add, check::UnknownKinds::Assume)
    };

    // Most tasks need no request. If the server does not answer, the errors are shown.
    let mut checked = check(sources.is_cluster_wide);
    if checked.rendered.is_none()
        && !sources.is_cluster_wide
        && client
            .get_session()
            .await
            .is_ok_and(|session| session.cluster_wide)
    {
        checked = check(true);
    }
    let errors: Vec<&Problem> = checked.problems.iter().filter(|p| p.is_error()).collect();
    if errors.is_empty() {
        return Ok(checked.rendered);
    }
    for problem in &errors {
        report!("{}", problems::format_problem(problem, ui));
    }
    let failure = Failure::failed(format!(
        "nothing was sent: {}",
        cli_base::ui::format_count(errors.len(), "problem")
    ))
    .with_problems(errors.iter().copied().cloned().collect());
    let depends_on_server = errors
        .iter()
        .all(|problem| SERVER_DEPENDENT_PROBLEMS.contains(&problem.code.as_str()));
    if depends_on_server {
        Err(failure.hint(
            "the server may accept more than this program knows; to let it decide, add --no-check",
        ))
    } else {
        Err(failure)
    }
}

/// Returns a tenant with every permission that these files could need. Problems that remain concern every tenant.
fn unrestricted_tenant() -> Tenant {
    use task_model::access::Capability::{
        AnyIngressHost, ControlPlaneTolerations, DaemonSet, ExternalIps, ExternalName,
        IngressSnippets, LoadBalancer, NodeName, NodePort, PriorityClassName, SchedulerName,
    };
    let allow = [
        AnyIngressHost,
        ControlPlaneTolerations,
        DaemonSet,
        ExternalIps,
        ExternalName,
        IngressSnippets,
        LoadBalancer,
        NodeName,
        NodePort,
        PriorityClassName,
        SchedulerName,
    ];

    Tenant {
        policy: Policy::Privileged,
        allow: allow.into(),
        ..Tenant::local()
    }
}
