//! `login` and `logout`: get a token from the provider's device flow, and keep it in a file.

use std::time::{Duration, Instant};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::GlobalOptions,
    report,
    session_file::SessionFile,
    ui::{Ui, escape_controls},
};
use client::Client;
use serde_json::json;
use task_model::{
    access::Scope,
    api::{DeviceLogin, LoginProof, Session, SessionRequest},
};

use crate::options::LoginOptions;

/// Longest time between two attempts, whatever the provider asks for.
const MAX_INTERVAL_SECONDS: u64 = 60;

/// Runs the command `login`.
pub async fn log_in(options: LoginOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    let (client, file) = open_server(global)?;
    let begun = client.begin_device_login().await.map_err(|error| match error.status() {
        Some(404) => Failure::failed("this server has no login provider")
            .hint("set MAREA_TOKEN to a token; an administrator creates one with `{marea} token create`"),
        Some(503) => Failure::from(error).hint(""),
        _ => error.into(),
    })?;

    let url = escape_controls(&begun.url);
    let code = escape_controls(&begun.user_code);
    report!("open this address in a browser, and confirm the code {code}:\n\n  {url}\n");

    let request = SessionRequest {
        proof: LoginProof::Device(begun.device_code.clone()),
        tenant: options.tenant,
    };
    let session = await_session(&client, &begun, &request).await?;

    let earlier = file.read_token().ok().flatten();
    file.write_token(&session.token).map_err(|error| {
        Failure::failed(format!("cannot write {}: {error}", file.path().display()))
    })?;
    if earlier.is_some() {
        // If this fails, it expires.
        let _ = client.with_token(earlier).end_session().await;
    }

    if std::env::var_os("MAREA_TOKEN").is_some_and(|token| !token.is_empty()) {
        report!("warning: commands use MAREA_TOKEN instead of this login until you unset it");
    }
    print_session(&session, ui)
}

/// Runs the command `logout`.
pub async fn log_out(global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    let (client, file) = open_server(global)?;
    if let Ok(Some(token)) = file.read_token()
        && let Err(error) = client.with_token(Some(token)).end_session().await
        && error.status() != Some(401)
    {
        report!("warning: the server has not revoked the token: {error}");
    }
    let existed = file.delete().map_err(|error| {
        Failure::failed(format!("cannot delete {}: {error}", file.path().display()))
    })?;
    let server = client.server();
    let sentence = if existed {
        format!("logged out of {server}")
    } else {
        format!("you are not logged in to {server}")
    };
    Ok(ui.print_result(&json!({ "server": server }), &server, sentence)?)
}

fn open_server(global: &GlobalOptions) -> Result<(Client, SessionFile), Failure> {
    let client = Client::new(&global.server, None)?.for_command_line();
    let file = SessionFile::find(&client.server()).ok_or_else(|| {
        Failure::usage("there is no folder for the login").hint("set HOME or XDG_CONFIG_HOME")
    })?;
    Ok((client, file))
}

async fn await_session(
    client: &Client,
    begun: &DeviceLogin,
    request: &SessionRequest,
) -> Result<Session, Failure> {
    // A provider responds with `slow_down` to a request that comes a moment too early.
    let pause =
        Duration::from_secs(begun.interval.min(MAX_INTERVAL_SECONDS)) + Duration::from_millis(500);
    let began = Instant::now();

    while began.elapsed().as_secs() < begun.expires_in {
        tokio::time::sleep(pause).await;
        match client.create_session(request).await {
            Err(error)
                if error.has_code("login-pending")
                    || matches!(error.status(), None | Some(429 | 502..)) => {}
            answer => return Ok(answer?),
        }
    }

    Err(Failure::new(Exit::TimedOut, "the code has expired")
        .hint("log in again with `{marea} login`"))
}

fn print_session(session: &Session, ui: &mut Ui) -> CommandResult {
    let Session {
        person,
        tenant,
        scopes,
        other_tenants,
        ends,
        token: _,
    } = session;

    let name = escape_controls(person);
    let until = ends.strftime("%Y-%m-%d %H:%M UTC");
    let mut sentence = format!(
        "logged in as {name} for tenant {tenant} ({}), until {until}",
        Scope::join(scopes)
    );

    if let Some(other) = other_tenants.first() {
        let names: Vec<_> = other_tenants.iter().map(|name| name.as_str()).collect();
        sentence += &format!(
            "\nyou may also act for {}: `{} login --tenant {other}`",
            names.join(", "),
            ui.program
        );
    }

    let value = json!({"person": person, "tenant": tenant, "scopes": scopes, "other_tenants": other_tenants, "ends": ends});
    Ok(ui.print_result(&value, tenant, sentence)?)
}
