//! Tests with the sample task in `docs/samples/swj`, which `marea up --demo` applies.

use std::{fs, path::Path, time::Instant};

use manifests::{Defaults, ParsedObjects, Rendering, check_syntax, parse_objects, render, to_yaml};
use task_model::{SourceFile, TaskId, Tenant, access::Policy};
use uuid::Uuid;

fn sample() -> Vec<SourceFile> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/samples/swj");
    let file = |name: &str| SourceFile {
        name: name.into(),
        content: fs::read_to_string(folder.join(name)).expect("the sample is there"),
    };
    ["joiner.yaml", "splitter.yaml", "worker.yaml"]
        .map(file)
        .into()
}

fn rendering(tenant: &Tenant) -> Rendering {
    render(&sample(), tenant, TaskId::from(Uuid::nil()), Defaults::Add)
}

#[test]
fn the_sample_has_five_objects_and_its_worker_gets_an_autoscaler() {
    let Rendering { problems, rendered } = rendering(&Tenant::local());
    assert_eq!(problems, [], "the sample is clean");
    let rendered = rendered.expect("the sample is accepted");
    assert_eq!((sample().len(), rendered.objects.len()), (3, 6));
    assert_eq!(rendered.added[0], "HPA worker: 3 to 15 pods, 70 % CPU");
    let restricted = Tenant {
        policy: Policy::Restricted,
        ..Tenant::local()
    };
    assert!(rendering(&restricted).rendered.is_some());
}

#[test]
fn rendered_manifests_survive_a_round_trip_through_yaml() {
    let rendered = rendering(&Tenant::local())
        .rendered
        .expect("the sample is accepted");
    for object in rendered.objects {
        let file = SourceFile {
            name: "r.yaml".into(),
            content: to_yaml(&object.manifest),
        };
        assert_eq!(
            parse_objects(&file),
            ParsedObjects {
                objects: vec![object.manifest],
                is_complete: true
            }
        );
    }
}

/// Prints the time per rendering. The limit allows for an unoptimized build.
#[test]
fn the_sample_renders_within_50_ms() {
    let (files, tenant) = (sample(), Tenant::local());
    assert!(check_syntax(&files).is_empty());
    let rounds = 200;
    let began = Instant::now();
    for _ in 0..rounds {
        assert!(
            render(&files, &tenant, TaskId::from(Uuid::nil()), Defaults::Add)
                .rendered
                .is_some()
        );
    }
    let each = began.elapsed() / rounds;
    testkit::compare_speed(
        "rendering the sample",
        each,
        std::time::Duration::from_millis(50),
    );
}
