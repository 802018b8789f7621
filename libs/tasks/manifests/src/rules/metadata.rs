//! Validates names, labels and annotations.

use schema::kinds::NameRule;

use super::{Syntax, check_syntax_at};
use crate::{field::Field, names, object::Object, report::Report};

/// Total size of an object's annotations (`TotalAnnotationSizeLimitB`).
const MAX_ANNOTATIONS_BYTES: usize = 256 << 10;

pub fn check(object: &Object, report: &mut Report) {
    let root = object.root();
    check_name(object, &root, report);
    for metadata in object.all_metadata() {
        check_labels_and_annotations(&metadata, report);
    }
}

fn check_name(object: &Object, root: &Field<'_>, report: &mut Report) {
    let name = object.name();
    let metadata = root.get_or_absent("metadata");
    let field = metadata.get_or_absent("name");
    if name.is_empty() {
        if metadata.get("generateName").is_none() {
            report.error(&field, "missing_field", "every object needs metadata.name");
        }
        return;
    }

    // Names of roles and of some custom resources have colons. The cluster checks the rest.
    let rule = if object.kind.is_namespaced {
        object.kind.id.name_rule()
    } else {
        NameRule::PathSegment
    };
    check_syntax_at(&field, name, name_syntax(rule), report);

    if let NameRule::ShortSubdomain(max_length) = rule
        && name.len() > max_length
    {
        report.error(
            &field,
            "invalid_name",
            format!(
                "the name of a {} is limited to {max_length} characters; shorten it",
                object.kind.kind
            ),
        );
    }
}

fn name_syntax(rule: NameRule) -> Syntax {
    match rule {
        NameRule::Subdomain | NameRule::ShortSubdomain(_) => names::check_subdomain,
        NameRule::Label => names::check_label,
        NameRule::Label1035 => names::check_label_1035,
        NameRule::PathSegment => names::check_path_segment,
    }
}

fn check_labels_and_annotations(metadata: &Field<'_>, report: &mut Report) {
    check_labels(metadata, "labels", report);

    let mut bytes = 0;
    for (key, field) in metadata.map("annotations") {
        // Kubernetes validates annotation keys in lower case.
        check_syntax_at(
            &field,
            &key.to_ascii_lowercase(),
            names::check_qualified_name,
            report,
        );
        bytes += key.len() + field.text().map_or(0, str::len);
    }

    if bytes > MAX_ANNOTATIONS_BYTES {
        let field = metadata.get_or_absent("annotations");
        report.error(
            &field,
            "too_long",
            "the annotations are larger than 256 KiB in total; shorten or remove some",
        );
    }
}

/// Checks a map of labels: in metadata, a selector or a node selector.
pub fn check_labels(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    for (key, field) in parent.map(key) {
        check_syntax_at(&field, key, names::check_qualified_name, report);
        check_syntax_at(
            &field,
            field.text().unwrap_or_default(),
            names::check_label_value,
            report,
        );
    }
}
