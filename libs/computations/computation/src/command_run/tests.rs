use serde_json::{Value, json};
use task_model::{Health, ObjectRef, ObjectStatus, api::PodLimits};

use super::{CommandRun, Installation, RunSpec, list_memories, looks_secret, read_run_spec};
use crate::FileRole;

/// Returns a valid computation in which these fields are replaced.
fn create_run(fields: &Value) -> CommandRun {
    let mut run = json!({"name": "primes", "image": "python:3.15-slim", "command": ["echo"], "range": "0..9"});
    for (name, value) in fields.as_object().expect("an object") {
        run[name.as_str()] = value.clone();
    }
    serde_json::from_value(run).expect("a computation")
}

fn create_spec(fields: &Value, limits: &PodLimits) -> RunSpec {
    let run = create_run(fields);
    let larger_memories = run.list_larger_memories(limits);
    RunSpec {
        run,
        start: 17,
        max_bytes: 1 << 30,
        earlier_task: None,
        larger_memories,
        has_packages: false,
    }
}

fn create_limits(mut limits: Value) -> PodLimits {
    for part in ["quota", "max", "min", "default_limit"] {
        limits
            .as_object_mut()
            .expect("an object")
            .entry(part)
            .or_insert(json!({}));
    }
    serde_json::from_value(limits).expect("limits")
}

/// Returns the pods of the coordinator and of the first workers.
fn write_pods(fields: &Value, installation: &Installation) -> [Value; 2] {
    let files = create_spec(fields, &installation.limits).write_manifests(installation);
    [0, 1].map(|file| {
        manifests::parse_objects(&files[file]).objects[0]["spec"]["template"]["spec"].clone()
    })
}

/// Returns `field: message` of every problem.
fn list_problems(fields: &Value, source: Option<FileRole>) -> Vec<String> {
    let problems = create_run(fields).find_problems(source);
    problems
        .iter()
        .map(|problem| format!("{}: {}", problem.field, problem.message))
        .collect()
}

#[test]
fn each_source_and_each_form_of_command_is_accepted() {
    let cases = [
        (json!({}), None),
        (
            json!({"range": "1..1000000", "retries": 100, "memory": "64Mi"}),
            None,
        ),
        (
            json!({"range": null, "split": "seq 3", "join": "cat {results}/*"}),
            None,
        ),
        (
            json!({"range": null, "command": [], "shell": "gzip < {} > {out}/{name}"}),
            Some(FileRole::Each),
        ),
        (
            json!({"range": null, "command": ["fit", "{rate}"], "upload": "a".repeat(64)}),
            Some(FileRole::Rows),
        ),
    ];
    for (fields, source) in cases {
        assert_eq!(
            list_problems(&fields, source),
            Vec::<String>::new(),
            "{fields}"
        );
    }
}

#[test]
fn each_problem_names_its_field() {
    let cases = [
        (json!({"range": null}), "range: expected exactly one source"),
        (
            json!({"split": "seq 3"}),
            "range: expected exactly one source",
        ),
        (json!({"range": "9..0"}), "range: 9 is above 0"),
        (
            json!({"range": "0..1000000"}),
            "range: there are more than 1,000,000 pieces",
        ),
        (json!({"command": []}), "command: expected either"),
        (json!({"shell": "echo"}), "shell: expected either"),
        (
            json!({"command": ["sh", "-c", "echo {}"]}),
            "command: a placeholder inside the text of `sh -c`",
        ),
        (
            json!({"command": ["echo", "\0"]}),
            "command: a command cannot contain a zero byte",
        ),
        (
            json!({"join": "echo 'open"}),
            "join: a quotation mark is not closed",
        ),
        (
            json!({"memory": "63Mi"}),
            "memory: a worker needs at least 64Mi",
        ),
        (json!({"memory": "8Gi..1Gi"}), "memory: 8Gi is above 1Gi"),
        (json!({"disk": "much"}), "disk: `much` is not an amount"),
        (
            json!({"mount": ["data:/tmp/x"]}),
            "mount: `data:/tmp/x`: a worker needs /tmp itself",
        ),
        (
            json!({"secret": ["KEY=hunter2"]}),
            "secret: expected only the name",
        ),
        (json!({"retries": 101}), "retries: expected at most 100"),
        (json!({"user": u32::MAX}), "user: expected at most"),
        (json!({"upload": "../other"}), "upload: expected the id"),
        (json!({"piece_time_limit": "soon"}), "piece_time_limit: "),
    ];
    for (fields, expected) in cases {
        let problems = list_problems(&fields, None);
        assert!(
            matches!(&problems[..], [only] if only.starts_with(expected)),
            "{fields}: {problems:?}"
        );
    }
}

#[test]
fn a_part_of_a_core_counts_as_a_core() {
    for (cpu, cores) in [
        (None, 1),
        (Some("500m"), 1),
        (Some("2"), 2),
        (Some("2500m"), 3),
    ] {
        assert_eq!(
            create_run(&json!({"cpu": cpu})).count_cores(),
            cores,
            "{cpu:?}"
        );
    }
}

#[test]
fn the_manifests_keep_the_command_and_hide_its_dollar_signs_from_kubernetes() {
    let fields =
        json!({"command": [], "shell": "echo $(date) $$ \"{}\"\n# é: x", "workers": "3..50"});
    let spec = create_spec(&fields, &PodLimits::default());
    let files = spec.write_manifests(&Installation::default());
    assert_eq!(
        files
            .iter()
            .map(|file| file.name.as_str())
            .collect::<Vec<_>>(),
        ["coordinator.yaml", "worker.yaml"]
    );
    for file in &files {
        assert!(
            !file.content.contains("$(date)") && !file.content.contains("$$"),
            "{}",
            file.content
        );
    }
    assert_eq!(read_run_spec(&files), Some(spec));
    assert_eq!(
        read_run_spec(&files[1..]),
        None,
        "the coordinator is missing"
    );
}

#[test]
fn memory_doubles_up_to_the_end_of_its_range() {
    assert_eq!(
        list_memories("1Gi..8Gi").unwrap(),
        ["1Gi", "2Gi", "4Gi", "8Gi"]
    );
    assert_eq!(
        list_memories("300Mi..1Gi").unwrap(),
        ["300Mi", "600Mi", "1Gi"]
    );
    assert_eq!(list_memories("2Gi").unwrap(), ["2Gi"]);
}

#[test]
fn amounts_that_the_namespace_can_never_give_are_problems() {
    let limits = create_limits(
        json!({"quota": {"cpu": "8"}, "max": {"memory": "8Gi"}, "min": {"cpu": "50m"}}),
    );
    let find = |fields: Value| {
        create_run(&fields)
            .find_limit_problems(&limits)
            .pop()
            .map(|problem| problem.message)
    };
    assert!(
        find(json!({"cpu": "64"}))
            .unwrap()
            .starts_with("64 is more than the tenant's whole quota of 8")
    );
    assert!(
        find(json!({"memory": "1Gi..16Gi"}))
            .unwrap()
            .starts_with("16Gi is more than the 8Gi")
    );
    assert!(
        find(json!({"cpu": "1m"}))
            .unwrap()
            .starts_with("1m is less than the 50m")
    );
    assert_eq!(find(json!({"cpu": "8", "memory": "1Gi..8Gi"})), None);
}

#[test]
fn only_the_volumes_that_a_run_writes_to_get_the_group_of_its_user() {
    let write_worker =
        |mounts: Value| write_pods(&json!({"mount": mounts}), &Installation::default())[1].clone();
    assert_eq!(
        write_worker(json!(["genome:/genome:ro"]))["securityContext"]["fsGroup"],
        Value::Null
    );
    let worker = write_worker(json!(["genome:/genome:ro", "scratch:/scratch"]));
    assert_eq!(
        worker["securityContext"]["fsGroup"],
        worker["securityContext"]["runAsUser"]
    );
    let volumes = worker["volumes"].as_array().unwrap().iter();
    let claims: Value = volumes
        .filter_map(|volume| volume.get("persistentVolumeClaim"))
        .cloned()
        .collect();
    assert_eq!(
        claims,
        json!([{"claimName": "genome", "readOnly": true}, {"claimName": "scratch"}])
    );
}

#[test]
fn no_container_asks_for_less_than_the_minimum_of_the_namespace() {
    let limits = create_limits(json!({"min": {"cpu": "250m", "memory": "32Mi"}}));
    let [coordinator, worker] = write_pods(
        &json!({}),
        &Installation {
            limits,
            ..Installation::default()
        },
    );
    for container in [&coordinator["containers"][0], &worker["initContainers"][0]] {
        assert_eq!(
            container["resources"]["requests"],
            json!({"cpu": "250m", "memory": "32Mi"})
        );
    }
    assert_eq!(
        worker["containers"][0]["resources"]["requests"]["cpu"],
        "250m"
    );
}

#[test]
fn the_operator_chooses_spot_nodes_unless_the_run_does() {
    for (prefers_spot, spot, expected) in [
        (false, None, false),
        (true, None, true),
        (false, Some(true), true),
        (true, Some(false), false),
    ] {
        let [coordinator, worker] = write_pods(
            &json!({"spot": spot}),
            &Installation {
                prefers_spot,
                ..Installation::default()
            },
        );
        assert_eq!(
            worker["tolerations"].to_string().contains("gke-spot"),
            expected,
            "{prefers_spot} {spot:?}"
        );
        assert_eq!(
            worker["affinity"].to_string().contains("preferredDuring"),
            expected,
            "{prefers_spot} {spot:?}"
        );
        assert!(!coordinator.to_string().contains("gke-spot"));
    }
    let [_, worker] = write_pods(
        &json!({"gpu": 1, "node": {"disk": "ssd"}}),
        &Installation::default(),
    );
    assert!(worker["tolerations"].to_string().contains("nvidia.com/gpu"));
    assert_eq!(worker["nodeSelector"], json!({"disk": "ssd"}));
}

#[test]
fn a_run_says_in_its_own_words_what_it_waits_for() {
    let spec = create_spec(
        &json!({"cpu": "6", "memory": "1Gi..2Gi"}),
        &PodLimits::default(),
    );
    let explain = |name: &str, message: &str, has_workers| {
        let object = ObjectRef {
            namespace: "a".into(),
            api_version: "apps/v1".into(),
            kind: "Deployment".into(),
            name: name.into(),
        };
        let status = ObjectStatus {
            object,
            health: Health::Progressing,
            reason: "Unschedulable".into(),
            message: message.into(),
            since: None,
        };
        spec.explain_waiting(&[status], has_workers, None).unwrap()
    };
    assert_eq!(
        explain("primes-worker", "1 Insufficient cpu", false),
        "waiting for a node with 6 free CPUs"
    );
    assert_eq!(
        explain("primes-worker2", "1 Insufficient memory", true),
        "pieces that need 2Gi are waiting for a node with 2Gi of free memory"
    );
}

#[test]
fn names_of_keys_and_passwords_look_secret() {
    assert!(
        [
            "API_KEY",
            "hf_token",
            "DB_PASSWORD",
            "AWS_SECRET_ACCESS_KEY"
        ]
        .into_iter()
        .all(looks_secret)
    );
    assert!(
        ![
            "SORT_KEY",
            "MAX_TOKENS",
            "TOKENIZERS_PARALLELISM",
            "KEY_FILE",
            "MONKEY"
        ]
        .into_iter()
        .any(looks_secret)
    );
}

#[test]
fn a_run_says_when_it_has_reserved_far_more_than_it_used() {
    let spec = create_spec(&json!({"cpu": "4", "memory": "8Gi"}), &PodLimits::default());
    let advise = |cpu_seconds, memory_bytes, hours: f64| {
        let status = pieces::RunStatus {
            done: 9,
            cpu_seconds,
            memory_bytes,
            ..Default::default()
        };
        spec.find_waste(
            &status,
            task_model::api::Reserved {
                cpu: hours * 4.0,
                gib: hours * 8.0,
                gpu: 0.0,
            },
        )
    };
    let expected = [
        "the run reserved 4 h 0 min of CPU time and used 50 min 0 s; a lower --cpu would cost less",
        "each worker reserved 8Gi, and no piece used more than 300 MiB; a lower --memory would cost less",
    ];
    assert_eq!(advise(3_000.0, 300 << 20, 1.0), expected);
    assert!(advise(9_000.0, 5 << 30, 1.0).is_empty());
    assert!(
        advise(1.0, 300 << 20, 0.001).is_empty(),
        "the start of pods explains this"
    );
}

/// A repeated request is recognized by the stored hash of this text.
#[test]
fn a_computation_is_written_as_released_versions_wrote_it() {
    let least = r#"{"name":"a","image":"b","gpu":0,"retries":0,"fail_fast":false,"again":false}"#;
    let all = r#"{"name":"a","image":"b","command":["c"],"shell":"d","commands":true,"call":"e.py:f","persistent":true,
        "batch":2,"null":true,"range":"01..9","split":"g","grid":["h=1,2"],"from":"i","each":"s3://j/","save":"s3://k/",
        "overwrite":true,"s3_endpoint":"l","s3_region":"m","chunk_size":3,"chunk_group":4,"heading":true,
        "output_heading":true,"join":"n","upload":"o","workers":"1..5","set":{"P":"1","Q":"2"},"secret":["R","S"],
        "pull_secret":"t","mount":["u:/v"],"node":{"w":"x"},"spot":false,"priority":"low","disk":"1Gi","cpu":"2",
        "memory":"3Gi","gpu":1,"user":0,"time_limit":"2h","piece_time_limit":"10m","retries":6,"rate":"5/s",
        "ok_exit":[0,1],"fail_fast":true,"again":true,"keep_results":true}"#;
    for text in [least, all] {
        let run: CommandRun = serde_json::from_str(text).unwrap();
        assert_eq!(
            serde_json::to_string(&run).unwrap(),
            text.replace(char::is_whitespace, "")
        );
    }
}

#[test]
fn unknown_missing_and_repeated_fields_are_named() {
    for (text, expected) in [
        (
            r#"{"name":"a","image":"b","rat":"5/s"}"#,
            "unknown field `rat`, expected one of `name`, `image`, `command`",
        ),
        (r#"{"rate":"5/s","name":"a"}"#, "missing field `image`"),
        (
            r#"{"name":"a","image":"b","name":"c"}"#,
            "duplicate field `name`",
        ),
    ] {
        let error = serde_json::from_str::<CommandRun>(text)
            .unwrap_err()
            .to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}
