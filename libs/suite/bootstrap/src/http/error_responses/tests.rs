use serde_json::json;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Absent, add_error_bodies};

#[utoipa::path(
    get, path = "/songs",
    responses(
        (status = 204, description = "No songs."),
        (status = 409, description = "The list is changing."),
        (status = 422, description = "No such genre.", body = String, content_type = "text/plain"),
        Absent,
    ),
)]
async fn list_songs() {}

#[test]
fn an_error_is_documented_as_problem_details_unless_it_names_a_body() {
    let (_, mut api) = OpenApiRouter::<()>::new()
        .routes(routes!(list_songs))
        .split_for_parts();
    add_error_bodies(&mut api);
    let api = json!(api);
    let problem = json!({ "application/problem+json": { "schema": { "$ref": "#/components/schemas/ProblemDetails" } } });
    let expected = json!({
        "204": { "description": "No songs." },
        "404": { "description": "Nothing has this name or id.", "content": problem },
        "409": { "description": "The list is changing.", "content": problem },
        "422": { "description": "No such genre.", "content": { "text/plain": { "schema": { "type": "string" } } } },
    });
    assert_eq!(api["paths"]["/songs"]["get"]["responses"], expected);
    let schemas = &api["components"]["schemas"];
    assert_eq!(
        schemas["ProblemDetails"]["required"],
        json!(["type", "title", "status", "detail", "errors"])
    );
    assert!(schemas["Problem"].is_object(), "{schemas}");
}
