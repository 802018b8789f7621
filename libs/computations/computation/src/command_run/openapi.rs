//! Describes a [`CommandRun`] as one object. A derived schema would have two parts that refuse each other's fields.

use pieces::RunOptions;
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{RefOr, Schema},
};

use super::CommandRun;

/// A computation that runs one command for each piece.
///
/// The pieces come from `range`, `split`, `from`, `each` or `grid`, or from files of the upload with the role `each`, `lines`,
/// `rows` or `chunks`.
#[derive(ToSchema)]
#[expect(dead_code, reason = "only the schema is used")]
struct OwnFields {
    /// Name of the task. The names of its objects begin with it.
    #[schema(pattern = "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$", example = "primes")]
    name: String,
    /// Container image in which the commands run. Its entry point is not used.
    #[schema(example = "python:3.15-slim")]
    image: String,
}

impl PartialSchema for CommandRun {
    fn schema() -> RefOr<Schema> {
        let (RefOr::T(Schema::Object(mut own)), RefOr::T(Schema::Object(options))) =
            (OwnFields::schema(), RunOptions::schema())
        else {
            unreachable!("the schema of a struct is an object");
        };
        own.properties.extend(options.properties);
        own.additional_properties = options.additional_properties;
        own.into()
    }
}

impl ToSchema for CommandRun {
    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        RunOptions::schemas(schemas);
    }
}
