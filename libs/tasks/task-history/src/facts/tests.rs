use task_model::ObjectRef;

use super::*;
use crate::create_outcome;

fn object(message: String) -> ObjectStatus {
    let (namespace, api_version, kind, name) = ("n".into(), "v1".into(), "Pod".into(), "a".into());
    let object = ObjectRef {
        namespace,
        api_version,
        kind,
        name,
    };
    ObjectStatus {
        object,
        health: Health::Degraded,
        reason: "Error".into(),
        message,
        since: None,
    }
}

#[test]
fn an_outcome_with_long_messages_fits_into_one_fact() {
    let objects = |bytes| vec![object("x".repeat(bytes)), object("y".into())];
    for (bytes, messages) in [(MAX_OBJECT_BYTES / 2, 2), (MAX_OBJECT_BYTES, 0)] {
        let outcome = Outcome {
            objects: objects(bytes),
            ..create_outcome(Ending::Failed)
        };
        let facts = create_outcome_bodies(&outcome);
        let [FactBody::Failed { objects, .. }] = facts.as_slice() else {
            panic!("{facts:?}")
        };
        assert_eq!(objects.len(), 2);
        assert_eq!(
            objects.iter().filter(|o| !o.message.is_empty()).count(),
            messages
        );
    }
}

#[test]
fn a_revert_has_two_facts_in_order() {
    let outcome = Outcome {
        live: Some(1),
        observed_version: 7,
        ..create_outcome(Ending::Reverted)
    };
    let facts = create_outcome_bodies(&outcome);
    assert_eq!(
        facts.iter().map(FactBody::type_name).collect::<Vec<_>>(),
        ["task.failed", "task.reverted"]
    );
    assert_eq!(
        facts[1],
        FactBody::Reverted {
            to: 1,
            observed_version: 7,
            kept: outcome.kept
        }
    );
}
