//! Routes, parameters and error codes of the HTTP API.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use bootstrap::http::ERROR_CODES;
use serde_json::{Map, Value, value::RawValue};
use testkit::{
    check_released_names,
    manual::{cell, check_page},
};

use crate::program::Up;

async fn read_document() -> Value {
    serde_json::from_str(&read_document_text().await).expect("JSON")
}

async fn read_document_text() -> String {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("unused"), &["--ephemeral"]);
    let answer = testkit::http()
        .get(format!("{}/openapi.json", up.server))
        .send()
        .await
        .expect("answered");
    answer.text().await.expect("text")
}

#[tokio::test]
async fn entrypoint_documents_the_same_routes_as_marea_up() {
    let text = read_document_text().await;
    let document: BTreeMap<&str, &RawValue> = serde_json::from_str(&text).expect("an object");

    // A line per path and per schema keeps the differences between commits small.
    let paths = break_lines(document["paths"], 1);
    let components = break_lines(document["components"], 2);
    let routes = format!("{{\n\"paths\": {paths},\n\"components\": {components}\n}}\n");
    check_page(
        "services/entrypoint/src/generated/public-routes.json",
        &routes,
    );
}

/// Formats nested objects with a line per key, down to this depth.
fn break_lines(json: &RawValue, depth: usize) -> String {
    if depth == 0 {
        return json.get().to_owned();
    }

    let object: BTreeMap<&str, &RawValue> = serde_json::from_str(json.get()).expect("an object");
    let lines: Vec<_> = object
        .iter()
        .map(|(key, value)| format!("\"{key}\": {}", break_lines(value, depth - 1)))
        .collect();
    format!("{{\n{}\n}}", lines.join(",\n"))
}

/// Method, path and operation, by path.
fn operations(document: &Value) -> impl Iterator<Item = (String, &str, &Value)> {
    let paths = document["paths"].as_object().expect("paths");
    paths.iter().flat_map(|(path, item)| {
        let methods = ["get", "post", "put", "delete"].into_iter();
        methods.filter_map(move |method| {
            Some((method.to_uppercase(), path.as_str(), item.get(method)?))
        })
    })
}

#[tokio::test]
async fn every_route_and_field_keeps_working() {
    let mut names = collect_names(&read_document().await);
    names.extend(
        ERROR_CODES
            .iter()
            .map(|code| format!("error {}", code.code)),
    );
    check_released_names("http-api", &names);
}

/// Returns the routes, parameters, schemas and fields of an OpenAPI document.
fn collect_names(document: &Value) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (method, path, operation) in operations(document) {
        let route = format!("{method} {path}");
        names.insert(format!(
            "{route} operation {}",
            text(operation, "operationId")
        ));
        for parameter in list(operation, "parameters") {
            names.insert(format!(
                "{route} {} {}",
                text(parameter, "in"),
                text(parameter, "name")
            ));
        }
        let bodies = operation["requestBody"]["content"]
            .as_object()
            .into_iter()
            .flatten();
        names.extend(bodies.map(|(format, _)| format!("{route} body {format}")));
        let answers = operation["responses"].as_object().into_iter().flatten();
        names.extend(answers.map(|(status, _)| format!("{route} answers {status}")));
    }
    for (name, schema) in document["components"]["schemas"]
        .as_object()
        .expect("schemas")
    {
        names.insert(format!("schema {name}"));
        collect_fields(schema, &format!("schema {name}"), &mut names);
    }
    names
}

fn collect_fields(schema: &Value, path: &str, names: &mut BTreeSet<String>) {
    for (field, inner) in schema["properties"].as_object().into_iter().flatten() {
        names.insert(format!("{path}.{field}"));
        collect_fields(inner, &format!("{path}.{field}"), names);
    }
    for value in list(schema, "enum").iter().filter_map(Value::as_str) {
        names.insert(format!("{path} = {value}"));
    }
    for alternative in ["oneOf", "allOf", "anyOf"]
        .iter()
        .flat_map(|key| list(schema, key))
    {
        collect_fields(alternative, path, names);
    }
    if let Some(items) = schema.get("items") {
        collect_fields(items, &format!("{path}[]"), names);
    }
}

fn list<'a>(value: &'a Value, key: &str) -> &'a [Value] {
    value[key].as_array().map(Vec::as_slice).unwrap_or_default()
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

#[tokio::test]
async fn the_manual_lists_every_route_and_error_code() {
    let document = read_document().await;
    let mut page = "# HTTP API\n\nGenerated from the code by a test of `services/marea` (`BLESS=1`); do not edit.\n\n\
        The same as an interactive page: `/docs` of any running Marea. For programs: `/openapi.json` (OpenAPI 3.1).\n\n\
        A request carries its token as `Authorization: Bearer mrt_…`; `marea up` without `--admin-token` needs none. Errors \
        are `application/problem+json` with `type`, `title`, `status`, `detail` and `errors`; [codes](#error-codes) are at \
        the end.\n\n## Routes\n"
        .to_owned();
    for (method, path, operation) in operations(&document) {
        let _ = write!(
            page,
            "\n### `{method} {path}`\n\n{}\n",
            sentence(text(operation, "summary"))
        );
        let description = text(operation, "description");
        if !description.is_empty() {
            let _ = write!(page, "\n{description}\n");
        }
        let parameters = list(operation, "parameters");
        if !parameters.is_empty() {
            page.push_str("\n| Parameter | In | Meaning |\n|---|---|---|\n");
        }
        for parameter in parameters {
            let (name, place) = (text(parameter, "name"), text(parameter, "in"));
            let _ = writeln!(
                page,
                "| `{name}` | {place} | {} |",
                cell(text(parameter, "description"))
            );
        }
        write_bodies(&mut page, operation);
        page.push_str("\n| Status | Answer |\n|---|---|\n");
        for (status, answer) in operation["responses"].as_object().unwrap_or(&Map::new()) {
            let _ = writeln!(page, "| {status} | {} |", cell(text(answer, "description")));
        }
    }
    page.push_str("\n## Error codes\n\nThe `type` of an error is `urn:marea:problem:<code>`.\n\n| Status | Code | Meaning |\n|---|---|---|\n");
    for code in ERROR_CODES {
        let _ = writeln!(
            page,
            "| {} | `{}` | {} |",
            code.status,
            code.code,
            cell(code.meaning)
        );
    }
    check_page("docs/reference/http-api.md", &page);
}

fn sentence(summary: &str) -> String {
    let full = summary.ends_with('.');
    if full {
        summary.to_owned()
    } else {
        format!("{summary}.")
    }
}

fn write_bodies(page: &mut String, operation: &Value) {
    let Some(formats) = operation["requestBody"]["content"].as_object() else {
        return;
    };
    let formats = formats
        .keys()
        .map(|format| format!("`{format}`"))
        .collect::<Vec<_>>()
        .join(", ");
    let description = sentence(text(&operation["requestBody"], "description"));
    let _ = write!(page, "\nBody ({formats}): {description}\n");
}
