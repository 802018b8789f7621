//! Checks services that run behind a gateway.
//!
//! `/readyz` describes a single process, and gateways send it to any service or to none. So each check reads from a
//! public route, which every gateway sends to the right service.

use cli_base::{failure::describe_error, ui::escape_controls};
use client::{BoardSelection, Client, Contest, Error};
use serde_json::Value;

use super::{Finding, Outcome, SEE_LOGS, describe_outages, is_refusal};
use crate::time_limit::limit_time;

/// Parts that are always skipped.
const HIDDEN_PARTS: [&str; 5] = [
    "message broker",
    "yaml-manager",
    "cluster-applier",
    "web page",
    "contest files",
];

/// Checks the services that the version, the tasks and the contests do not show, and lists what could not be checked.
/// `report` is the response to `/readyz`, which may come from any service.
pub(super) async fn check_services(
    client: &Client,
    report: &Value,
    contests: &Result<Vec<Contest>, Error>,
) -> Vec<Finding> {
    let contest = contests.as_ref().ok().and_then(|all| all.first());
    let selection = BoardSelection::default();
    let log = async {
        // Without an id, a secret vote would send its whole log.
        let ballots = client.ballots(&contest?.name, &[("id", "doctor")]);
        Some(limit_time(client, ballots).await.map(drop))
    };

    let (log, votes, rules, board) = tokio::join!(
        log,
        limit_time(client, client.check_ingest()),
        limit_time(client, client.scaling_rules()),
        limit_time(client, client.versions(&selection)),
    );

    let checks = [
        ("log", "ballot log", "the ballot log can be read", log),
        (
            "votes",
            "ingest",
            "the service that takes votes answers",
            Some(votes),
        ),
        (
            "scaling",
            "scaling rules",
            "scaling rules can be read",
            Some(rules.map(drop)),
        ),
        (
            "board",
            "version board",
            "the version board can be read",
            Some(board.map(drop)),
        ),
    ];

    let mut findings = Vec::from_iter(describe_report(report));
    let mut skipped = Vec::from_iter(
        contests
            .as_ref()
            .is_err_and(is_refusal)
            .then_some("contests"),
    );

    for (what, part, success, response) in checks {
        match response {
            Some(Ok(())) => findings.push(Finding::passed(what, success)),
            Some(Err(error)) if !is_refusal(&error) => {
                findings.push(Finding::failed(what, describe_outage(&error), SEE_LOGS));
            }
            // The token lacks a scope, there is no contest, or the gateway has no route to the service.
            _ => skipped.push(part),
        }
    }

    skipped.extend(HIDDEN_PARTS);
    let advice = "these cannot be checked from here; if something does not work, see `kubectl -n marea get pods` or \
                  `docker compose -f docker/compose.yaml ps`, and the log of ingest";
    findings.push(Finding {
        outcome: Outcome::Skipped,
        what: "skipped",
        text: skipped.join(", "),
        advice,
    });
    findings
}

/// Returns the outages that a service reports, if any.
fn describe_report(report: &Value) -> Option<Finding> {
    let service = report["service"].as_str()?;
    let outages = describe_outages(report);
    let text = escape_controls(&format!("{service}: {outages}"));
    (!outages.is_empty()).then(|| Finding::failed("parts", text, SEE_LOGS))
}

/// Returns the error. If it is a response, leaves out its advice, which is for searches and for programs that retry.
fn describe_outage(error: &Error) -> String {
    let text = describe_error(error);
    match (error.status(), text.split_once("; ")) {
        (Some(_), Some((reason, _))) => reason.to_owned(),
        _ => text,
    }
}
