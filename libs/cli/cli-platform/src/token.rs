//! `token`: commands for access tokens.

use cli_base::{
    CommandResult, failure::Failure, options::OutputFormat, report, table::Table, ui::Ui,
};
use client::{Client, TokenRequest};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use task_model::access::{Scope, Token};

use crate::options::TokenCommand;

/// Runs the command `token`.
pub async fn run(client: &Client, command: TokenCommand, ui: &mut Ui) -> CommandResult {
    match command {
        TokenCommand::List { tenant } => {
            let tenant = tenant.map(String::from);
            print_tokens(&client.tokens(tenant.as_deref()).await?, ui)
        }
        TokenCommand::Create {
            tenant,
            scopes,
            expires,
            note,
        } => {
            let scopes = scopes.into_iter().map(Scope::from).collect();
            let expires = expires.map(expiry_after).transpose()?;

            let created = client
                .create_token(&TokenRequest {
                    tenant,
                    scopes,
                    expires,
                    note,
                })
                .await;
            let created = created.map_err(|e| Failure::with_list_hint(e, "tenant list"))?;

            if matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
                // Only the token goes to stdout, so that a script can store it in a variable.
                report!("the token is shown only once: store it now");
            }
            // Every format prints the token, because it cannot be shown again. It contains the id.
            Ok(ui.print_result(&created, &created.token, &created.token)?)
        }
        TokenCommand::Revoke { id } => {
            client
                .revoke_token(&id)
                .await
                .map_err(|e| Failure::with_list_hint(e, "token list"))?;
            Ok(ui.print_result(
                &json!({ "revoked": id }),
                &id,
                format_args!("revoked token {id}"),
            )?)
        }
    }
}

fn expiry_after(length: std::time::Duration) -> Result<Timestamp, Failure> {
    let far = || {
        Failure::usage(
            "--expires is too far in the future; leave it out for a token that never expires",
        )
    };
    let length = SignedDuration::try_from(length).map_err(|_| far())?;
    Timestamp::now().checked_add(length).map_err(|_| far())
}

fn print_tokens(tokens: &[Token], ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(&json!({ "tokens": tokens }))? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(tokens
            .iter()
            .try_for_each(|token| ui.print_line(&token.id))?);
    }
    if tokens.is_empty() {
        return Ok(ui.print_line("no tokens")?);
    }

    let mut table = Table::new(&["ID", "TENANT", "SCOPES", "EXPIRES", "NOTE"]);
    for token in tokens {
        let scopes = Scope::join(&token.scopes);
        let expires = token
            .expires
            .map_or("never".to_owned(), |end| end.to_string());
        let note = token
            .person
            .as_ref()
            .map_or_else(|| token.note.clone(), |person| format!("login of {person}"));
        let cells = [&token.id, token.tenant.as_str(), &scopes, &expires, &note];
        table.row(cells.map(Into::into).into());
    }
    Ok(table.print(ui)?)
}
