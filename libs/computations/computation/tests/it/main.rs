//! Checks the written manifests with the code that checks them on the server.

use std::{fs, path::Path};

use computation::{
    Computation, InputFile, JobStart, Part, PartContainer, is_computation, read_manifests,
    write_manifests, write_next_run,
};
use manifests::{Defaults, Rendering, parse_objects, render};
use serde_json::Value;
use task_model::{Problem, SourceFile, TaskId, TaskServer, Tenant, access::Policy};

fn computation() -> Computation {
    let json = r#"{
        "name": "pi", "image": "ghcr.io/marea/swj:0.1.0", "split": "split", "work": "work -v", "join": "join",
        "workers": "3..15", "set": {"SAMPLES": "10000000", "N": "no", "TEXT": "a: b\n# c\n"},
        "cpu": "500m", "memory": "1Gi", "gpu": 1, "time_limit": "2h", "needs": ["rabbitmq", "storage"]
    }"#;
    let text = InputFile {
        name: "points.csv".to_owned(),
        content: b"x,y\r\n1,2\r\n".to_vec(),
    };
    let image = InputFile {
        name: "map.png".to_owned(),
        content: vec![0x89, 0xff, 0, 1],
    };
    Computation {
        inputs: vec![text, image],
        ..serde_json::from_str(json).expect("a computation")
    }
}

fn files(computation: &Computation) -> Vec<SourceFile> {
    write_manifests(computation).expect("a valid computation")
}

/// Returns the objects as submitted.
fn objects(computation: &Computation) -> Vec<Value> {
    list_objects(&files(computation))
}

fn list_objects(files: &[SourceFile]) -> Vec<Value> {
    files
        .iter()
        .flat_map(|file| parse_objects(file).objects)
        .collect()
}

fn find<'o>(objects: &'o [Value], name: &str) -> &'o Value {
    objects
        .iter()
        .find(|object| object["metadata"]["name"] == name)
        .unwrap_or_else(|| panic!("no {name}"))
}

#[test]
fn the_manifests_have_no_problem_under_any_policy() {
    let all = computation();
    let without_queue = Computation {
        needs: Some([TaskServer::Redis].into()),
        ..all.clone()
    };
    let alone = Computation {
        needs: Some([].into()),
        workers: "2".parse().expect("a number"),
        ..all.clone()
    };
    for policy in [Policy::Restricted, Policy::Baseline, Policy::Privileged] {
        let tenant = Tenant {
            policy,
            ..Tenant::local()
        };
        for (computation, defaults) in [
            (&all, Defaults::Add),
            (&all, Defaults::Omit),
            (&without_queue, Defaults::Add),
            (&alone, Defaults::Add),
        ] {
            let Rendering { problems, rendered } =
                render(&files(computation), &tenant, TaskId::new(), defaults);
            assert_eq!(problems, Vec::<Problem>::new(), "{policy:?}");
            assert_eq!(Some(rendered.expect("accepted").needs), computation.needs);
        }
    }
}

#[test]
fn the_manifests_contain_what_the_computation_says() {
    let objects = objects(&computation());
    let settings = &find(&objects, "pi-settings")["data"];
    assert_eq!(
        (&settings["SAMPLES"], &settings["N"]),
        (&"10000000".into(), &"no".into())
    );
    assert_eq!(settings["TEXT"], "a: b\n# c\n");
    let input = find(&objects, "pi-input");
    assert_eq!(
        (
            &input["data"]["points.csv"],
            &input["binaryData"]["map.png"]
        ),
        (&"x,y\r\n1,2\r\n".into(), &"if8AAQ==".into())
    );
    let (splitter, joiner) = (
        &find(&objects, "pi-splitter")["spec"],
        find(&objects, "pi-joiner"),
    );
    assert_eq!(
        (
            &splitter["backoffLimit"],
            &splitter["activeDeadlineSeconds"]
        ),
        (&3.into(), &7200.into())
    );
    assert_eq!(
        joiner["metadata"]["annotations"]["marea.dev/depends-on"],
        "Job/pi-splitter"
    );
    let worker = &find(&objects, "pi-worker")["spec"];
    let container = &worker["template"]["spec"]["containers"][0];
    assert_eq!(
        (&worker["replicas"], &container["args"][1]),
        (&3.into(), &"-v".into())
    );
    assert_eq!(worker["strategy"]["type"], "Recreate");
    assert_eq!(
        container["resources"]["limits"],
        serde_json::json!({"memory": "1Gi", "nvidia.com/gpu": 1})
    );
    assert_eq!(
        splitter["template"]["spec"]["containers"][0]["resources"]["limits"].get("nvidia.com/gpu"),
        None
    );
}

#[test]
fn workers_are_scaled_by_their_queue_or_else_by_their_cpu_use() {
    let autoscalers = |computation: &Computation| {
        let rendered = render(
            &files(computation),
            &Tenant::local(),
            TaskId::new(),
            Defaults::Add,
        )
        .rendered
        .expect("accepted");
        let own = rendered.objects.into_iter().map(|object| object.manifest);
        own.filter(|object| object["kind"] == "HorizontalPodAutoscaler")
            .collect::<Vec<_>>()
    };
    let all = computation();
    assert_eq!(autoscalers(&all), Vec::<Value>::new());
    let rules = find(&objects(&all), "pi-scaling")["data"]["rules.yaml"].clone();
    assert!(
        rules
            .as_str()
            .is_some_and(|text| text.contains("{min: 0, max: 15, min_when_active: 3}")),
        "{rules}"
    );
    let without_queue = Computation {
        needs: Some([TaskServer::Storage].into()),
        ..all
    };
    let spec = &autoscalers(&without_queue)[0]["spec"];
    assert_eq!(
        (&spec["minReplicas"], &spec["maxReplicas"]),
        (&3.into(), &15.into())
    );
    let fixed = Computation {
        workers: "4".parse().expect("a number"),
        ..without_queue
    };
    assert_eq!(autoscalers(&fixed), Vec::<Value>::new());
}

#[test]
fn a_computation_is_read_back_from_its_manifests() {
    let all = computation();
    let own_image = Part::Container(PartContainer {
        image: "b:1".to_owned(),
        ..PartContainer::default()
    });
    let fixed = "4".parse().expect("a number");
    for expected in [
        Computation {
            work: own_image,
            time_limit: Some("90s".to_owned()),
            ..all.clone()
        },
        Computation {
            needs: Some([TaskServer::Redis].into()),
            inputs: vec![],
            cpu: None,
            memory: None,
            ..all.clone()
        },
        Computation {
            needs: Some([].into()),
            workers: fixed,
            gpu: 0,
            set: [].into(),
            time_limit: None,
            ..all.clone()
        },
        all,
    ] {
        assert_eq!(read_manifests(&files(&expected)), Some(expected));
    }
}

#[test]
fn the_files_of_a_computation_may_be_sorted_or_joined() {
    let computation = computation();
    let mut files = files(&computation);
    let joined: String = files
        .iter()
        .map(|file| format!("---\n# {}\n{}", file.name, file.content))
        .collect();
    files.sort_by(|a, b| a.name.cmp(&b.name));
    for files in [
        files,
        vec![SourceFile {
            name: "pi.yaml".to_owned(),
            content: joined,
        }],
    ] {
        assert!(is_computation(&computation.name, &files));
        assert_eq!(read_manifests(&files).as_ref(), Some(&computation));
    }
}

#[test]
fn a_run_starts_again_if_another_one_or_a_failure_came_before_it() {
    let (first, other) = (
        computation(),
        Computation {
            set: [].into(),
            ..computation()
        },
    );
    let write = |computation: &Computation, last: &[SourceFile], start: &str| {
        let start = JobStart {
            text: Some(start.to_owned()),
            after_workers: true,
        };
        write_next_run(computation, last, start).expect("a valid computation")
    };
    let earliest = files(&first);
    assert_eq!(
        write(&first, &earliest, "a"),
        earliest,
        "nothing has changed"
    );
    let second = write(&other, &earliest, "b");
    let third = write(&first, &second, "c");
    let jobs = |files: &[SourceFile]| [files[1].content.clone(), files[3].content.clone()];
    assert_ne!(jobs(&third), jobs(&earliest));
    assert_eq!(
        third[2], earliest[2],
        "the workers find the pieces of the earlier run"
    );
    let splitter = |files: &[SourceFile]| {
        find(&list_objects(files), "pi-splitter")["metadata"]["annotations"].clone()
    };
    assert_eq!(splitter(&earliest)["marea.dev/depends-on"], Value::Null);
    assert_eq!(
        splitter(&third)["marea.dev/depends-on"],
        "Deployment/pi-worker"
    );
    assert_eq!(write(&first, &third, "d"), third);
    // Without a last run that was successful.
    assert_ne!(jobs(&write(&first, &[], "e")), jobs(&third));
    assert_eq!(read_manifests(&third), Some(first));
}

#[test]
fn a_splitter_waits_for_earlier_workers_only_after_another_one_has_completed() {
    let (first, other) = (
        computation(),
        Computation {
            set: [].into(),
            ..computation()
        },
    );
    let write =
        |computation: &Computation, last: &[SourceFile], text: &str, after_workers: bool| {
            let start = JobStart {
                text: Some(text.to_owned()),
                after_workers,
            };
            write_next_run(computation, last, start).expect("a valid computation")
        };
    let dependency = |files: &[SourceFile]| {
        find(&list_objects(files), "pi-splitter")["metadata"]["annotations"]["marea.dev/depends-on"]
            .clone()
    };
    let after_failure = write(&first, &[], "a", false);
    assert_eq!(dependency(&after_failure), Value::Null);
    assert_eq!(read_manifests(&after_failure), Some(first.clone()));
    assert_eq!(
        write(&first, &after_failure, "b", true),
        after_failure,
        "nothing has changed"
    );
    let waiting = write(&other, &after_failure, "c", true);
    assert_eq!(dependency(&waiting), "Deployment/pi-worker");
    assert_eq!(
        dependency(&write(&first, &waiting, "d", false)),
        "Deployment/pi-worker",
        "the last one still waits"
    );
}

#[test]
fn manifests_that_a_person_has_changed_are_no_computation() {
    let mut files = files(&computation());
    files[3].content = files[3].content.replace("# Joiner", "# My joiner");
    assert_eq!(
        read_manifests(&files),
        Some(computation()),
        "comments do not count"
    );
    files[3].content = files[3]
        .content
        .replace("backoffLimit: 3", "backoffLimit: 9");
    assert_eq!(read_manifests(&files), None);
    assert_eq!(read_manifests(&files[1..]), None);
    assert_eq!(read_manifests(&[]), None);
}

#[test]
fn the_sample_task_follows_its_queue_like_a_computation() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/samples/swj");
    let names = [
        "joiner.yaml",
        "splitter.yaml",
        "worker.yaml",
        "real-cluster/scaling.yaml",
    ];
    let read = |name: &str| SourceFile {
        name: name.to_owned(),
        content: fs::read_to_string(folder.join(name)).expect("the sample is there"),
    };
    let sample = names.map(read);
    let Rendering { problems, rendered } =
        render(&sample, &Tenant::local(), TaskId::new(), Defaults::Add);
    assert_eq!(problems, Vec::<Problem>::new());
    let kinds = rendered
        .expect("accepted")
        .objects
        .into_iter()
        .map(|object| object.manifest["kind"].clone());
    assert!(
        !kinds
            .collect::<Vec<_>>()
            .contains(&"HorizontalPodAutoscaler".into())
    );

    // Comments may differ.
    let list_lines = |text: &str| -> Vec<String> {
        text.lines()
            .filter(|line| !line.trim_start().starts_with('#'))
            .map(str::to_owned)
            .collect()
    };
    let objects = objects(&computation());
    let expected = find(&objects, "pi-scaling")["data"]["rules.yaml"]
        .as_str()
        .expect("rules")
        .to_owned();
    let expected = expected
        .replace("name: pi-worker", "name: worker")
        .replace("name: pi\n", "name: worker\n");
    let rules = parse_objects(&sample[3]).objects[0]["data"]["rules.yaml"]
        .as_str()
        .expect("rules")
        .to_owned();
    assert_eq!(list_lines(&rules), list_lines(&expected));
}
