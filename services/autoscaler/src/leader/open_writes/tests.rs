use scaling::WorkloadKind;

use super::*;

fn workload(name: &str) -> WorkloadRef {
    WorkloadRef {
        kind: WorkloadKind::Deployment,
        namespace: "shop".into(),
        name: name.into(),
    }
}

#[test]
fn the_next_leader_finds_writes_without_a_response() {
    let writes = OpenWrites::default();
    let (answered, unanswered) = (writes.add(&workload("a")), writes.add(&workload("b")));
    answered.finish();
    drop(unanswered);
    let mut lease = Lease::default();
    writes.annotate_lease(&mut lease);
    assert_eq!(OpenWrites::from_lease(&lease).list(), [workload("b")]);
}

#[test]
fn a_lease_without_writes_is_read_as_empty() {
    assert!(OpenWrites::from_lease(&Lease::default()).list().is_empty());
}
