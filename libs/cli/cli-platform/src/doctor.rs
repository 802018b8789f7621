//! `doctor`: checks the connection and the server, and suggests fixes.

mod services;

use cli_base::{
    CommandResult,
    failure::{Exit, Failure, describe_error, suggest_token},
    options::OutputFormat,
    ui::{Tone, Ui, escape_controls, insert_program},
};
use client::{Client, Contest, Error, TaskFilter, TaskPage};
use serde_json::{Value, json};
use system_report::parts::{BALLOTS, STORES, Store};

use crate::time_limit::limit_time;

/// Advice for errors whose cause is not in the response.
const SEE_LOGS: &str = "see the server's logs";
/// Advice for a store that refuses writes.
const MAKE_ROOM: &str =
    "make room in it, or raise its limit; see docs/runbooks/store-refuses-writes.md";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    Skipped,
}

/// Result of one check.
struct Finding {
    outcome: Outcome,
    what: &'static str,
    text: String,
    advice: &'static str,
}

impl Finding {
    fn passed(what: &'static str, text: impl Into<String>) -> Self {
        Self {
            outcome: Outcome::Passed,
            what,
            text: text.into(),
            advice: "",
        }
    }

    fn failed(what: &'static str, text: impl Into<String>, advice: &'static str) -> Self {
        Self {
            outcome: Outcome::Failed,
            what,
            text: text.into(),
            advice,
        }
    }
}

/// Runs the command `doctor`.
pub async fn run(client: &Client, ui: &mut Ui) -> CommandResult {
    let findings = run_checks(client).await;
    print_findings(&findings, ui)?;
    let failed: Vec<_> = findings
        .iter()
        .filter(|f| f.outcome == Outcome::Failed)
        .map(|f| f.what)
        .collect();
    if failed.is_empty() {
        Ok(())
    } else if failed.contains(&"server") {
        Err(Failure::new(Exit::Unreachable, ""))
    } else {
        Err(Failure::reported())
    }
}

async fn run_checks(client: &Client) -> Vec<Finding> {
    let mut findings = vec![Finding::passed(
        "client",
        format!("marea {}", env!("CARGO_PKG_VERSION")),
    )];
    let (is_ready, report) = match client.readiness().await {
        Ok((is_ready, text)) => (
            is_ready,
            serde_json::from_str::<Value>(&text).unwrap_or_default(),
        ),
        Err(error) => {
            let advice =
                "start one with `{marea} up`, or name one: --server URL or MAREA_SERVER=URL";
            findings.push(Finding::failed("server", error.to_string(), advice));
            return findings;
        }
    };
    findings.push(Finding::passed("server", client.server()));
    let (document, tasks, contests) = tokio::join!(
        limit_time(client, client.openapi()),
        limit_time(client, client.list_tasks(TaskFilter::default(), None, 1)),
        limit_time(client, client.contests()),
    );
    if let Some(error) = document
        .as_ref()
        .err()
        .filter(|error| error.is_wrong_version())
    {
        findings.push(Finding::failed("version", error.to_string(), ""));
        return findings;
    }

    let is_documented = document
        .as_ref()
        .is_ok_and(|document| document["info"]["title"] == "Marea");
    if !(report["service"].is_string()
        || is_documented
        || is_from_marea(&tasks)
        || is_from_marea(&contests))
    {
        let advice = "check the address; if it is that of a proxy, check the server behind it";
        findings.push(Finding::failed(
            "ready",
            "something other than Marea answers",
            advice,
        ));
        return findings;
    }
    // Only the report of `marea up` covers all services.
    let is_complete = report["service"] == "marea";
    if is_complete {
        findings.extend(describe_readiness(is_ready, &report));
        findings.extend(describe_data_folder(&report));
    }
    findings.extend([describe_version(&document), describe_access(&tasks)]);
    findings.extend(describe_contests(&contests, &report));
    // The fault of the data folder says the same, with the remedy.
    if describe_data_folder(&report).is_none() {
        let refusing = STORES
            .iter()
            .filter_map(|store| Some((store, find_refusal(&report, store)?)));
        findings.extend(refusing.map(|(store, answer)| describe_refusal(store, Some(answer))));
    }
    findings.extend(check_flow(client, &report, is_complete).await);
    if !is_complete {
        findings.extend(services::check_services(client, &report, &contests).await);
    }
    findings
}

/// Returns true if one of Marea's services sent the response, and not a proxy in front of them.
fn is_from_marea<T>(response: &Result<T, Error>) -> bool {
    response.as_ref().err().is_none_or(Error::is_from_marea)
}

/// Returns true if the request cannot succeed with this token or at this address, which says nothing about the servers.
fn is_refusal(error: &Error) -> bool {
    error.status().is_some_and(|status| status < 500)
}

fn describe_readiness(is_ready: bool, report: &Value) -> Vec<Finding> {
    let outages = describe_outages(report);
    match (is_ready, outages.is_empty()) {
        (true, true) => vec![Finding::passed("ready", "every part answers")],
        (true, false) => {
            let advice =
                "votes are counted later; everything else works again once these parts answer";
            vec![
                Finding::passed("ready", "votes are taken"),
                Finding::failed("parts", outages, advice),
            ]
        }
        (false, _) => vec![Finding::failed(
            "ready",
            outages,
            "restore these parts; commands wait until then",
        )],
    }
}

/// Returns the parts that do not answer, each with the reason. Even a ready server may have some.
fn describe_outages(report: &Value) -> String {
    let parts = report["not_ready"].as_object().into_iter().flatten();
    let shown: Vec<_> = parts
        .map(|(part, why)| format!("{part}: {}", why.as_str().unwrap_or("no answer")))
        .collect();
    escape_controls(&shown.join("; "))
}

/// Returns a store's answer if it refuses the writes of the process that made the report.
fn find_refusal<'a>(report: &'a Value, store: &Store) -> Option<&'a str> {
    store
        .checks
        .iter()
        .find_map(|check| report["refuses_writes"][check].as_str())
}

fn describe_refusal(store: &Store, answer: Option<&str>) -> Finding {
    let answer = answer
        .map(|answer| format!(": {answer}"))
        .unwrap_or_default();
    let text = format!(
        "{} refuses writes, so {}{answer}",
        store.server, store.outage
    );
    Finding::failed("writes", escape_controls(&text), MAKE_ROOM)
}

/// Returns lost ballots. Unless the report is complete, also returns stores that refuse only the writes of other
/// processes.
async fn check_flow(client: &Client, report: &Value, is_complete: bool) -> Vec<Finding> {
    let Ok(flow) = limit_time(client, client.get_flow(false)).await else {
        return vec![];
    };

    let refusing = flow.stores.iter().zip(&STORES).filter(|(figures, store)| {
        !is_complete
            && figures.refuses_writes == Some(true)
            && find_refusal(report, store).is_none()
    });
    let refusals = refusing.map(|(_, store)| describe_refusal(store, None));

    let losses = flow
        .findings
        .iter()
        .filter(|finding| finding.part == BALLOTS)
        .map(|finding| {
            Finding::failed(
                "ballots",
                escape_controls(&finding.text),
                "see docs/runbooks/ballots-lost.md",
            )
        });
    refusals.chain(losses).collect()
}

/// Returns the fault of the data folder, if a request has recently failed because of one. Its text names the remedy.
fn describe_data_folder(report: &Value) -> Option<Finding> {
    let fault = report.pointer("/details/data/database")?.as_str()?;
    Some(Finding::failed("data", escape_controls(fault), ""))
}

fn describe_version(document: &Result<Value, Error>) -> Finding {
    match document
        .as_ref()
        .map(|document| document["info"]["version"].as_str())
    {
        Err(error) => Finding::failed("version", describe_error(error), SEE_LOGS),
        // The server would have refused a command line that does not work with it.
        Ok(Some(version)) => {
            Finding::passed("version", format!("marea {}", escape_controls(version)))
        }
        Ok(None) => Finding::failed("version", "the server is not Marea", "check the address"),
    }
}

fn describe_access(tasks: &Result<TaskPage, Error>) -> Finding {
    match tasks {
        Ok(_) => Finding::passed("access", "tasks can be read"),
        // The administrator's token is such a token.
        Err(error) if error.has_code("missing-scope") => Finding {
            outcome: Outcome::Skipped,
            what: "access",
            text: "not checked: the token is valid, but needs the scope `read` to read tasks"
                .to_owned(),
            advice: suggest_token(error).unwrap_or_default(),
        },
        Err(error) => Finding::failed(
            "access",
            describe_error(error),
            suggest_token(error).unwrap_or(SEE_LOGS),
        ),
    }
}

/// Lists the contests, or the problems of their files.
fn describe_contests(contests: &Result<Vec<Contest>, Error>, report: &Value) -> Option<Finding> {
    if let Some(Value::Object(broken)) = report.pointer("/details/contests") {
        let advice = "the last valid version of each file is used; check the files with `{marea} contest check DIR`";
        let broken: Vec<_> = broken
            .iter()
            .map(|(file, why)| format!("{file}: {}", why.as_str().unwrap_or("broken")))
            .collect();
        return Some(Finding::failed(
            "contests",
            escape_controls(&broken.join("; ")),
            advice,
        ));
    }

    let all = match contests {
        Ok(all) => all,
        // The token may allow casting but not reading.
        Err(error) if is_refusal(error) => return None,
        Err(error) => return Some(Finding::failed("contests", describe_error(error), SEE_LOGS)),
    };

    let shown: Vec<_> = all
        .iter()
        .map(|one| format!("{} ({})", one.name, one.state.as_str()))
        .collect();
    Some(Finding::passed(
        "contests",
        escape_controls(&if shown.is_empty() {
            "none".to_owned()
        } else {
            shown.join(", ")
        }),
    ))
}

fn print_findings(findings: &[Finding], ui: &mut Ui) -> CommandResult {
    let program = ui.program.clone();
    let advice = |f: &Finding| insert_program(f.advice, &program);
    let value: Vec<Value> = findings
        .iter()
        .map(|f| {
            let ok = f.outcome != Outcome::Failed;
            json!({ "ok": ok, "what": f.what, "text": f.text, "advice": advice(f) })
        })
        .collect();

    if ui.print_json_or_yaml(&value)? || ui.format == OutputFormat::Name {
        return Ok(());
    }

    for finding in findings {
        let mark = match finding.outcome {
            Outcome::Passed => ui.paint(Tone::Good, "ok  "),
            Outcome::Failed => ui.paint(Tone::Bad, "FAIL"),
            Outcome::Skipped => ui.paint(Tone::Dim, "--  "),
        };
        ui.print_line(format_args!("{mark}  {:<8} {}", finding.what, finding.text))?;
        if !finding.advice.is_empty() {
            ui.print_line(format_args!("      {:<8} {}", "", advice(finding)))?;
        }
    }
    Ok(())
}
