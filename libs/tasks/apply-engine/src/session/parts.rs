//! Assembles the parts of the engine from the settings of a session.

use super::Session;
use crate::{
    apply::{Applier, ExtraObjectCheck, ObjectWriter, TierWriter},
    check::Checker,
    credential_secrets::CredentialSecrets,
    explanation::Explainer,
    foreign_objects::OwnerCheck,
    job_ttl::{JobEndFinder, JobIntents},
    logs::LogReader,
    parent::Parents,
    plan::Planner,
    pod_reader::PodReader,
};

impl Session {
    fn parents(&self) -> Parents {
        Parents {
            cluster: self.cluster.clone(),
            is_first_revision: self.is_first_revision,
        }
    }

    pub(super) fn credential_secrets(&self) -> CredentialSecrets {
        CredentialSecrets {
            cluster: self.cluster.clone(),
            credentials: self.credentials.clone(),
        }
    }

    fn pod_reader(&self) -> PodReader {
        PodReader {
            cluster: self.cluster.clone(),
            stable_time: self.stable_time,
            crashes: self.crashes.clone(),
        }
    }

    fn job_end_finder(&self) -> JobEndFinder {
        JobEndFinder {
            cluster: self.cluster.clone(),
            parents: self.parents(),
            finished_jobs: self.finished_jobs.clone(),
            jobs_version: self.jobs_version,
        }
    }

    fn job_intents(&self) -> JobIntents {
        JobIntents {
            cluster: self.cluster.clone(),
            job_ends: self.job_end_finder(),
            is_first_revision: self.is_first_revision,
        }
    }

    fn object_writer(&self) -> ObjectWriter {
        ObjectWriter {
            cluster: self.cluster.clone(),
            secrets: self.credential_secrets(),
            queue: self.queue.clone(),
            rules: self.rules.clone(),
        }
    }

    fn tier_writer(&self) -> TierWriter {
        TierWriter {
            writer: self.object_writer(),
            secrets: self.credential_secrets(),
            pods: self.pod_reader(),
        }
    }

    fn extra_object_check(&self) -> ExtraObjectCheck {
        ExtraObjectCheck {
            cluster: self.cluster.clone(),
            writer: self.object_writer(),
        }
    }

    pub(super) fn owner_check(&self) -> OwnerCheck {
        OwnerCheck {
            cluster: self.cluster.clone(),
            lookup: self.owner_lookup.clone(),
            take_over: self.rules.take_over,
            is_followed: !self.options.provenance.followed_path.is_empty(),
        }
    }

    pub(super) fn applier(&self) -> Applier {
        Applier {
            cluster: self.cluster.clone(),
            parents: self.parents(),
            intents: self.job_intents(),
            job_ends: self.job_end_finder(),
            pods: self.pod_reader(),
            extra_objects: self.extra_object_check(),
            tiers: self.tier_writer(),
            applied_kinds: self.applied_kinds.clone(),
            owners: self.owner_check(),
            succession: self.succession.clone(),
            rules: self.rules.clone(),
            makes_namespaces: self.makes_namespaces,
            queue: self.queue.clone(),
        }
    }

    pub(super) fn checker(&self) -> Checker {
        Checker {
            cluster: self.cluster.clone(),
            pods: self.pod_reader(),
            job_end_finder: self.job_end_finder(),
            succession: self.succession.clone(),
            rules: self.rules.clone(),
            finds_edits: self.finds_edits,
        }
    }

    pub(super) fn planner(&self) -> Planner {
        Planner {
            cluster: self.cluster.clone(),
            parents: self.parents(),
            writer: self.object_writer(),
            owners: self.owner_check(),
            extra_objects: self.extra_object_check(),
            live: self.live.clone(),
            makes_namespaces: self.makes_namespaces,
            queue: self.queue.clone(),
        }
    }

    pub(super) fn explainer(&self) -> Explainer {
        Explainer {
            cluster: self.cluster.clone(),
            checker: self.checker(),
        }
    }

    pub(super) fn log_reader(&self) -> LogReader {
        LogReader {
            cluster: self.cluster.clone(),
            checker: self.checker(),
        }
    }
}
