//! Turns YAML manifests into validated and completed objects.
//!
//! [`check_syntax`] does the quick checks, [`render`] validates everything and returns the objects to apply, and
//! [`check_rendered`] checks an earlier result against the tenant's current permissions. All three report every
//! problem, and never the value of a Secret.
//!
//! The crate does no I/O. The result depends only on the files, the tenant, the task's id and the [`Occasion`].

use std::collections::BTreeSet;

use schema::kinds::split_api_version;
use serde_json::Value;
use task_model::{
    ExtraKind, ObjectRef, Problem, Rendered, SourceFile, TaskId, Tenant, limits,
    record::RenderedObject,
};

mod autoscale;
mod autoscaling_v1;
mod byte_order_marks;
mod certificate;
mod complete;
mod defaults;
mod defined_kinds;
mod dependencies;
mod emit;
mod equality;
mod field;
mod files;
mod generated_keys;
mod growth;
mod hooks;
mod images;
mod kinds;
pub mod names;
mod namespaces;
mod needs;
mod node;
mod node_ports;
mod object;
mod placement;
mod policy;
mod recheck;
mod redact;
mod redaction_mark;
mod report;
mod reservation;
mod rollout_rules;
pub mod rollouts;
mod rules;
mod scaling_rules;
mod schema_check;
mod secret_copies;
mod service_selectors;
mod stand_in_check;
mod stand_ins;
#[cfg(test)]
mod tests;
mod warnings;
mod yaml;

pub use certificate::Certificate;
pub use defaults::Defaults;
pub use emit::to_yaml;
pub use equality::{contain_same_objects, have_same_objects};
pub use files::decode_source;
pub use generated_keys::GeneratedKeys;
pub use growth::list_growth;
pub use hooks::{Occasion, find_keep_annotation, is_hook, is_never_updated, list_never_marks};
pub use images::{choose_image, list_images, replace_images, strip_version};
pub use kinds::{KIND_NOT_SERVED, intern_kind};
pub use placement::{Placement, render_placed};
pub use policy::annotations;
pub use recheck::check_rendered;
pub use redact::{redact, redact_rendered, redact_source};
pub use redaction_mark::REDACTED;
pub use reservation::read_reserved;
pub use rollout_rules::{ROLLOUT_NOT_POSSIBLE, describe_obstacle, find_claim_obstacle};
pub use scaling_rules::TASK_ID_PLACEHOLDER;
pub use secret_copies::{Place, SecretCopies, list_places};
pub use stand_ins::StandIn;

use complete::{Additions, RenderContext};
use node::Position;
use object::Object;
use report::Report;

/// Code of the problem about an object that occurs twice. Its message names the other place as `file:line`.
pub const DUPLICATE_OBJECT: &str = "duplicate_object";

/// Result of [`render`].
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Rendering {
    /// Errors and warnings, in the order found.
    pub problems: Vec<Problem>,
    /// Objects to apply; `None` if any problem is an error.
    pub rendered: Option<Rendered>,
}

/// Result of [`parse_objects`].
#[derive(Debug, Clone, PartialEq)]
pub struct ParsedObjects {
    /// Objects as submitted, with lists flattened.
    pub objects: Vec<Value>,
    /// True if the whole file could be parsed.
    pub is_complete: bool,
}

/// Checks limits, file names and YAML syntax, and that there is at least one object. Kinds, fields and policy are left
/// to [`render`].
pub fn check_syntax(files: &[SourceFile]) -> Vec<Problem> {
    read_outline(files).problems
}

/// Result of [`read_outline`].
#[derive(Debug, Clone, PartialEq)]
pub struct Outline {
    /// The result of [`check_syntax`].
    pub problems: Vec<Problem>,
    /// `apiVersion` and `kind` of the objects whose kinds only a cluster can know.
    pub unknown_kinds: BTreeSet<(String, String)>,
}

impl Outline {
    /// Makes up definitions of the unknown custom kinds, for checks without a cluster.
    pub fn assume_kinds(&self) -> Vec<ExtraKind> {
        self.unknown_kinds
            .iter()
            .filter_map(defined_kinds::assume_kind)
            .collect()
    }

    /// Returns those of a cluster's kinds that the files use, in any version.
    pub fn select_kinds(&self, mut served: Vec<ExtraKind>) -> Vec<ExtraKind> {
        served.retain(|extra| {
            self.unknown_kinds.iter().any(|(api_version, kind)| {
                extra.kind == *kind && extra.name.group() == split_api_version(api_version).0
            })
        });
        served
    }
}

/// Checks the syntax, and lists the unknown kinds.
pub fn read_outline(files: &[SourceFile]) -> Outline {
    let mut report = Report::default();
    let documents = read_documents(files, &mut report);
    if report.error_count() == 0 && documents.is_empty() {
        report_empty(files, "no objects; send at least one manifest", &mut report);
    }

    let nodes = documents
        .into_iter()
        .flat_map(|(_, document)| object::flatten_lists(document.root, &mut Report::default()));
    Outline {
        problems: report.finish(),
        unknown_kinds: defined_kinds::list_unknown_kinds(&nodes.collect::<Vec<_>>()),
    }
}

/// Validates files against Kubernetes and the tenant's permissions, and completes the objects.
///
/// To check against another policy, change `tenant.policy`. Renders the files as a task's first revision.
pub fn render(
    files: &[SourceFile],
    tenant: &Tenant,
    task: TaskId,
    defaults: Defaults,
) -> Rendering {
    render_revision(files, tenant, task, defaults, Occasion::Install)
}

/// Like [`render`], but with the Helm hooks of this occasion.
pub fn render_revision(
    files: &[SourceFile],
    tenant: &Tenant,
    task: TaskId,
    defaults: Defaults,
    occasion: Occasion,
) -> Rendering {
    let mut report = Report::default();
    let (mut objects, mut left_out) = read_objects(files, tenant, &mut report);
    scaling_rules::insert_task_id(&mut objects, task);

    // An object that could not be read may be the one that another object depends on, so it must not count as missing.
    let is_complete = report.error_count() == 0;
    // Includes the hooks of the other occasion, so that their errors show before the first upgrade.
    check_objects(files, &objects, tenant, defaults, &mut report);

    let occasion = hooks::choose_occasion(&objects, occasion);
    left_out.extend(hooks::take_other_hooks(
        files,
        &mut objects,
        occasion,
        tenant,
        &mut report,
    ));
    for object in &objects {
        object.enter(files, &mut report);
        hooks::warn_unused_annotations(object, &mut report);
    }
    hooks::repeat_in_later_phases(&mut objects, occasion);

    report_duplicates(files, &objects, tenant, &mut report);
    node_ports::check_node_ports(files, &objects, &mut report);
    if is_complete {
        dependencies::check_dependencies(files, &objects, &left_out, tenant, &mut report);
        needs::warn_unused_needs(files, &objects, &mut report);
        service_selectors::warn_misspelled_selectors(files, &objects, tenant, &mut report);
    }

    let rendered = (report.error_count() == 0).then(|| {
        let context = RenderContext {
            tenant,
            task,
            defaults,
        };
        Rendered {
            left_out,
            ..complete_objects(files, &objects, &context, occasion, &mut report)
        }
    });
    let rendered = if report.error_count() == 0 {
        rendered
    } else {
        None
    };

    Rendering {
        problems: report.finish(),
        rendered,
    }
}

/// Checks each object by itself.
fn check_objects(
    files: &[SourceFile],
    objects: &[Object],
    tenant: &Tenant,
    defaults: Defaults,
    report: &mut Report,
) {
    for object in objects {
        object.enter(files, report);
        match object.kind.schema() {
            Some(schema) => schema_check::check_schema(&object.root(), schema, report),
            None => schema_check::check_metadata(&object.root(), report),
        }
        rules::check(object, report);
        stand_in_check::check(object, report);
        warnings::check(object, report);
        policy::check(object, tenant, defaults, report);
    }
}

/// Returns the objects of a file without validating them. Leaves out documents that cannot be parsed.
pub fn parse_objects(file: &SourceFile) -> ParsedObjects {
    let mut report = Report::default();
    let documents = read_documents(std::slice::from_ref(file), &mut report);
    let nodes = documents
        .into_iter()
        .flat_map(|(_, d)| object::flatten_lists(d.root, &mut report))
        .collect::<Vec<_>>();
    let objects = nodes.iter().map(node::YamlNode::to_json).collect();
    ParsedObjects {
        objects,
        is_complete: report.error_count() == 0,
    }
}

fn read_documents(files: &[SourceFile], report: &mut Report) -> Vec<(usize, yaml::Document)> {
    let mut budget = yaml::ParseBudget::default();
    let mut documents = Vec::new();
    for (i, file) in files::check_files(files, report) {
        report.enter_file(&files::displayed_name(&file.name));
        documents.extend(
            yaml::parse_documents(file, &mut budget, report)
                .into_iter()
                .map(|d| (i, d)),
        );
        if budget.is_spent() {
            break;
        }
    }
    documents
}

/// Returns the objects of allowed kinds, and the hooks that no revision runs.
fn read_objects(
    files: &[SourceFile],
    tenant: &Tenant,
    report: &mut Report,
) -> (Vec<Object>, Vec<ObjectRef>) {
    let documents = read_documents(files, report);
    let has_documents = !documents.is_empty();
    let has_objects = documents
        .iter()
        .any(|(_, document)| object::contains_object(&document.root));
    let mut nodes = Vec::new();
    for (i, document) in documents {
        report.enter_file(&files::displayed_name(&files[i].name));
        let flattened = object::flatten_lists(document.root, report);
        nodes.extend(flattened.into_iter().map(|node| (i, document.index, node)));
    }

    let with_defined_kinds;
    let tenant = if tenant.cluster_wide {
        let defined = defined_kinds::list_defined_kinds(nodes.iter().map(|(_, _, node)| node));
        with_defined_kinds = Tenant {
            extra_kinds: [defined, tenant.extra_kinds.clone()].concat(),
            ..tenant.clone()
        };
        &with_defined_kinds
    } else {
        tenant
    };

    let mut found = Vec::new();
    let mut left_out = Vec::new();
    for (i, index, node) in nodes {
        report.enter_file(&files::displayed_name(&files[i].name));
        match hooks::find_unused_hook(&node, tenant, report) {
            Some(hook) => left_out.push(hook),
            None => found.extend(object::read_object(node, i, index, tenant, report)),
        }
        report.leave_object();
    }

    hooks::name_generated_hooks(&mut found);
    report.enter_file("");
    let count = found.len() + left_out.len();
    if count > limits::MAX_OBJECTS {
        let message = format!(
            "the task has {count} objects, the limit is {}; split the task",
            limits::MAX_OBJECTS
        );
        report.push(
            Position::default(),
            Problem::error("too_many_objects", message),
        );
        found.clear();
    } else if found.is_empty() && report.error_count() == 0 {
        let contents = match (has_documents, has_objects) {
            _ if !left_out.is_empty() => {
                "nothing to apply: its hooks are left out; send at least one other object"
            }
            (_, true) => {
                "nothing to apply: the tenant already has this Namespace; send at least one other object"
            }
            (true, false) => "no objects: the list is empty; send at least one object",
            (false, false) => "no objects; send at least one manifest",
        };
        report_empty(files, contents, report);
    }
    (found, left_out)
}

/// Reports that there is nothing to apply. `contents` follows the words "the task contains".
fn report_empty(files: &[SourceFile], contents: &str, report: &mut Report) {
    let first = files
        .first()
        .map(|f| files::displayed_name(&f.name))
        .unwrap_or_default();
    report.enter_file(&first);
    report.push(
        Position { line: 1, column: 1 },
        Problem::error("empty", format!("the task contains {contents}")),
    );
}

/// Reports objects that occur more than once.
fn report_duplicates(
    files: &[SourceFile],
    objects: &[Object],
    tenant: &Tenant,
    report: &mut Report,
) {
    let mut seen = std::collections::HashMap::new();
    for object in objects.iter().filter(|o| !o.name().is_empty()) {
        // Without the group, because dependencies and messages name an object by its kind.
        let key = (object.kind.kind, object.namespace(tenant), object.name());
        if let Some(first) = seen.insert(key, object) {
            object.enter(files, report);
            let place = format!(
                "{}:{}",
                files::displayed_name(&files[first.file].name),
                first.node.at.line
            );
            let message = format!("duplicate of the object at {place}; keep one");
            report.push(
                object.node.at,
                Problem::error(DUPLICATE_OBJECT, message).at("metadata.name"),
            );
        }
    }
}

fn complete_objects(
    files: &[SourceFile],
    objects: &[Object],
    context: &RenderContext<'_>,
    occasion: Occasion,
    report: &mut Report,
) -> Rendered {
    let mut added = Additions::default();
    let mut values = Vec::with_capacity(objects.len());
    for object in objects {
        object.enter(files, report);
        values.push(context.complete(object, &mut added, report));
    }

    // Searched in any case, because the search reports rules that cannot be read.
    let scaled = scaling_rules::find_scaled_workloads(files, objects, context.tenant, report);
    let hpas = if context.defaults == Defaults::Add {
        hooks::add_annotations(
            files,
            objects,
            &mut values,
            occasion,
            context.tenant,
            &mut added,
            report,
        );
        autoscale::create_autoscalers(
            files, objects, &values, &scaled, context, &mut added, report,
        )
    } else {
        vec![]
    };
    rollout_rules::check_rollouts(files, objects, &values, report);

    let own = objects
        .iter()
        .zip(values)
        .map(|(object, manifest)| RenderedObject {
            manifest,
            file: files[object.file].name.clone(),
            document: object.document,
            line: object.node.at.line,
        });
    let hpas = hpas.into_iter().map(|manifest| RenderedObject {
        manifest,
        file: String::new(),
        document: 0,
        line: 0,
    });

    let tenant = context.tenant;
    let extra_kinds = list_extra_kinds(objects);
    Rendered {
        objects: own.chain(hpas).collect(),
        added: added.finish(),
        run_as: impersonated_user(tenant),
        make_namespaces: tenant.every_namespace || tenant.cluster_wide,
        cluster_wide: tenant.cluster_wide,
        needs: objects.iter().flat_map(needs::find_needs).collect(),
        pod_security: (!extra_kinds.is_empty() && !tenant.cluster_wide).then_some(tenant.policy),
        extra_kinds,
        left_out: vec![],
        namespace: None,
    }
}

/// Returns the definitions of the objects' extra kinds.
fn list_extra_kinds(objects: &[Object]) -> Vec<ExtraKind> {
    let kinds: BTreeSet<_> = objects
        .iter()
        .map(|object| object.kind)
        .filter(|kind| kind.is_extra)
        .collect();

    kinds
        .into_iter()
        .filter_map(|kind| {
            Some(ExtraKind {
                name: schema::other_kinds::name_definition(kind)
                    .trim_end_matches('.')
                    .parse()
                    .ok()?,
                kind: kind.kind.to_owned(),
                api_versions: vec![kind.api_version()],
                cluster_scoped: !kind.is_namespaced,
            })
        })
        .collect()
}

/// Returns the user as which cluster-applier acts for the tenant. `marea up` acts as its own user.
pub fn impersonated_user(tenant: &Tenant) -> Option<String> {
    if tenant.cluster_wide && !tenant.every_namespace {
        return Some(task_model::access::CLUSTER_WIDE_USER.to_owned());
    }
    let account = tenant.service_account.as_ref()?;
    Some(format!(
        "system:serviceaccount:{}:{account}",
        tenant.default_namespace()
    ))
}
