//! Scales workloads while this process leads: reads the rules, and runs the rounds of each one.

mod claims;
mod conflicts;
mod erasure;
mod patterns;
mod round;
mod rule_state;
mod rule_task;
mod step;

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use bootstrap::RecordsContext;
use jiff::Timestamp;
use metric_sources::{Connections, Sources};
use parking_lot::Mutex;
use scaling::{Pause, WorkloadRef};
use tokio::{sync::RwLock, task::JoinSet};
use tokio_util::sync::CancellationToken;

use crate::{
    leader::Leadership,
    recorder::Recorder,
    rule_memories::RuleMemories,
    rules::{NamedRule, RuleReader, RuleSet},
    workloads::{ClusterError, Workloads},
};
use conflicts::FoundAutoscalers;
use patterns::LearnedPatterns;
pub use rule_state::{LatestRound, RuleState};

/// Time between two reads of the rule file and the ConfigMaps.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
/// Time between two searches for other autoscalers.
const SEARCH_INTERVAL: Duration = Duration::from_secs(15);
/// Longest time for which a request to pause a rule waits until the pause is stored.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections and settings of a [`Controller`]. They outlive it, because each leadership has its own controller.
#[derive(Clone)]
pub struct Dependencies {
    /// Context of the service.
    pub context: RecordsContext,
    /// Client for workloads.
    pub workloads: Workloads,
    /// Connections of the data sources.
    pub connections: Arc<Connections>,
    /// Recorder of measurements and decisions.
    pub recorder: Arc<Recorder>,
    /// The administrator's rule file.
    pub rule_file: Option<PathBuf>,
    /// Rules of the program that runs this service; may be empty.
    pub built_in_rules: Arc<str>,
}

/// Rules that were read last, whatever their mode, with their sources.
pub struct LoadedRules {
    /// Rules and problems.
    pub set: RuleSet,
    sources: Sources,
}

/// Scales workloads during one leadership.
pub struct Controller {
    dependencies: Dependencies,
    leadership: Leadership,
    memories: RuleMemories,
    rules: ArcSwap<LoadedRules>,
    states: Mutex<HashMap<String, Arc<RuleState>>>,
    /// Other autoscalers by namespace. Namespaces that were not searched yet are absent.
    other_autoscalers: ArcSwap<HashMap<String, FoundAutoscalers>>,
    /// Every write of a claim holds the shared lock. The removal of claims first takes the exclusive lock, to wait for
    /// these writes.
    claim_lock: RwLock<()>,
    patterns: LearnedPatterns,
}

impl Controller {
    /// Takes over the memories of all rules from the previous leader.
    pub async fn take_over(dependencies: &Dependencies, leadership: Leadership) -> Arc<Self> {
        let memories = RuleMemories::take_over(&dependencies.context.records, &leadership.id).await;
        let sources = Sources::new(metric_sources::BUILT_IN, [], &dependencies.connections);
        Arc::new(Self {
            dependencies: dependencies.clone(),
            leadership,
            memories,
            rules: ArcSwap::from_pointee(LoadedRules {
                set: RuleSet::default(),
                sources,
            }),
            states: Mutex::default(),
            other_autoscalers: ArcSwap::default(),
            claim_lock: RwLock::default(),
            patterns: LearnedPatterns::default(),
        })
    }

    /// Runs all rules until `stop`, then finishes their rounds. Also returns if another leader has stored its state.
    pub async fn run(self: &Arc<Self>, stop: &CancellationToken) {
        tokio::select! {
            () = self.follow_rules(stop) => {}
            () = self.erase_regularly() => {}
            () = self.memories.keep_storing() => {
                tracing::warn!("another leader has stored its state; this one stops");
                return;
            }
        }
        if let Err(error) = self.memories.store().await {
            tracing::warn!(%error, "could not store the last state of the rules");
        }
    }

    async fn follow_rules(self: &Arc<Self>, stop: &CancellationToken) {
        let Dependencies {
            context,
            workloads,
            rule_file,
            built_in_rules,
            ..
        } = &self.dependencies;
        let file = rule_file.clone();
        let built_in = built_in_rules.clone();
        let mut reader = RuleReader::open(
            context,
            workloads,
            metric_sources::catalog(),
            file,
            built_in,
        )
        .await;

        // Dropped, and thereby aborted, if the leadership is lost.
        let mut tasks = JoinSet::new();
        let mut stop_rules = stop.child_token();
        let mut searched = None::<Instant>;
        loop {
            let changed = reader.read_changes().await;
            if changed.is_some() || searched.is_none_or(|at| at.elapsed() >= SEARCH_INTERVAL) {
                let rules = self.rules();
                let is_complete = self
                    .search_other_autoscalers(changed.as_ref().unwrap_or(&rules.set))
                    .await;
                searched = is_complete.then(Instant::now);
            }

            if let Some(set) = changed {
                // A running round ends normally. The first round under the new rules waits for it.
                stop_rules.cancel();
                stop_rules = stop.child_token();
                self.start_rules(set, &reader, &mut tasks, &stop_rules);
            }

            self.remove_outdated_claims(&reader).await;
            while tasks.try_join_next().is_some() {}
            if stop
                .run_until_cancelled(tokio::time::sleep(RELOAD_INTERVAL))
                .await
                .is_none()
            {
                break;
            }
        }

        while tasks.join_next().await.is_some() {}
    }

    /// Starts a task for each rule, until `stop`.
    fn start_rules(
        self: &Arc<Self>,
        set: RuleSet,
        reader: &RuleReader,
        tasks: &mut JoinSet<()>,
        stop: &CancellationToken,
    ) {
        let errors = set
            .problems
            .iter()
            .filter(|problem| problem.is_error())
            .count();
        #[expect(
            clippy::cast_precision_loss,
            reason = "there are fewer than 2^52 problems"
        )]
        metrics::gauge!("autoscaler_rule_file_problems").set(errors as f64);
        tracing::info!(
            rules = set.rules.len(),
            problems = set.problems.len(),
            "read the scaling rules"
        );

        let sources = Sources::new(
            metric_sources::BUILT_IN,
            set.sources.values().cloned(),
            &self.dependencies.connections,
        );
        let rules = Arc::new(LoadedRules { set, sources });
        self.memories.add_claims(rules.set.claimed.keys());
        self.rules.store(rules.clone());

        self.memories.mark_removed(
            |name| rules.set.rules.contains_key(name) || reader.may_have_unread_rule(name),
            Timestamp::now(),
        );
        self.states
            .lock()
            .retain(|name, _| rules.set.rules.contains_key(name));

        tasks.spawn(self.clone().learn_patterns(rules.clone(), stop.clone()));
        // Rules that start together share their first measurements.
        let first = Timestamp::now();
        for name in rules.set.rules.keys() {
            tasks.spawn(
                self.clone()
                    .run_rule(rules.clone(), name.clone(), first, stop.clone()),
            );
        }
    }

    /// Returns the rules in force.
    pub fn rules(&self) -> Arc<LoadedRules> {
        self.rules.load_full()
    }

    /// Returns the state of a rule, and creates it for a new one.
    pub fn state_of(&self, rule: &str) -> Arc<RuleState> {
        let mut states = self.states.lock();
        if let Some(state) = states.get(rule) {
            return state.clone();
        }
        let state = Arc::new(RuleState::new(rule));
        states.insert(rule.to_owned(), state.clone());
        state
    }

    /// Returns the memories of all rules.
    pub fn memories(&self) -> &RuleMemories {
        &self.memories
    }

    /// Pauses a rule, or resumes it if `pause` is `None`. Waits for a running step, so that no earlier decision is
    /// written afterwards. Returns `false` if the change is in force but could not be stored.
    ///
    /// # Errors
    /// If the workload of a rule to resume cannot be read. The rule then stays as it is.
    pub async fn set_pause(
        &self,
        rule: &NamedRule,
        pause: Option<Pause>,
    ) -> Result<bool, ClusterError> {
        let state = self.state_of(&rule.name);
        {
            let _lock = state.decision_lock.lock().await;
            let mut memory = self.memories.get(&rule.name);
            match pause {
                Some(pause) => memory.pause = Some(pause),
                // A person may have changed the replicas since the last round.
                None => memory.resume(self.read_replicas(&rule.definition.workload).await?),
            }
            self.memories.set(&rule.name, memory);
        }
        Ok(self.memories.store_now(STORE_TIMEOUT).await)
    }

    /// Returns the current replicas of a workload; `None` if it does not exist or this service may not read it.
    async fn read_replicas(&self, workload: &WorkloadRef) -> Result<Option<u32>, ClusterError> {
        match self.dependencies.workloads.read(workload).await {
            Ok(found) => Ok(Some(found.state.replicas)),
            Err(error) if error.is_not_found() || error.is_forbidden() => Ok(None),
            Err(error) => Err(error),
        }
    }
}
