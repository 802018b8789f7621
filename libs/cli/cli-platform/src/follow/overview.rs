//! Tells the server what has become of each Application, also of those that have no task.

use std::{collections::BTreeMap, time::Duration};

use cli_base::{CommandResult, failure::Failure};
use client::Client;
use task_model::{
    TaskName,
    api::{
        ApplicationReport, ApplicationState, ApplicationsReport, FollowReport,
        MAX_REPORTED_APPLICATIONS,
    },
    limits::MAX_BODY_BYTES,
    provenance::shorten_text,
};
use tokio::time::Instant;

use super::{
    applications::Applications,
    check::{HeadCheck, HeadState},
    subject::Subject,
};
use crate::argo::Skip;

/// Time after which an unchanged report is sent again, so that the server does not forget it.
const REFRESH_TIME: Duration = Duration::from_hours(1);

/// Results of the last checks.
#[derive(Default)]
pub(super) struct Overview {
    checked: BTreeMap<TaskName, ApplicationReport>,
    sent: Option<(ApplicationsReport, Instant)>,
}

impl Overview {
    pub(super) fn add_check(&mut self, subject: &Subject, result: &Result<HeadCheck, Failure>) {
        let report = match result {
            Ok(check) => describe_check(subject, check),
            Err(failure) => describe_subject(subject, ApplicationState::Refused, failure.summary()),
        };
        self.checked.insert(subject.name.clone(), report);
    }

    /// Sends the report if it has changed.
    pub(super) async fn send(
        &mut self,
        client: &Client,
        source: &FollowReport,
        applications: &Applications,
    ) -> CommandResult {
        self.checked
            .retain(|name, _| applications.subjects.contains_key(name));
        let mut rows = list_without_tasks(applications);
        rows.extend(self.checked.values().cloned());
        rows.truncate(MAX_REPORTED_APPLICATIONS);

        let mut room = MAX_BODY_BYTES / 2;
        for row in &mut rows {
            match room.checked_sub(serde_json::json!(row.changes).to_string().len()) {
                Some(left) => room = left,
                None => row.changes.clear(),
            }
        }

        let report = ApplicationsReport {
            repository: source.repository.clone(),
            apps: source.apps.clone(),
            applications: rows,
        };
        if !self
            .sent
            .as_ref()
            .is_some_and(|(sent, time)| *sent == report && time.elapsed() < REFRESH_TIME)
        {
            client.report_applications(&report).await?;
            self.sent = Some((report, Instant::now()));
        }
        Ok(())
    }
}

/// Returns the rows of what is skipped, and of the Applications that only lead to others.
pub(super) fn list_without_tasks(applications: &Applications) -> Vec<ApplicationReport> {
    let mut rows = vec![];

    for (name, skip) in &applications.skipped {
        let (state, reason) = match skip {
            // Projects and settings.
            Skip::Idle(_) if name.contains('/') => continue,
            Skip::Idle(reason) => (ApplicationState::Skipped, reason),
            Skip::Unsupported(reason) => (ApplicationState::Refused, reason),
        };
        rows.push(ApplicationReport {
            name: shorten_text(name),
            state,
            reason: shorten_text(reason),
            ..ApplicationReport::default()
        });
    }

    for (subject, count) in applications.parents.values() {
        let reason = format!(
            "leads to {}",
            document::amounts::format_phrase(*count, "Application or set", "Applications and sets")
        );
        rows.push(ApplicationReport {
            is_manual: false,
            ..describe_subject(subject, ApplicationState::Carried, &reason)
        });
    }

    rows
}

pub(super) fn describe_subject(
    subject: &Subject,
    state: ApplicationState,
    reason: &str,
) -> ApplicationReport {
    let name = subject.name.to_string();
    ApplicationReport {
        application: subject
            .application
            .clone()
            .filter(|application| *application != name)
            .unwrap_or_default(),
        name,
        state,
        reason: shorten_text(&task_model::text::join_lines(reason)),
        is_manual: subject.is_manual,
        has_moving_source: subject.has_moving_source(),
        ..ApplicationReport::default()
    }
}

fn describe_check(subject: &Subject, check: &HeadCheck) -> ApplicationReport {
    let (state, changes) = match &check.state {
        HeadState::Current(_) => (ApplicationState::Carried, vec![]),
        HeadState::Behind { changes, .. } => (ApplicationState::Behind, changes.clone()),
        HeadState::Blocked(_) | HeadState::AwaitsWave(_) | HeadState::Contended => {
            (ApplicationState::Waiting, vec![])
        }
        HeadState::Held(_) | HeadState::Refused | HeadState::Unreadable => {
            (ApplicationState::Refused, vec![])
        }
    };

    ApplicationReport {
        commit: check.head.clone(),
        changed_by: check.change.commit.clone(),
        definition: check.definition.clone(),
        changes,
        ..describe_subject(subject, state, &check.summary)
    }
}
