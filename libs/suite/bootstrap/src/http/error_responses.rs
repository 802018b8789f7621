//! Error responses for the API documentation, to be listed in `responses(…)`.
//!
//! An error response names only its status and description. The document gets the body of all of them from this module.

use std::collections::BTreeMap;

use task_model::api::ProblemDetails;
use utoipa::{
    PartialSchema as _, ToSchema as _,
    openapi::{Content, OpenApi, PathItem, Ref, RefOr, Response},
};

#[cfg(test)]
mod tests;

/// Responses by status.
pub type Responses = BTreeMap<String, RefOr<Response>>;

/// Defines types that stand for error responses which several operations share. In `responses(…)`, a later entry
/// replaces an earlier one with the same status.
#[macro_export]
macro_rules! error_responses {
    ($($(#[$doc:meta])* $visibility:vis $name:ident { $($status:literal => $description:literal),+ $(,)? })+) => {$(
        $(#[$doc])*
        $visibility enum $name {}

        impl ::utoipa::IntoResponses for $name {
            fn responses() -> $crate::http::error_responses::Responses {
                $crate::http::error_responses::describe_errors(&[$(($status, $description)),+])
            }
        }
    )+};
}

error_responses! {
    /// Response of operations with a parameter or a body.
    pub Invalid { 400 => "A parameter or the body is invalid." }

    /// Responses of operations that need a scope.
    pub Denied {
        401 => "The token is missing or invalid.",
        403 => "The token lacks the scope.",
        503 => "A server does not answer; try again.",
    }

    /// Response of operations on a single item.
    pub Absent { 404 => "Nothing has this name or id." }

    /// Responses of operations with a body.
    pub RefusedBody {
        408 => "The body arrived too slowly.",
        413 => "The body is too large.",
        415 => "The media type of the body is not supported.",
    }
}

/// Returns responses with these statuses and descriptions.
pub fn describe_errors(errors: &[(u16, &str)]) -> Responses {
    errors
        .iter()
        .map(|&(status, description)| (status.to_string(), RefOr::T(Response::new(description))))
        .collect()
}

/// Adds [`ProblemDetails`] as the body of every error response that names no other.
pub fn add_error_bodies(api: &mut OpenApi) {
    let operations = api.paths.paths.values_mut().flat_map(|path| {
        let PathItem {
            get,
            put,
            post,
            delete,
            options,
            head,
            patch,
            ..
        } = path;
        [get, put, post, delete, options, head, patch]
            .into_iter()
            .flatten()
    });

    let mut is_used = false;
    for (status, response) in operations.flat_map(|operation| &mut operation.responses.responses) {
        if let RefOr::T(response) = response
            && status.starts_with(['4', '5'])
            && response.content.is_empty()
        {
            let body = Content::new(Some(Ref::from_schema_name(ProblemDetails::name())));
            response
                .content
                .insert("application/problem+json".to_owned(), RefOr::T(body));
            is_used = true;
        }
    }

    if is_used {
        let mut schemas = vec![(
            ProblemDetails::name().into_owned(),
            ProblemDetails::schema(),
        )];
        ProblemDetails::schemas(&mut schemas);
        api.components
            .get_or_insert_default()
            .schemas
            .extend(schemas);
    }
}
