//! Response to an accepted command.

use axum::{
    Json,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use task_model::api::Accepted;

/// Responds with 202 and the location of the task's status.
pub fn respond_accepted(accepted: Accepted) -> Response {
    let location = [(header::LOCATION, format!("/status/{}", accepted.id))];
    (StatusCode::ACCEPTED, location, Json(accepted)).into_response()
}
