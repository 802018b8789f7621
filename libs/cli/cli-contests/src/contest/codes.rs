//! `contest codes`: prints the single-use codes of a contest.

use audience::{MAX_CODES, code_path};
use cli_base::{CommandResult, failure::Failure, options::OutputFormat, ui::Ui};
use client::Client;
use document::csv::csv_line;
use serde::Serialize;
use serde_json::json;

use super::{addresses::choose_base_url, check_answer};
use crate::options::CodesOptions;

/// Maximum number of codes that the server returns at once.
const CODES_PER_REQUEST: u32 = 10_000;

/// A code with the address that fills it in.
#[derive(Serialize)]
struct NumberedCode {
    number: u32,
    code: String,
    address: String,
}

pub async fn run(client: &Client, options: &CodesOptions, ui: &mut Ui) -> CommandResult {
    let codes = read_codes(client, options, ui).await?;
    if matches!(ui.format, OutputFormat::Json | OutputFormat::Yaml) {
        return Ok(ui.print_json_or_yaml(&json!({ "contest": options.contest, "codes": codes })).map(drop)?);
    }
    let is_csv = options.output.is_csv() || ui.format != OutputFormat::Name;
    let mut text = if is_csv { "number,code,address\n".to_owned() } else { String::new() };
    for NumberedCode { number, code, address } in codes {
        text += &if is_csv { csv_line([number.to_string().as_str(), code.as_str(), address.as_str()]) } else { code };
        text.push('\n');
    }
    Ok(ui.print_text(&text)?)
}

async fn read_codes(client: &Client, options: &CodesOptions, ui: &Ui) -> Result<Vec<NumberedCode>, Failure> {
    let (contest, end) = (options.contest.as_str(), options.from.saturating_add(options.count));
    if end > MAX_CODES + 1 {
        return Err(Failure::usage(format!("codes have the numbers 1 to {MAX_CODES}")).hint("lower --count or --from"));
    }
    let (mut codes, mut base_url) = (Vec::new(), None::<String>);
    for from in (options.from..end).step_by(CODES_PER_REQUEST as usize) {
        let answer = client.get_codes(contest, from, CODES_PER_REQUEST.min(end - from)).await;
        let page = match answer {
            Err(error) if error.status() == Some(404) && client.contest(contest).await.is_ok() => {
                return Err(Failure::from(error).hint("create a contest with --voters code"));
            }
            answer => check_answer(client, contest, answer).await?,
        };
        let base = base_url.get_or_insert_with(|| choose_base_url(client, page.public_url.as_deref(), ui));
        for (number, code) in (page.from..).zip(page.codes) {
            codes.push(NumberedCode { number, address: format!("{base}{}", code_path(contest, &code)), code });
        }
    }
    Ok(codes)
}
