//! Warns if files in a volume overlap.

use crate::{field::Field, report::Report};

/// Warns about files in the same volume that hide each other.
pub fn check(spec: &Field<'_>, report: &mut Report) {
    for volume in spec.list("volumes") {
        for source in ["configMap", "secret", "downwardAPI"] {
            warn_overlaps(
                &volume
                    .get(source)
                    .map(|s| listed_paths(&s))
                    .unwrap_or_default(),
                report,
            );
        }

        let sources = volume
            .get("projected")
            .map(|p| p.list("sources"))
            .unwrap_or_default();
        for empty in sources
            .iter()
            .filter(|s| s.node.entries().iter().all(|e| e.value.is_null()))
        {
            report.warn(
                empty,
                "ignored",
                "the source is empty; add one, for example configMap, or remove the item",
            );
        }
        warn_overlaps(
            &sources.iter().flat_map(projected_paths).collect::<Vec<_>>(),
            report,
        );
    }
}

fn listed_paths<'n>(source: &Field<'n>) -> Vec<Field<'n>> {
    source
        .list("items")
        .iter()
        .filter_map(|item| item.get("path"))
        .collect()
}

/// Returns the file paths in one source of a projected volume.
fn projected_paths<'n>(source: &Field<'n>) -> Vec<Field<'n>> {
    let listed = ["configMap", "secret", "downwardAPI"]
        .iter()
        .filter_map(|kind| source.get(kind));
    let mut paths = listed
        .flat_map(|inner| listed_paths(&inner))
        .collect::<Vec<_>>();

    let own: [(&str, &[&str]); 3] = [
        ("serviceAccountToken", &["path"]),
        ("clusterTrustBundle", &["path"]),
        (
            "podCertificate",
            &["certificateChainPath", "keyPath", "credentialBundlePath"],
        ),
    ];
    for (kind, keys) in own {
        if let Some(inner) = source.get(kind) {
            paths.extend(keys.iter().filter_map(|key| inner.get(key)));
        }
    }
    paths
}

fn warn_overlaps(paths: &[Field<'_>], report: &mut Report) {
    let text = |field: &Field<'_>| {
        format!(
            "{}/",
            field.text().unwrap_or_default().trim_end_matches('/')
        )
    };

    for (i, path) in paths.iter().enumerate() {
        let own = text(path);
        let earlier = paths[..i].iter().find(|other| {
            let other = text(other);
            own.len() > 1 && other.len() > 1 && (own.starts_with(&other) || other.starts_with(&own))
        });
        if let Some(earlier) = earlier {
            let message = format!(
                "overlaps with {}, which hides one of the two files; change a path",
                earlier.path()
            );
            report.warn(path, "overlapping_paths", message);
        }
    }
}
