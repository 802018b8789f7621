//! Explains what became of the volume claims of a deleted task.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    ui::{Tone, Ui, escape_controls},
};
use task_model::{ObjectRef, Problem, status::CLAIM_DELETED};

/// Prints which volume claims were deleted with a task, and how to delete the others, if the output is for people.
pub fn print_explanation(kept: &[ObjectRef], warnings: &[Problem], ui: &mut Ui) -> CommandResult {
    if !matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
        return Ok(());
    }
    for deleted in warnings
        .iter()
        .filter(|warning| warning.code == CLAIM_DELETED)
    {
        ui.print_line(escape_controls(&format!(
            "{} {}",
            deleted.object, deleted.message
        )))?;
    }
    Ok(explain_claims(kept).map_or(Ok(()), |text| ui.print_line(ui.paint(Tone::Dim, text)))?)
}

fn explain_claims(kept: &[ObjectRef]) -> Option<String> {
    let claims: Vec<&ObjectRef> = kept
        .iter()
        .filter(|object| object.kind == "PersistentVolumeClaim")
        .collect();
    let delete = |claims: &[&ObjectRef]| {
        let names: Vec<&str> = claims.iter().map(|claim| claim.name.as_str()).collect();
        claims.first().map(|first| {
            format!(
                "kubectl delete pvc -n {} {}",
                first.namespace,
                names.join(" ")
            )
        })
    };
    let commands: Vec<String> = claims
        .chunk_by(|a, b| a.namespace == b.namespace)
        .filter_map(delete)
        .collect();
    (!commands.is_empty()).then(|| {
        format!(
            "these volume claims are kept, because they may hold data; delete them with: {}\n\
             (on the simulated cluster they are empty, and can stay)",
            commands.join("; ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kept_volume_claims_are_explained_with_the_command_that_deletes_them() {
        let object = |namespace: &str, kind: &str, name: &str| {
            let (namespace, kind, name) = (namespace.to_owned(), kind.to_owned(), name.to_owned());
            ObjectRef {
                namespace,
                kind,
                name,
                ..ObjectRef::default()
            }
        };
        let claim = |namespace: &str, name: &str| object(namespace, "PersistentVolumeClaim", name);
        let settings = object("default", "ConfigMap", "settings");
        assert_eq!(explain_claims(std::slice::from_ref(&settings)), None);
        let kept = [
            settings,
            claim("default", "data-db-0"),
            claim("default", "data-db-1"),
            claim("jobs", "data-q-0"),
        ];
        let text = explain_claims(&kept).expect("claims");
        let commands = "kubectl delete pvc -n default data-db-0 data-db-1; kubectl delete pvc -n jobs data-q-0\n";
        assert!(
            text.contains("because they may hold data") && text.contains(commands),
            "{text}"
        );
    }
}
