//! Lists the objects of a task, and decides which of them its deletion removes.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    ObjectRef, Options, Problem, Rendered,
    annotations::{COMPUTATION, KEEP_WHEN_DELETED},
};

use crate::{
    StepError,
    api::Accept,
    claims::{TemplateClaim, list_template_claims},
    data_objects::{find_keep_mark, has_claim_templates, is_claim, is_generated_secret},
    desired::{KindsByNamespace, desired_objects, kinds_by_namespace},
    ownership::is_taken,
    parent,
    references::find_outside_users,
    task_api::TaskApi,
    view,
};
use crate::{containers::find_reason_to_keep, desired::DesiredObject};

/// The existing objects of a task, by what its deletion does with them.
#[derive(Debug, Default)]
pub(super) struct Selection {
    pub kinds: KindsByNamespace,
    /// Objects to delete.
    pub remaining: Vec<Value>,
    /// Claims that Kubernetes deletes with their StatefulSet.
    pub dependent: Vec<Value>,
    pub kept: Vec<Value>,
    pub parents: Vec<Value>,
    /// Names the objects for which others are kept.
    pub warnings: Vec<Problem>,
}

impl Selection {
    /// `inventory` contains every revision of the task that may have been applied.
    pub(super) async fn read(
        cluster: &TaskApi,
        inventory: &[Rendered],
        options: &Options,
    ) -> Result<Self, StepError> {
        let all: Vec<_> = inventory.iter().flat_map(desired_objects).collect();
        let mut selection = Self {
            kinds: kinds_by_namespace(&all),
            ..Self::default()
        };
        for (namespace, kinds) in &mut selection.kinds {
            if !namespace.is_empty() {
                kinds.insert(parent::kind());
            }
        }

        let mut lists = vec![];
        for (namespace, kinds) in &selection.kinds {
            lists.extend(
                kinds
                    .iter()
                    .map(|kind| cluster.list(kind, namespace.clone(), Accept::MetadataList)),
            );
        }
        let labeled: Vec<_> = try_join_all(lists)
            .await?
            .into_iter()
            .flat_map(|list| list.items)
            .collect();

        let mut seen: BTreeSet<_> = labeled.iter().map(view::object_ref).collect();
        let rules = Rules::new(cluster, inventory, options);
        for object in labeled {
            selection.add_object(object, &rules);
        }
        for claim in list_template_claims(cluster, &all).await? {
            if seen.insert(view::object_ref(&claim.claim)) {
                selection.add_template_claim(claim, &rules);
            }
        }
        for set in all
            .iter()
            .filter(|desired| has_claim_templates(&desired.manifest))
        {
            let kinds = selection
                .kinds
                .entry(set.object.namespace.clone())
                .or_default();
            kinds.insert(Kind::PersistentVolumeClaim.definition());
        }

        selection.keep_generated_secrets(inventory, options);
        selection.keep_needed_objects(cluster).await?;
        selection.keep_containers(cluster, options).await?;
        Ok(selection)
    }

    /// Skips objects with a controller, which deletes them itself. Some controllers copy the task label, for example to
    /// EndpointSlices.
    fn add_object(&mut self, object: Value, rules: &Rules) {
        let is_volume =
            super::find_listed_kind(&self.kinds, &object).is_some_and(|kind| kind.is_volume());
        let is_data =
            is_volume && !view::is_terminating(&object) && !rules.deletes_own_claim(&object);

        if view::kind(&object) == Kind::ConfigMap && parent::is_parent(&object, &rules.manager) {
            self.parents.push(object);
        } else if is_kept(&object) {
            self.kept.push(object);
        } else if view::controller(&object).is_some() {
            // Neither deleted nor reported.
        } else if rules.keeps_all || is_data {
            self.kept.push(object);
        } else {
            self.remaining.push(object);
        }
    }

    fn add_template_claim(&mut self, found: TemplateClaim, rules: &Rules) {
        let is_set_kept = rules.keeps_all || found.set.as_ref().is_some_and(is_kept);
        let list = if is_set_kept {
            &mut self.kept
        } else if found.goes_with_set() {
            &mut self.dependent
        } else if rules.deletes_template_claim(&found.claim) {
            &mut self.remaining
        } else if view::is_terminating(&found.claim) {
            &mut self.dependent
        } else {
            &mut self.kept
        };
        list.push(found.claim);
    }

    /// The data in a kept claim may be locked with a generated password. So may that of an earlier task, from which this
    /// one has only taken the Secret. Stored revisions may have the only mark.
    fn keep_generated_secrets(&mut self, inventory: &[Rendered], options: &Options) {
        let keeps_claim = self.kept.iter().any(is_claim);
        let manifests = inventory
            .iter()
            .flat_map(|revision| &revision.objects)
            .map(|object| &object.manifest);
        let marked: BTreeSet<_> = manifests
            .filter(|manifest| is_generated_secret(manifest))
            .map(view::object_ref)
            .collect();

        let generated = self.remaining.extract_if(.., |object| {
            !view::is_terminating(object)
                && (keeps_claim || (is_taken(object) && !options.prune_volumes))
                && (is_generated_secret(object) || marked.contains(&view::object_ref(object)))
        });
        self.kept.extend(generated);
    }

    /// Keeps the Services and settings without which a workload that stays could not work.
    async fn keep_needed_objects(&mut self, cluster: &TaskApi) -> Result<(), StepError> {
        let deleted: Vec<_> = self.remaining.iter().map(view::object_ref).collect();
        let needed = find_outside_users(cluster, &deleted).await?;

        let staying = self.remaining.extract_if(.., |object| {
            !view::is_terminating(object) && needed.contains_key(&view::object_ref(object))
        });
        self.kept.extend(staying);
        self.warnings = needed.into_values().collect();
        Ok(())
    }

    /// Keeps the Namespaces and definitions that may not be deleted.
    async fn keep_containers(
        &mut self,
        cluster: &TaskApi,
        options: &Options,
    ) -> Result<(), StepError> {
        let staying = self.list_kept();

        for object in std::mem::take(&mut self.remaining) {
            let kind = super::find_listed_kind(&self.kinds, &object);
            if let Some(kind) =
                kind.filter(|kind| kind.contains_objects() && !view::is_terminating(&object))
                && let container = DesiredObject::from_live(kind, &object)
                && let Some(reason) =
                    find_reason_to_keep(cluster, &container, &staying, options).await?
            {
                self.warnings
                    .push(Problem::warning("not_pruned", reason).on(&container.object));
                self.kept.push(object);
            } else {
                self.remaining.push(object);
            }
        }

        Ok(())
    }

    /// Returns the names of the objects that stay, in order.
    pub(super) fn list_kept(&self) -> Vec<ObjectRef> {
        let kept: BTreeSet<_> = self.kept.iter().map(view::object_ref).collect();
        kept.into_iter().collect()
    }
}

fn is_kept(object: &Value) -> bool {
    find_keep_mark(object, KEEP_WHEN_DELETED).is_some()
}

/// What a deletion has been asked to do with data.
struct Rules {
    manager: String,
    keeps_all: bool,
    prune_volumes: bool,
    /// For a computation or a task with a lifetime, the second in which it was created. Its data is temporary, too.
    temporary_since: Option<i64>,
}

impl Rules {
    fn new(cluster: &TaskApi, inventory: &[Rendered], options: &Options) -> Self {
        let mut objects = inventory.iter().flat_map(|revision| &revision.objects);
        let is_temporary = options.delete_at.is_some()
            || objects.any(|object| !view::annotation(&object.manifest, COMPUTATION).is_empty());
        let created = cluster
            .task
            .key
            .id
            .find_time()
            .map_or(i64::MAX, |time| time.as_second());

        Self {
            manager: cluster.task.manager(),
            keeps_all: options.keep_objects,
            prune_volumes: options.prune_volumes,
            temporary_since: is_temporary.then_some(created),
        }
    }

    fn deletes_own_claim(&self, claim: &Value) -> bool {
        self.prune_volumes
            || (self.temporary_since.is_some() && is_claim(claim) && !is_taken(claim))
    }

    /// A StatefulSet uses any claim with the right name, so a temporary task may have found somebody else's.
    fn deletes_template_claim(&self, claim: &Value) -> bool {
        let created = view::time(claim, "/metadata/creationTimestamp").unwrap_or_default();
        let is_temporary = self
            .temporary_since
            .is_some_and(|since| created.as_second() >= since);
        !is_kept(claim) && (self.prune_volumes || is_temporary)
    }
}
