//! Rules by which the parts of an object are merged and owned.

use schema::{ListType, Primitive, TypeSchema, ValueSchema};
use serde_json::{Map, Value};

/// Rule for one part of an object, from the schema.
#[derive(Debug, Clone, Copy)]
pub(crate) enum MergeRule {
    /// Owned and replaced as a whole: a scalar, or an atomic list or map.
    Leaf,
    /// Fields of a named type.
    Struct(&'static TypeSchema),
    /// A map with any keys, and values of one schema.
    Map(&'static ValueSchema),
    /// Without a schema: a map is merged by its keys, and anything else is a leaf.
    Free,
    /// A list of unique scalars.
    Set,
    /// A list whose items are identified by keys.
    Keyed(&'static ValueSchema, &'static [String]),
}

impl MergeRule {
    /// Returns the rule for a type.
    pub(crate) fn for_type(ty: &'static TypeSchema) -> Self {
        if ty.atomic {
            Self::Leaf
        } else {
            Self::Struct(ty)
        }
    }

    /// Returns the rule for an actual value, which only matters without a schema.
    pub(crate) fn given(self, value: Option<&Value>) -> Self {
        if matches!(self, Self::Free) && value.is_some_and(|value| !value.is_object()) {
            Self::Leaf
        } else {
            self
        }
    }

    fn for_value(schema: &'static ValueSchema) -> Self {
        if schema.atomic {
            return Self::Leaf;
        }
        if let Some(ty) = schema.referenced_type() {
            return Self::for_type(ty);
        }

        match (schema.primitive, schema.list) {
            (Some(Primitive::Map), _) => Self::Map(
                schema
                    .values
                    .as_deref()
                    .expect("a map has a schema of values"),
            ),
            (Some(Primitive::List), Some(ListType::Set)) => Self::Set,
            (Some(Primitive::List), Some(ListType::Map)) => Self::Keyed(
                schema
                    .items
                    .as_deref()
                    .expect("a list has a schema of items"),
                &schema.keys,
            ),
            _ => Self::Leaf,
        }
    }

    /// Returns the rule for a field; fields that the schema does not have are leaves.
    pub(crate) fn field(self, name: &str) -> Self {
        match self {
            Self::Struct(ty) if ty.is_open => {
                ty.fields.get(name).map_or(Self::Free, Self::for_value)
            }
            Self::Free => Self::Free,
            Self::Struct(ty) => ty.fields.get(name).map_or(Self::Leaf, Self::for_value),
            Self::Map(values) => Self::for_value(values),
            _ => Self::Leaf,
        }
    }

    /// Returns the rule for a list's items.
    pub(crate) fn item(self) -> Self {
        match self {
            Self::Keyed(item, _) => Self::for_value(item),
            _ => Self::Leaf,
        }
    }

    /// Returns true if the schema has the field. Such a field is not owned separately from its content.
    pub(crate) fn has_field(self, field: &str) -> bool {
        matches!(self, Self::Struct(ty) if ty.fields.contains_key(field))
    }

    pub(crate) fn is_list(self) -> bool {
        matches!(self, Self::Set | Self::Keyed(..))
    }

    /// Returns the path element of a list's item in `fieldsV1`.
    pub(crate) fn path_element(self, item: &Value) -> Result<String, String> {
        match self {
            Self::Set if item.is_object() || item.is_array() || item.is_null() => {
                Err("associative list without keys has an element that's not a scalar".to_owned())
            }
            Self::Set => Ok(format!("v:{item}")),
            Self::Keyed(schema, keys) => keyed_element(schema, keys, item),
            _ => Err("invalid indexing of non-associative list".to_owned()),
        }
    }
}

fn keyed_element(
    schema: &'static ValueSchema,
    keys: &'static [String],
    item: &Value,
) -> Result<String, String> {
    let Some(fields) = item.as_object() else {
        return Err("associative list with keys may not have non-map elements".to_owned());
    };

    let mut found: Vec<(&String, &Value)> = keys
        .iter()
        .filter_map(|key| {
            let value = match fields.get(key) {
                Some(value) => value,
                None => schema
                    .referenced_type()?
                    .fields
                    .get(key)?
                    .default
                    .as_ref()?,
            };
            Some((key, value))
        })
        .collect();

    if found.is_empty() {
        let keys = keys
            .iter()
            .map(|k| format!("{k:?}"))
            .collect::<Vec<_>>()
            .join(" ");
        return Err(format!(
            "associative list with keys has an element that omits all key fields [{keys}] \
             (and doesn't have default values for any key fields)"
        ));
    }

    found.sort_by_key(|(key, _)| *key);
    let map: Map<String, Value> = found
        .into_iter()
        .map(|(k, v)| (k.clone(), v.clone()))
        .collect();
    Ok(format!("k:{}", Value::Object(map)))
}

/// Formats a path element as in the API server's messages.
pub(crate) fn format_element(element: &str) -> String {
    let (kind, rest) = element.split_at(2.min(element.len()));
    match kind {
        "f:" => format!(".{rest}"),
        "v:" => format!("[={rest}]"),
        _ => {
            let keys: Map<String, Value> = serde_json::from_str(rest).unwrap_or_default();
            let keys: Vec<String> = keys.iter().map(|(k, v)| format!("{k}={v}")).collect();
            format!("[{}]", keys.join(","))
        }
    }
}
