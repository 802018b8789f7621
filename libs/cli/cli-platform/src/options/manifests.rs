//! Options of the commands that check, apply and compare manifests.

use std::{fmt, path::PathBuf, str::FromStr};

use clap::{Args, ValueEnum};
use cli_base::options::parse_number;
use cli_runs::options::{RevisionOptions, WaitOptions, parse_lifetime};
use task_model::{
    Revision, TaskName, Tenant, access::Policy, provenance::MAX_PROVENANCE_BYTES, text::join_lines,
};

use crate::chart_repository::{ChartReference, PulledChart};

/// Options that Helm gets for a chart. The namespace also applies to other manifests.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Charts and namespace")]
pub struct ChartOptions {
    /// Chart to download with your Helm and its logins: a name in --repo, or oci://HOST/PATH.
    #[arg(long = "chart", value_name = "NAME")]
    pub chart_name: Option<String>,
    /// Address of the repository that has --chart.
    #[arg(long, value_name = "URL", requires = "chart_name")]
    pub repo: Option<String>,
    /// Version of --chart, or a range such as '1.*' or '>=1.2 <2' [default: the newest stable one].
    #[arg(long, value_name = "RANGE", requires = "chart_name")]
    pub chart_version: Option<String>,
    /// File with values for the chart; may be repeated.
    #[arg(long, value_name = "FILE")]
    pub values: Vec<PathBuf>,
    /// Value for the chart, as for Helm; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
    /// Namespace of the objects that name none, and value of .Release.Namespace [default: the tenant's first one].
    #[arg(long, value_name = "NAME", value_parser = parse_namespace)]
    pub namespace: Option<String>,
    /// Ignore the CustomResourceDefinitions in the chart's folders `crds`.
    #[arg(long)]
    pub skip_crds: bool,
}

impl ChartOptions {
    /// Returns the chart of `--chart`.
    pub fn find_reference(&self) -> Result<Option<ChartReference>, cli_base::failure::Failure> {
        self.chart_name
            .as_ref()
            .map(|name| {
                ChartReference::parse(name, self.repo.as_deref(), self.chart_version.as_deref())
            })
            .transpose()
            .map_err(cli_base::failure::Failure::usage)
    }

    /// Downloads the chart of `--chart`, and adds its folder to the `files`. The folder goes with the result.
    pub async fn pull_into(
        &self,
        files: &mut Vec<PathBuf>,
    ) -> Result<Option<PulledChart>, cli_base::failure::Failure> {
        let Some(reference) = self.find_reference()? else {
            return Ok(None);
        };

        let pulled = Box::pin(reference.pull()).await?;
        files.push(pulled.path.clone());
        Ok(Some(pulled))
    }
    /// Returns a tenant for checks on this computer whose objects go to the namespace of these options.
    pub fn place_tenant(&self, tenant: Tenant) -> Tenant {
        match &self.namespace {
            Some(namespace) => tenant.with_default_namespace(namespace),
            None => tenant,
        }
    }
}

/// Object or key whose generated values are replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegenerateTarget {
    /// `Kind/name`.
    object: String,
    key: Option<String>,
}

impl RegenerateTarget {
    /// Returns the key, if it names one of this object.
    pub fn find_key(&self, object: &str) -> Option<&str> {
        if self.object.eq_ignore_ascii_case(object) {
            self.key.as_deref()
        } else {
            None
        }
    }

    /// Returns true if it names this object as a whole, or this key of it.
    pub fn covers(&self, object: &str, key: Option<&str>) -> bool {
        self.object.eq_ignore_ascii_case(object)
            && (self.key.is_none() || self.key.as_deref() == key)
    }
}

impl FromStr for RegenerateTarget {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts: Vec<_> = text.split('/').collect();
        match parts[..] {
            [kind, name, ref key @ ..] if key.len() <= 1 && !parts.contains(&"") => Ok(Self {
                object: format!("{kind}/{name}"),
                key: key.first().map(|key| (*key).to_owned()),
            }),
            _ => Err("expected Secret/NAME or Secret/NAME/KEY"),
        }
    }
}

impl fmt::Display for RegenerateTarget {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.key {
            Some(key) => write!(formatter, "{}/{key}", self.object),
            None => formatter.write_str(&self.object),
        }
    }
}

fn parse_namespace(text: &str) -> Result<String, &'static str> {
    manifests::names::check_label(text).map_or_else(|| Ok(text.to_owned()), Err)
}

fn parse_message(text: &str) -> Result<String, String> {
    match text.len() {
        ..=MAX_PROVENANCE_BYTES => Ok(join_lines(text)),
        length => Err(format!(
            "it has {length} bytes; expected at most {MAX_PROVENANCE_BYTES}"
        )),
    }
}

/// Options of `apply`.
#[derive(Debug, Args)]
pub struct ApplyOptions {
    /// File, folder, chart, folder with kustomization.yaml, or `-` for stdin; may be repeated.
    #[arg(
        long = "filename",
        short = 'f',
        required_unless_present = "chart_name",
        value_name = "DIR|FILE|-"
    )]
    pub files: Vec<PathBuf>,
    /// Include subfolders.
    #[arg(long, short = 'R')]
    pub recursive: bool,
    /// Name of the task [default: name of the folder or file; for stdin or several files, a new name each time].
    #[arg(long)]
    pub name: Option<TaskName>,
    /// Replace only this revision; fail if the task is at another one or does not exist.
    #[arg(long, value_name = "N", value_parser = parse_number::<Revision>)]
    pub if_revision: Option<Revision>,
    /// Reason for the revision, which `marea history` shows.
    #[arg(long, short, value_name = "TEXT", value_parser = parse_message)]
    pub message: Option<String>,
    /// Delete the task after this time, for example 48h. An apply without this option ends the lifetime.
    #[arg(long, value_name = "TIME", value_parser = parse_lifetime)]
    pub delete_after: Option<String>,
    /// Replace the values that the chart has generated for this object, or for one of its keys; may be repeated.
    #[arg(long, value_name = "Secret/NAME[/KEY]")]
    pub regenerate: Vec<RegenerateTarget>,
    /// Skip the check on this computer; the server checks in any case.
    #[arg(long)]
    pub no_check: bool,
    /// Show what would change, without changing anything.
    #[arg(long)]
    pub dry_run: bool,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
    /// Options of a chart.
    #[command(flatten)]
    pub chart: ChartOptions,
}

/// Options of `get`.
#[derive(Debug, Args)]
pub struct GetOptions {
    /// Name or id of the task.
    pub task: String,
    /// Print the objects as applied, with defaults and labels; values of Secrets are hidden.
    #[arg(long, conflicts_with = "report")]
    pub rendered: bool,
    /// Print the problems that validation found.
    #[arg(long)]
    pub report: bool,
    /// Revision to print [default: the latest].
    #[arg(long, value_name = "N", value_parser = parse_number::<Revision>)]
    pub revision: Option<Revision>,
}

/// Options of `diff`.
#[derive(Debug, Args)]
pub struct DiffOptions {
    /// File, folder, chart, overlay, or `-` for stdin that would be applied; may be repeated.
    #[arg(
        long = "filename",
        short = 'f',
        value_name = "DIR|FILE|-",
        required_unless_present_any = ["revision", "chart_name"],
        conflicts_with = "revision"
    )]
    pub files: Vec<PathBuf>,
    /// Include subfolders.
    #[arg(long, short = 'R')]
    pub recursive: bool,
    /// Name of the task [default: name of the folder or file; for stdin or several files, a new task].
    #[arg(long)]
    pub name: Option<String>,
    /// Compare this revision with the latest one, instead of files.
    #[arg(long, value_name = "N", requires = "name", conflicts_with_all = ["RevisionOptions", "ChartOptions"], value_parser = parse_number::<Revision>)]
    pub revision: Option<Revision>,
    /// Replace the values that the chart has generated for this object, or for one of its keys; may be repeated.
    #[arg(long, value_name = "Secret/NAME[/KEY]", conflicts_with = "revision")]
    pub regenerate: Vec<RegenerateTarget>,
    /// Exit with code 1 if there is a difference.
    #[arg(long)]
    pub exit_code: bool,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options of a chart.
    #[command(flatten)]
    pub chart: ChartOptions,
}

/// Options of `revert`.
#[derive(Debug, Args)]
pub struct RevertOptions {
    /// Full name or id of the task.
    pub task: String,
    /// Revision to return to [default: the last healthy one that differs from the latest].
    #[arg(long, alias = "revision", value_name = "N", value_parser = parse_number::<Revision>)]
    pub to: Option<Revision>,
    /// Reason for the revision, which `marea history` shows.
    #[arg(long, short, value_name = "TEXT", value_parser = parse_message)]
    pub message: Option<String>,
    /// Show what would change, without changing anything.
    #[arg(long)]
    pub dry_run: bool,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

/// Options of `check`.
#[derive(Debug, Args)]
pub struct CheckOptions {
    /// Files, folders, a chart, overlays, or `-` for stdin.
    #[arg(required_unless_present = "chart_name", value_name = "FILE|DIR|-")]
    pub files: Vec<PathBuf>,
    /// Check for a tenant that may apply every kind. Custom kinds that the files do not define count as namespaced.
    #[arg(long)]
    pub cluster_wide: bool,
    /// Has no effect. Lets `check` take the arguments of `apply`, which requires -f before each file.
    #[arg(short = 'f', hide = true, action = clap::ArgAction::Count)]
    pub file_flags: u8,
    /// Include subfolders.
    #[arg(long, short = 'R')]
    pub recursive: bool,
    /// Security rules for pods.
    #[arg(long, value_enum, default_value_t)]
    pub policy: PolicyName,
    /// Do not add missing defaults.
    #[arg(long)]
    pub no_defaults: bool,
    /// Show the defaults that would be added.
    #[arg(long)]
    pub diff: bool,
    /// Options of a chart.
    #[command(flatten)]
    pub chart: ChartOptions,
}

/// Security rules for pods, named after the Pod Security Standards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum PolicyName {
    /// Pods must follow current hardening practice.
    Restricted,
    /// Pods must not use known ways to escalate privileges.
    #[default]
    Baseline,
    /// Everything is allowed.
    Privileged,
}

impl From<PolicyName> for Policy {
    fn from(name: PolicyName) -> Self {
        match name {
            PolicyName::Restricted => Self::Restricted,
            PolicyName::Baseline => Self::Baseline,
            PolicyName::Privileged => Self::Privileged,
        }
    }
}

/// Options of `rotate`.
#[derive(Debug, Args)]
pub struct RotateOptions {
    /// Full name or id of the task.
    pub task: String,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

/// Options of `restart`.
#[derive(Debug, Args)]
pub struct RestartOptions {
    /// Full name or id of the task.
    pub task: String,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

/// Options of `rerun`.
#[derive(Debug, Args)]
pub struct RerunOptions {
    /// Full name or id of the task.
    pub task: String,
    /// Job to run again, as Job/name.
    #[arg(value_parser = parse_job)]
    pub job: String,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

fn parse_job(text: &str) -> Result<String, &'static str> {
    match text.split_once('/').unwrap_or(("Job", text)) {
        (kind, name) if kind.eq_ignore_ascii_case("Job") && !name.is_empty() => {
            Ok(format!("Job/{name}"))
        }
        _ => Err(
            "expected Job/name; for the pods of a Deployment or StatefulSet, use `marea restart`",
        ),
    }
}

/// Options of `approve`.
#[derive(Debug, Args)]
pub struct ApproveOptions {
    /// Full name or id of the task.
    pub task: String,
    /// Release this commit of an Application without automated sync, instead of approving a canary.
    #[arg(long, value_name = "ID", conflicts_with = "revision")]
    pub commit: Option<String>,
    /// Approve only this revision [default: the one in progress].
    #[arg(long, value_name = "N", value_parser = parse_number::<Revision>)]
    pub revision: Option<Revision>,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}

/// Options of `promote`.
#[derive(Debug, Args)]
pub struct PromoteOptions {
    /// Full name or id of the task that runs the images [token: MAREA_FROM_TOKEN, if it needs another].
    pub from: String,
    /// Full name or id of the task that gets them.
    pub to: String,
    /// URL of the server of FROM, if it has another.
    #[arg(long, value_name = "URL")]
    pub from_server: Option<String>,
    /// Promote only the images of this object, as Kind/name, or of this repository; may be repeated.
    #[arg(long, value_name = "OBJECT|IMAGE")]
    pub only: Vec<String>,
    /// Show what would change, without changing anything.
    #[arg(long)]
    pub dry_run: bool,
    /// Options of the revision.
    #[command(flatten)]
    pub revision_options: RevisionOptions,
    /// Options for waiting.
    #[command(flatten)]
    pub waiting: WaitOptions,
}
