//! Validates ConfigMaps, Secrets and PersistentVolumeClaims.

use base64::{Engine, engine::general_purpose::STANDARD};

use super::{check_syntax_at, resources, selector};
use crate::{
    field::Field, names, redaction_mark::REDACTED, report::Report,
    stand_in_check::report_redacted_value,
};

/// Total size of the values in a ConfigMap or Secret (`MaxSecretSize`).
const MAX_DATA_BYTES: usize = 1 << 20;

pub fn check_config_map(root: &Field<'_>, report: &mut Report) {
    check_keys(root, &["data", "binaryData"], report);
    for (key, field) in root.map("binaryData") {
        if root.get_path(&["data", key]).is_some() {
            report.error(
                &field,
                "duplicate",
                "the key is in both data and binaryData; keep one",
            );
        }
    }
}

pub fn check_secret(root: &Field<'_>, report: &mut Report) {
    check_keys(root, &["data", "stringData"], report);
    refuse_redacted_values(root, report);

    let kind = root.text_of("type").unwrap_or_default();
    let has = |key: &str| {
        ["data", "stringData"]
            .iter()
            .any(|m| root.get(m).is_some_and(|m| m.node.entry(key).is_some()))
    };
    let needed: &[&str] = match kind {
        "kubernetes.io/dockercfg" => &[".dockercfg"],
        "kubernetes.io/dockerconfigjson" => &[".dockerconfigjson"],
        "kubernetes.io/ssh-auth" => &["ssh-privatekey"],
        "kubernetes.io/tls" => &["tls.crt", "tls.key"],
        "kubernetes.io/basic-auth" if !has("username") && !has("password") => &["password"],
        _ => &[],
    };

    let data = root.get_or_absent("data");
    for key in needed.iter().filter(|k| !has(k)) {
        report.error(
            &data,
            "missing_field",
            format!("a Secret of type {kind} needs the key `{key}`"),
        );
    }
    if kind.starts_with("kubernetes.io/dockerc") {
        needed
            .iter()
            .for_each(|key| check_registry_json(root, key, report));
    }
}

fn refuse_redacted_values(root: &Field<'_>, report: &mut Report) {
    let annotations = root
        .get("metadata")
        .map(|metadata| metadata.map("annotations"))
        .unwrap_or_default();
    for (_, field) in [root.map("data"), root.map("stringData"), annotations]
        .into_iter()
        .flatten()
    {
        if field
            .text()
            .map(str::trim)
            .is_some_and(|text| text == REDACTED || text == STANDARD.encode(REDACTED))
        {
            report_redacted_value(&field, report);
        }
    }
}

fn check_registry_json(root: &Field<'_>, key: &str, report: &mut Report) {
    let Some((field, bytes)) = read_secret_value(root, key) else {
        return;
    };
    if !serde_json::from_slice::<serde_json::Value>(&bytes).is_ok_and(|v| v.is_object()) {
        let message = "the value is not a JSON object; use the file that `docker login` writes";
        report.error(&field, "registry_json", message);
    }
}

/// Returns the field of a Secret's key and its decoded value. `stringData` overrides `data`, as in the cluster.
pub fn read_secret_value<'n>(root: &Field<'n>, key: &str) -> Option<(Field<'n>, Vec<u8>)> {
    if let Some(field) = root.get_path(&["stringData", key]) {
        let bytes = field.text()?.as_bytes().to_vec();
        return Some((field, bytes));
    }
    let field = root.get_path(&["data", key])?;
    let bytes = STANDARD
        .decode(field.text()?.replace(['\n', '\r'], ""))
        .ok()?;
    Some((field, bytes))
}

fn check_keys(root: &Field<'_>, maps: &[&str], report: &mut Report) {
    let mut bytes = 0;
    for map in maps {
        let is_base64 = *map == "binaryData" || maps.contains(&"stringData") && *map == "data";
        for (key, field) in root.map(map) {
            check_syntax_at(&field, key, names::check_data_key, report);
            let text = field.text().unwrap_or_default();
            bytes += if is_base64 {
                decoded_length(text)
            } else {
                text.len()
            };
        }
    }

    if bytes > MAX_DATA_BYTES {
        let message = format!(
            "the values have {bytes} bytes in total, the limit is {MAX_DATA_BYTES}; split the object"
        );
        report.error(&root.get_or_absent("data"), "too_long", message);
    }
}

/// Returns the number of bytes that a base64 text stands for. The text may have line breaks, like the output of
/// `base64 FILE`.
fn decoded_length(text: &str) -> usize {
    text.bytes()
        .filter(|byte| !matches!(byte, b'\n' | b'\r' | b'='))
        .count()
        * 3
        / 4
}

/// Checks a PersistentVolumeClaim or a volume claim template.
pub fn check_claim(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else {
        return report.error(
            &root.absent("spec"),
            "missing_field",
            "a PersistentVolumeClaim needs `spec`",
        );
    };

    let modes = spec.list("accessModes");
    let is_for_one_pod = |mode: &Field<'_>| mode.text() == Some("ReadWriteOncePod");
    if modes.is_empty() {
        let message = "`accessModes` is required; add for example ReadWriteOnce";
        report.error(&spec.get_or_absent("accessModes"), "missing_field", message);
    } else if modes.iter().any(is_for_one_pod) && !modes.iter().all(is_for_one_pod) {
        let message = "ReadWriteOncePod cannot be combined with other access modes; keep one";
        report.error(&spec.get_or_absent("accessModes"), "one_only", message);
    }

    let storage = spec.get_path(&["resources", "requests", "storage"]);
    match storage.as_ref().map(|f| (f, resources::parse_amount(f))) {
        None => report.error(
            &spec.absent("resources"),
            "missing_field",
            "resources.requests.storage is required; add it",
        ),
        Some((field, Some(amount))) if amount.is_negative() || amount.is_zero() => {
            report.error(field, "out_of_range", "expected more than 0");
        }
        Some(_) => {}
    }

    if let Some(class) = spec
        .get("storageClassName")
        .filter(|c| c.text() != Some(""))
    {
        check_syntax_at(
            &class,
            class.text().unwrap_or_default(),
            names::check_subdomain,
            report,
        );
    }
    if let Some(found) = spec.get("selector") {
        selector::check(&found, report);
    }
}
