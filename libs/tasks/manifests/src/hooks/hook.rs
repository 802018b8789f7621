//! Reads the hook of an object.

use schema::kinds::Kind;

use crate::{field::Field, object::Object, report::Report};

/// Helm's events at which the object is applied, separated by commas.
pub const HELM_HOOK: &str = "helm.sh/hook";
/// Order among Helm's hooks of one event, lowest first.
pub const HELM_WEIGHT: &str = "helm.sh/hook-weight";
/// Argo CD's events at which the object is applied, separated by commas.
pub const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
/// Order among the objects of one phase, lowest first.
pub const ARGO_WAVE: &str = "argocd.argoproj.io/sync-wave";
/// Options of Argo CD, separated by commas.
pub const ARGO_OPTIONS: &str = "argocd.argoproj.io/sync-options";

/// Options with which Argo CD deletes and creates an object in each sync.
pub const RECREATE_OPTIONS: [&str; 2] = ["Force=true", "Replace=true"];

/// Purpose of a revision, which decides the Helm hooks that it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// No revision of the task has been healthy yet.
    Install,
    /// An earlier revision has been healthy, or the task takes over a workload that runs.
    Upgrade,
}

/// Time at which an object is applied, compared with the objects that are not hooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    Before,
    Main,
    After,
}

/// Name of an event, its phase when installing, and its phase when upgrading.
type Event = (&'static str, Option<Phase>, Option<Phase>);

const HELM_EVENTS: &[Event] = &[
    ("pre-install", Some(Phase::Before), None),
    ("post-install", Some(Phase::After), None),
    ("pre-upgrade", None, Some(Phase::Before)),
    ("post-upgrade", None, Some(Phase::After)),
    ("pre-delete", None, None),
    ("post-delete", None, None),
    ("pre-rollback", None, None),
    ("post-rollback", None, None),
    ("test", None, None),
    // Names from Helm 2, which charts still use.
    ("test-success", None, None),
    ("test-failure", None, None),
    ("crd-install", Some(Phase::Before), Some(Phase::Before)),
];

const ARGO_EVENTS: &[Event] = &[
    ("PreSync", Some(Phase::Before), Some(Phase::Before)),
    ("Sync", Some(Phase::Main), Some(Phase::Main)),
    ("PostSync", Some(Phase::After), Some(Phase::After)),
    ("SyncFail", None, None),
    ("PreDelete", None, None),
    ("PostDelete", None, None),
    ("Skip", None, None),
];

/// Annotation that makes an object a hook.
pub struct Hook<'n> {
    pub field: Field<'n>,
    /// False for a hook of Argo CD.
    pub is_helm: bool,
}

impl<'n> Hook<'n> {
    /// Returns the hook of an object. As in Argo CD, its own annotation takes precedence over Helm's.
    pub fn of(root: &Field<'n>) -> Option<Self> {
        [ARGO_HOOK, HELM_HOOK].into_iter().find_map(|key| {
            let field = root.get_path(&["metadata", "annotations", key])?;
            split_list(field.text()?).next()?;
            Some(Self {
                field,
                is_helm: key == HELM_HOOK,
            })
        })
    }

    /// Returns the events of an occasion that come after the first one.
    pub fn list_later_events(&self, occasion: Occasion) -> Vec<&'static str> {
        let first = self.phase(occasion);
        let events = self.list_events().into_iter();
        events
            .filter(|event| select_phase(*event, occasion) > first)
            .map(|event| event.0)
            .collect()
    }

    /// Returns the phase in which the object is applied; `None` if it is left out.
    pub fn phase(&self, occasion: Occasion) -> Option<Phase> {
        let events = self.list_events().into_iter();
        events
            .filter_map(|event| select_phase(event, occasion))
            .min()
    }

    /// Returns the hook's events at which Marea never applies anything.
    pub fn list_unused_events(&self) -> Vec<&'static str> {
        let unused = self
            .list_events()
            .into_iter()
            .filter(|event| matches!(event, (_, None, None)));
        unused.map(|event| event.0).collect()
    }

    /// Describes the first event that the tool does not have.
    pub fn describe_unknown(&self, report: &Report) -> Option<String> {
        let known = self.known_events();
        let mut names = split_list(self.field.text()?);
        let unknown =
            names.find(|name| !known.iter().any(|event| event.0.eq_ignore_ascii_case(name)))?;
        let advice = document::format_suggestion(unknown, known.iter().map(|event| event.0));
        let tool = if self.is_helm { "Helm" } else { "Argo CD" };
        Some(format!(
            "{} is not a hook of {tool}{advice}",
            report.quote(unknown)
        ))
    }

    fn known_events(&self) -> &'static [Event] {
        if self.is_helm {
            HELM_EVENTS
        } else {
            ARGO_EVENTS
        }
    }

    fn list_events(&self) -> Vec<Event> {
        let text = self.field.text().unwrap_or_default();
        self.known_events()
            .iter()
            .copied()
            .filter(|event| list_contains(text, event.0))
            .collect()
    }
}

/// Returns true for a Job that Argo CD runs in each sync because of its options.
pub fn is_recreated_job(object: &Object) -> bool {
    let options = object
        .annotation(ARGO_OPTIONS)
        .and_then(|field| field.text())
        .unwrap_or_default();
    object.kind.id == Kind::Job
        && RECREATE_OPTIONS
            .iter()
            .all(|option| list_contains(options, option))
}

fn select_phase((_, install, upgrade): Event, occasion: Occasion) -> Option<Phase> {
    match occasion {
        Occasion::Install => install,
        Occasion::Upgrade => upgrade,
    }
}

/// Returns the items of a list that is separated by commas.
pub fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

/// Returns true if a list has the item. Ignores case, as Helm does.
pub fn list_contains(text: &str, wanted: &str) -> bool {
    split_list(text).any(|item| item.eq_ignore_ascii_case(wanted))
}
