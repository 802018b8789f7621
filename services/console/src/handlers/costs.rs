//! Usage and cost.

use axum::{extract::Query, http::header, response::IntoResponse};
use client::UsageSelection;
use maud::Html;

use crate::{error::PageError, page, session::PageReader};

pub async fn show_page(
    reader: PageReader,
    Query(asked): Query<UsageSelection>,
) -> Result<Html, PageError> {
    Ok(page::render_costs(
        &reader.client.get_usage(&asked).await?,
        &asked.tenant,
        reader.signed_in(),
    ))
}

pub async fn send_csv(
    reader: PageReader,
    Query(asked): Query<UsageSelection>,
) -> Result<impl IntoResponse, PageError> {
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
        (
            header::CONTENT_DISPOSITION,
            "attachment; filename=\"usage.csv\"",
        ),
    ];
    Ok((headers, reader.client.get_usage_csv(&asked).await?))
}
