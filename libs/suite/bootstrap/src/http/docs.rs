//! Common parts of the OpenAPI document, and an interactive page for it that loads nothing from other hosts.

use axum::{Router, http::header, response::Html, routing::get};
use swagger_ui_dist::{ApiDefinition, OpenApiSource, generate_routes};
use utoipa::openapi::{
    ComponentsBuilder, Info, OpenApi, SecurityRequirement,
    security::{HttpAuthScheme, HttpBuilder, SecurityScheme},
};

/// Path of the document. Clients generate code from it.
const DOCUMENT_PATH: &str = "/openapi.json";
/// Folder of Swagger UI's script and style. Below `/docs`, which gateways route already.
const ASSETS_PATH: &str = "/docs/assets";

/// The page starts Swagger UI on the document. Requests can be sent from it; the token stays in the browser.
const PAGE: &str = r##"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Marea: API</title>
<link rel="stylesheet" href="/docs/assets/swagger-ui.css">
<style>body{margin:0}noscript{display:block;font:16px/1.5 system-ui,sans-serif;margin:2rem}</style>
<div id="api"></div>
<noscript>This page needs JavaScript. The same description for programs: <a href="/openapi.json">/openapi.json</a></noscript>
<script src="/docs/assets/swagger-ui-bundle.js"></script>
<script>
SwaggerUIBundle({
  url: "/openapi.json", dom_id: "#api", deepLinking: true, filter: true, persistAuthorization: true,
  tryItOutEnabled: true, defaultModelsExpandDepth: 0, validatorUrl: null
});
</script>
"##;

/// Adds title, version, description, and the authentication by bearer token.
pub(super) fn add_metadata(api: &mut OpenApi) {
    let mut info = Info::new("Marea", env!("CARGO_PKG_VERSION"));
    let description = "Tasks: apply Kubernetes manifests, watch them, revert and delete them. \
                       Contests: cast votes and scores, read standings, logs and audits.";
    info.description = Some(description.into());
    api.info = info;
    let bearer = SecurityScheme::Http(
        HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some("A token, `mrt_<id>_<secret>`. Not needed on a `marea up` without tokens."))
            .build(),
    );
    let mut components = api.components.take().unwrap_or_else(|| ComponentsBuilder::new().build());
    components.security_schemes.insert("bearer".to_owned(), bearer.into());
    api.components = Some(components);
    let none = SecurityRequirement::default();
    api.security = Some(vec![SecurityRequirement::new("bearer", Vec::<String>::new()), none]);
}

/// Serves the document and its page.
pub(super) fn create_routes(api: &OpenApi) -> Router {
    let json = api.to_json().expect("an OpenAPI document has string keys only");
    let json = move || async move { ([(header::CONTENT_TYPE, "application/json")], json) };
    let assets = generate_routes(ApiDefinition {
        uri_prefix: ASSETS_PATH,
        api_definition: OpenApiSource::Uri(DOCUMENT_PATH),
        title: Some("Marea: API"),
    });
    Router::new().route(DOCUMENT_PATH, get(json)).route("/docs", get(|| async { Html(PAGE) })).merge(assets)
}
