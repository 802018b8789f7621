//! Validation as in the API server: types, required fields, names, immutable fields.

mod alternatives;
mod fields;
mod immutable;
mod kinds;
mod schema_check;

use std::collections::BTreeSet;

use schema::kinds::NameRule;
use serde_json::Value;

use super::names;
use crate::{
    failure::{Cause, Failure},
    json::text,
    resource::Resource,
};

pub(super) use schema_check::{check_base64, check_declared, check_types};

/// Answers 400 with every field that the schema does not have, in the words of strict decoding.
pub(super) fn refuse_unknown_fields(resource: &Resource, object: &Value) -> Result<(), Failure> {
    let unknown = schema_check::find_unknown_fields(resource, object);
    if unknown.is_empty() {
        return Ok(());
    }
    let texts: Vec<String> = unknown
        .iter()
        .map(|f| format!("unknown field {:?}", f.trim_start_matches('.')))
        .collect();
    Err(Failure::bad_request(format!(
        "{} in version {:?} cannot be handled as a {}: strict decoding error: {}",
        resource.kind,
        resource.version,
        resource.kind,
        texts.join(", ")
    )))
}

/// Returns the errors of a new object.
pub(super) fn validate_new(resource: &Resource, object: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    validate_name(resource, object, &mut causes);
    fields::check_metadata(object, &mut causes);
    validate_content(resource, object, &mut causes);
    causes
}

/// Returns the errors of a changed object.
pub(super) fn validate_change(
    resource: &Resource,
    subresource: &str,
    live: &Value,
    new: &Value,
) -> Vec<Cause> {
    let mut causes = Vec::new();
    if matches!(subresource, "status" | "binding") {
        return causes;
    }
    fields::check_metadata(new, &mut causes);
    immutable::check_unchanged(resource, live, new, &mut causes);
    validate_content(resource, new, &mut causes);
    causes
}

fn validate_content(resource: &Resource, object: &Value, causes: &mut Vec<Cause>) {
    schema_check::check_required(resource, object, causes);
    if let Some(template) = resource.template {
        fields::check_pod(resource, object, template, causes);
    }
    kinds::check_kind(resource, object, causes);
    // Several checks may find the same error.
    let mut seen = BTreeSet::new();
    causes.retain(|c| seen.insert((c.reason, c.field.clone())));
}

fn validate_name(resource: &Resource, object: &Value, causes: &mut Vec<Cause>) {
    let name = text(object, "metadata.name");
    if name.is_empty() {
        causes.push(Cause::required(
            "metadata.name",
            "name or generateName is required",
        ));
        return;
    }

    let (fits, format_name) = match resource.names {
        NameRule::Label => (names::is_label(name), "a lowercase RFC 1123 label"),
        NameRule::Label1035 => (names::is_service_name(name), "a DNS-1035 label"),
        NameRule::PathSegment => (names::is_path_segment(name), "a path segment"),
        NameRule::Subdomain | NameRule::ShortSubdomain(_) => {
            (names::is_subdomain(name), "a lowercase RFC 1123 subdomain")
        }
    };
    if !fits {
        let detail =
            format!("{format_name} must consist of lower case alphanumeric characters or '-'");
        causes.push(Cause::invalid("metadata.name", &name.into(), &detail));
    }

    let limit = if let NameRule::ShortSubdomain(limit) = resource.names {
        limit
    } else {
        253
    };
    if name.len() > limit {
        let detail = format!("must be no more than {limit} characters");
        causes.push(Cause::invalid("metadata.name", &name.into(), &detail));
    }
}
