//! The codes of a contest, as a sheet to print and as CSV.

use axum::{
    extract::{Path, Query},
    http::{HeaderMap, Uri},
    response::{IntoResponse as _, Response},
};
use serde::Deserialize;
use task_model::Problem;

use super::{downloads::send_table, manage::show_with_problems, parse_number};
use crate::{
    error::PageError,
    page::organize::{self, CodeSheet, MAX_EXPORTED_CODES, MAX_PRINTED_CODES},
    session::PageReader,
};

/// Numbers of the codes, as they were typed.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct CodesQuery {
    from: String,
    count: String,
}

impl CodesQuery {
    /// Returns the first number and the count.
    fn parse(&self, max_count: u32) -> Result<(u32, u32), Vec<Problem>> {
        let from = parse_number(&self.from, audience::MAX_CODES);
        let count = parse_number(&self.count, max_count);
        if let (Ok(from), Ok(count)) = (&from, &count) {
            return Ok((*from, *count));
        }
        let mut problems = Vec::new();
        for (field, number) in [("from", from), ("count", count)] {
            if let Err(message) = number {
                problems.push(Problem::error("out_of_range", message).at(field));
            }
        }
        Err(problems)
    }
}

pub async fn show_sheet(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<CodesQuery>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, PageError> {
    let (from, count) = match asked.parse(MAX_PRINTED_CODES) {
        Ok(range) => range,
        Err(problems) => {
            return show_with_problems(&reader, &name, &headers, &uri, &problems).await;
        }
    };

    let contest = reader.client.contest(&name).await?;
    let codes = reader.client.get_codes(&name, from, count).await?;
    let base_url = audience::find_base_url(
        codes.public_url.as_deref().unwrap_or_default(),
        &headers,
        &uri,
    );
    let sheet = CodeSheet {
        contest,
        codes,
        base_url,
    };

    let texts = audience::Texts::for_request(&headers);
    // Hundreds of QR codes would delay the votes that share this thread in `marea up`.
    let rendered = tokio::task::spawn_blocking(move || {
        organize::render_code_sheet(&sheet, texts, reader.signed_in())
    })
    .await;
    Ok(rendered.expect("rendering does not panic").into_response())
}

pub async fn send_codes(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<CodesQuery>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, PageError> {
    let (from, count) = match asked.parse(MAX_EXPORTED_CODES) {
        Ok(range) => range,
        Err(problems) => {
            return show_with_problems(&reader, &name, &headers, &uri, &problems).await;
        }
    };

    let codes = reader.client.get_codes(&name, from, count).await?;
    let base_url = audience::find_base_url(
        codes.public_url.as_deref().unwrap_or_default(),
        &headers,
        &uri,
    );

    let table = audience::format_codes("url", &base_url, &name, codes.from, &codes.codes);
    Ok(send_table(&format!("{name}-codes-{from}"), &table))
}
