//! Names the situations that a history reaches, and chooses few seeds that reach all of them.

use std::collections::{BTreeMap, BTreeSet};

use task_model::{Outcome, trial::TrialStep};

use super::{
    application::{Change, Rollout},
    script::Act,
};

pub type Situations = BTreeSet<String>;

/// Collects the situations of one history.
#[derive(Default)]
pub struct Reach {
    pub situations: Situations,
    /// Kind of the latest command.
    command: String,
    /// How that command has ended, or where it waits.
    state: String,
    /// Applications whose pods have started since that command, in order.
    starts: Vec<String>,
}

impl Reach {
    pub fn see_command(&mut self, act: Act) {
        self.command = match act {
            Act::Apply {
                change: Change::Password | Change::MailKey,
                ..
            } => "new secret".to_owned(),
            Act::Apply {
                change: Change::Mode,
                ..
            } => "new setting".to_owned(),
            Act::Apply { .. } => "Apply".to_owned(),
            other => format!("{other:?}"),
        };
        self.situations
            .insert(format!("{} after {}", self.command, self.state));
        self.starts.clear();
    }

    /// Takes a request that changes the cluster.
    pub fn see_write<B>(&mut self, request: &http::Request<B>) {
        let path = request.uri().path();
        // Pods have generated names.
        let path = if path.contains("/pods/") {
            "a pod"
        } else {
            path
        };
        // They tell the kinds of patches apart.
        let headers = ["content-type", "accept"].map(|name| request.headers().get(name));
        self.situations
            .insert(format!("{} {path} {headers:?}", request.method()));
    }

    pub fn see_start(&mut self, application: &str) {
        // These two start together with `web`, and would only multiply the orders.
        if !["db", "worker"].contains(&application)
            && !self.starts.iter().any(|known| known == application)
        {
            self.starts.push(application.to_owned());
        }
    }

    pub fn see_crash(&mut self, rollout: Rollout) {
        self.situations
            .insert(format!("crash in {} with {rollout:?}", self.command));
    }

    pub fn see_interruption(&mut self, rollout: Rollout, step: Option<TrialStep>) {
        self.state = step.map_or("an unfinished command".to_owned(), |step| {
            format!("{rollout:?} at {step:?}")
        });
    }

    pub fn see_outcome(&mut self, outcome: &Outcome) {
        self.state = format!("{:?}", outcome.ending);
        self.situations.insert(format!(
            "{} starts {:?} and ends as {}",
            self.command, self.starts, self.state
        ));
        for problem in &outcome.problems {
            self.situations
                .insert(format!("{} for {}", problem.code, problem.object));
        }
    }
}

pub fn count_situations(reached: &BTreeMap<u64, Situations>) -> usize {
    reached.values().flatten().collect::<BTreeSet<_>>().len()
}

/// Repeatedly takes the seed that adds most situations, until none adds any. Fills up with the lowest other seeds.
pub fn choose_seeds(reached: &BTreeMap<u64, Situations>, min_count: usize) -> BTreeSet<u64> {
    let mut missing: Situations = reached.values().flatten().cloned().collect();
    let mut chosen = BTreeSet::new();
    while !missing.is_empty() {
        let (seed, added) = reached
            .iter()
            .max_by_key(|(_, own)| own.intersection(&missing).count())
            .unwrap();
        missing.retain(|situation| !added.contains(situation));
        chosen.insert(*seed);
    }

    for seed in reached.keys() {
        if chosen.len() < min_count {
            chosen.insert(*seed);
        }
    }
    chosen
}
