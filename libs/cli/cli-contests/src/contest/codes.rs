//! `contest codes`: prints the single-use codes of a contest.

use audience::{MAX_CODES, code_path, format_codes};
use cli_base::{CommandResult, failure::Failure, options::OutputFormat, report, ui::Ui};
use client::Client;
use serde_json::json;

use super::addresses::choose_base_url;
use crate::{options::CodesOptions, requests::check_answer};

/// Maximum number of codes that the server returns at once.
const CODES_PER_REQUEST: u32 = 10_000;

pub async fn run(client: &Client, options: &CodesOptions, ui: &mut Ui) -> CommandResult {
    let contest = options.contest.as_str();
    let (codes, base_url) = read_codes(client, options, ui).await?;

    let shared = client
        .contest(contest)
        .await
        .ok()
        .and_then(|contest| contest.shared_address());
    if shared.is_some_and(|shared| shared.follows_network) {
        report!(
            "note: these addresses work only in this network; the codes themselves work in any"
        );
    }

    if matches!(ui.format, OutputFormat::Json | OutputFormat::Yaml) {
        let codes: Vec<_> = (options.from..)
            .zip(&codes)
            .map(|(number, code)| {
                let address = format!("{base_url}{}", code_path(contest, code));
                json!({ "number": number, "code": code, "address": address })
            })
            .collect();
        return Ok(ui
            .print_json_or_yaml(&json!({ "contest": contest, "codes": codes }))
            .map(drop)?);
    }

    if ui.format == OutputFormat::Name && !options.output.is_csv() {
        return Ok(ui.print_line(codes.join("\n"))?);
    }
    Ok(ui.print_text(&format_codes(
        "address",
        &base_url,
        contest,
        options.from,
        &codes,
    ))?)
}

/// Returns the codes, and the address at which phones reach Marea.
async fn read_codes(
    client: &Client,
    options: &CodesOptions,
    ui: &Ui,
) -> Result<(Vec<String>, String), Failure> {
    let contest = options.contest.as_str();
    let end = options.from.saturating_add(options.count);
    if end > MAX_CODES + 1 {
        return Err(
            Failure::usage(format!("codes have the numbers 1 to {MAX_CODES}"))
                .hint("lower --count or --from"),
        );
    }

    let mut codes = Vec::new();
    let mut base_url = None::<String>;
    for from in (options.from..end).step_by(CODES_PER_REQUEST as usize) {
        let answer = client
            .get_codes(contest, from, CODES_PER_REQUEST.min(end - from))
            .await;
        let page = match answer {
            Err(error) if error.status() == Some(404) && client.contest(contest).await.is_ok() => {
                return Err(Failure::from(error).hint("create a contest with --voters code"));
            }
            answer => check_answer(client, contest, answer).await?,
        };

        base_url.get_or_insert_with(|| choose_base_url(client, page.public_url.as_deref(), ui));
        codes.extend(page.codes);
    }
    Ok((codes, base_url.unwrap_or_default()))
}
