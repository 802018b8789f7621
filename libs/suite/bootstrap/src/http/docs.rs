//! Common parts of the OpenAPI document, and an interactive page for it that loads nothing from other hosts.

use std::collections::BTreeMap;

use axum::{Router, body::Bytes, http::header, response::Html, routing::get};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::value::RawValue;
use swagger_ui_dist::{ApiDefinition, OpenApiSource, generate_routes};
use utoipa::openapi::{
    ComponentsBuilder, Info, OpenApi, OpenApiVersion, SecurityRequirement,
    security::{HttpAuthScheme, HttpBuilder, SecurityScheme},
};

mod examples;

/// Path of the document. Clients generate code from it.
const DOCUMENT_PATH: &str = "/openapi.json";
/// Folder of Swagger UI's script and style. Below `/docs`, which gateways route already.
const ASSETS_PATH: &str = "/docs/assets";
/// First segments of the paths that the document begins with, in the order in which a new user needs them. The other
/// paths follow alphabetically. The page orders its groups by their first path.
const FIRST_SEGMENTS: [&str; 9] = [
    "yaml", "status", "votes", "scores", "contests", "swj", "result", "scaling", "versions",
];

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
// Swagger UI would put an example of NDJSON in quotes, and fail on YAML with several documents.
const keepTextExamples = {
  afterLoad({fn}) {
    const createSample = fn.getSampleSchema;
    this.fn.getSampleSchema = (schema, mediaType, options, example) =>
      typeof example === "string" ? example : createSample(schema, mediaType, options, example);
  }
};
SwaggerUIBundle({
  url: "/openapi.json", dom_id: "#api", deepLinking: true, filter: true, persistAuthorization: true,
  tryItOutEnabled: true, defaultModelsExpandDepth: 0, validatorUrl: null, plugins: [keepTextExamples]
});
</script>
"##;

/// The document as it is served. [`OpenApi`] can only sort its paths alphabetically.
#[derive(Serialize)]
struct OrderedDocument<'a> {
    openapi: &'a OpenApiVersion,
    info: &'a Info,
    #[serde(serialize_with = "serialize_paths")]
    paths: BTreeMap<String, Box<RawValue>>,
    components: Box<RawValue>,
    security: &'a Option<Vec<SecurityRequirement>>,
}

/// The parts of a document that depend on the routes. Raw values keep the order of methods and fields.
#[derive(Deserialize)]
struct DocumentedRoutes {
    paths: BTreeMap<String, Box<RawValue>>,
    components: Box<RawValue>,
}

/// Adds title, version, description, examples, and the authentication by bearer token.
pub(super) fn add_metadata(api: &mut OpenApi) {
    let mut info = Info::new("Marea", env!("CARGO_PKG_VERSION"));
    let description = "Tasks: apply Kubernetes manifests, watch them, revert and delete them. \
                       Contests: cast votes and scores, read standings, logs and audits.";
    info.description = Some(description.into());
    api.info = info;
    examples::add_examples(api);

    let bearer = SecurityScheme::Http(
        HttpBuilder::new()
            .scheme(HttpAuthScheme::Bearer)
            .description(Some(
                "A token, `mrt_<id>_<secret>`. Not needed on a `marea up` without tokens.",
            ))
            .build(),
    );
    let mut components = api
        .components
        .take()
        .unwrap_or_else(|| ComponentsBuilder::new().build());
    components
        .security_schemes
        .insert("bearer".to_owned(), bearer.into());
    api.components = Some(components);

    let none = SecurityRequirement::default();
    api.security = Some(vec![
        SecurityRequirement::new("bearer", Vec::<String>::new()),
        none,
    ]);
}

/// Serves the document and its page. `documented_routes` replace the routes of `api`.
pub(super) fn create_routes(api: OpenApi, documented_routes: Option<&str>) -> Router {
    let json = Bytes::from(
        render_document(api, documented_routes).expect("the routes are generated JSON"),
    );
    let response = ([(header::CONTENT_TYPE, "application/json")], json);
    let assets = generate_routes(ApiDefinition {
        uri_prefix: ASSETS_PATH,
        api_definition: OpenApiSource::Uri(DOCUMENT_PATH),
        title: Some("Marea: API"),
    });
    Router::new()
        .route(DOCUMENT_PATH, get(move || async move { response }))
        .route("/docs", get(|| async { Html(PAGE) }))
        .merge(assets)
}

fn render_document(api: OpenApi, documented_routes: Option<&str>) -> serde_json::Result<String> {
    let routes = match documented_routes {
        Some(routes) => routes.to_owned(),
        None => api.to_json()?,
    };
    // The routes take megabytes as a tree. The copies below reuse that memory, which the process would keep anyway.
    drop((api.paths, api.components));

    let DocumentedRoutes { paths, components } = serde_json::from_str(&routes)?;
    let (openapi, info, security) = (&api.openapi, &api.info, &api.security);
    serde_json::to_string(&OrderedDocument {
        openapi,
        info,
        paths,
        components,
        security,
    })
}

fn serialize_paths<S: Serializer>(
    paths: &BTreeMap<String, Box<RawValue>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut paths: Vec<_> = paths.iter().collect();
    paths.sort_by_key(|(path, _)| {
        let segment = path.split('/').nth(1).unwrap_or_default();
        FIRST_SEGMENTS
            .iter()
            .position(|first| *first == segment)
            .unwrap_or(FIRST_SEGMENTS.len())
    });

    serializer.collect_map(paths)
}
