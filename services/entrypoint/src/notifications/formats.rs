//! Writes the body of an event for a receiver, and signs it. Pure.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::json;
use sha2::Sha256;
use task_model::{
    State,
    api::{EventFormat, Receiver},
    event::{Event, EventData, EventType},
    text::is_disruptive,
};

/// Returns the media type and the body. The line of a late event has its time.
pub(super) fn write_body(
    receiver: &Receiver,
    event: &Event,
    is_late: bool,
) -> (&'static str, String) {
    let link = match (event.data.task, event.kind) {
        (Some(task), _) => format!("{}/tasks/{task}", receiver.page_url),
        (None, EventType::ContestEnded) => {
            format!("{}/standings/{}", receiver.page_url, event.data.name)
        }
        (None, _) => format!("{}/", receiver.page_url),
    };

    match receiver.format {
        EventFormat::CloudEvents => (
            "application/cloudevents+json",
            write_cloud_event(event, &link),
        ),
        EventFormat::Slack => {
            let line = json!({"text": write_line(event, &link, is_late), "unfurl_links": false, "unfurl_media": false});
            ("application/json", line.to_string())
        }
    }
}

/// Returns the header `webhook-signature` of Standard Webhooks.
pub(super) fn sign_body(key: &[u8], id: &str, second: i64, body: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.update(format!("{id}.{second}.{body}").as_bytes());
    format!("v1,{}", BASE64_STANDARD.encode(mac.finalize().into_bytes()))
}

fn write_cloud_event(event: &Event, link: &str) -> String {
    let mut data = json!(event.data);
    data["summary"] = format!("{}: {}", event.data.name, describe_event(event)).into();
    data["url"] = link.into();

    let envelope = json!({
        "specversion": "1.0",
        "id": event.id,
        "source": format!("/marea/{}", event.tenant),
        "type": format!("dev.marea.{}.v1", event.kind.as_str()),
        "subject": event.data.name,
        "time": event.time,
        "datacontenttype": "application/json",
        "data": data,
    });
    envelope.to_string()
}

fn write_line(event: &Event, link: &str, is_late: bool) -> String {
    let EventData {
        name,
        provenance,
        actor,
        problem,
        warning,
        ..
    } = &event.data;
    let link = escape_markup(&link.replace('|', "%7C"));
    let mut parts = vec![format!(
        "<{link}|{}>: {}",
        escape_markup(name),
        describe_event(event)
    )];
    if is_late {
        parts.push(event.time.strftime("at %F %T UTC").to_string());
    }
    if !provenance.commit.is_empty() {
        parts.push(format!("commit {}", provenance.format_commit()));
    }

    let author = Some(&provenance.author).filter(|author| !author.is_empty());
    if let Some(sender) = author.or(actor.as_ref().filter(|actor| *actor != "local")) {
        parts.push(format!("by {}", quote_text(sender)));
    }
    for text in [
        Some(&provenance.message),
        problem.as_ref(),
        warning.as_ref(),
    ]
    .into_iter()
    .flatten()
    {
        if !text.is_empty() {
            parts.push(quote_text(text));
        }
    }
    parts.join(" · ")
}

/// Describes an event without any text of users.
fn describe_event(event: &Event) -> String {
    let EventData {
        name,
        revision,
        state,
        reverted_to,
        provenance,
        ..
    } = &event.data;
    let revision = revision.unwrap_or_default();

    match (event.kind, reverted_to) {
        (EventType::RevisionDone, _) if provenance.repair => {
            format!("revision {revision} has undone edits by hand")
        }
        (EventType::RevisionDone, _) => format!("revision {revision} is done"),
        (EventType::RevisionFailed, _) if *state == Some(State::Rejected) => {
            format!("revision {revision} was rejected")
        }
        (EventType::RevisionFailed, _) => format!("revision {revision} has failed"),
        (EventType::RevisionReverted, Some(to)) if *state == Some(State::Failed) => {
            format!("revision {revision} was undone, and revision {to} runs again")
        }
        (EventType::RevisionReverted, Some(to)) => format!("reverted to revision {to}"),
        (EventType::RevisionReverted, None) => "reverted".to_owned(),
        (EventType::CanaryWaiting, _) => {
            format!("the canary of revision {revision} waits for `marea approve {name}`")
        }
        (EventType::TaskUnhealthy, _) => "the task is unhealthy".to_owned(),
        (EventType::TaskRecovered, _) => "the task is healthy again".to_owned(),
        (EventType::CommitRefused, _) => "a commit could not be applied".to_owned(),
        (EventType::FollowStalled, _) => "new commits are not applied".to_owned(),
        (EventType::FollowResumed, _) => "the repository is followed again".to_owned(),
        (EventType::ComputationEnded, _) if *state == Some(State::Done) => {
            "the computation has finished".to_owned()
        }
        (EventType::ComputationEnded, _) => "the computation has failed".to_owned(),
        (EventType::ContestEnded, _) => "the contest has ended".to_owned(),
        (EventType::ReceiverTested, _) => "this is a test".to_owned(),
    }
}

/// Puts a user's text into a code span, in which chats format nothing. Chats other than Slack take `@all` for a
/// mention without any markup, so an invisible space follows each `@`.
fn quote_text(text: &str) -> String {
    let one_line = text
        .replace(is_disruptive, " ")
        .replace('`', "'")
        .replace('@', "@\u{200b}");
    format!("`{}`", escape_markup(one_line.trim()))
}

fn escape_markup(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}
