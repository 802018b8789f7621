use task_model::{Problem, SourceFile, TaskServer};

use super::*;

/// Returns a computation with further fields in its JSON.
fn computation(fields: &str) -> Computation {
    read(&format!(
        r#"{{"name": "pi", "image": "swj:1", "split": "split", "work": "work", "join": "join", "workers": "3..15"{fields}}}"#
    ))
    .expect("a computation")
}

fn read(json: &str) -> Result<Computation, serde_json::Error> {
    serde_json::from_str(json)
}

fn files(computation: &Computation) -> Vec<SourceFile> {
    write_manifests(computation).unwrap_or_else(|problems| panic!("{problems:?}"))
}

/// Returns `field: message` of every problem.
fn problems(computation: &Computation) -> Vec<String> {
    let problems: Vec<Problem> = write_manifests(computation).expect_err("refused");
    problems
        .iter()
        .map(|problem| format!("{}: {}", problem.field, problem.message))
        .collect()
}

fn input(name: &str, content: &[u8]) -> InputFile {
    InputFile {
        name: name.to_owned(),
        content: content.to_vec(),
    }
}

#[test]
fn the_smallest_computation_has_retries_a_queue_and_storage() {
    let computation = computation("");
    assert_eq!((computation.retries, computation.gpu), (3, 0));
    let files = files(&computation);
    assert!(
        files[1]
            .content
            .contains("    marea.dev/needs: rabbitmq, storage\n"),
        "{}",
        files[1].content
    );
    assert_eq!(
        files
            .iter()
            .map(|file| file.name.as_str())
            .collect::<Vec<_>>(),
        manifest_files::FILE_NAMES
    );
    let name = &computation.name;
    assert!(
        is_computation(name, &files) && !is_computation(name, &files[2..]),
        "the splitter is missing"
    );
}

#[test]
fn a_computation_that_names_no_servers_gets_all_that_there_are() {
    use TaskServer::{Rabbitmq, Redis, Storage};
    let named = |offered: &[TaskServer], fields: &str| {
        let named = computation(fields).choose_needs(offered.iter().copied(), &[]);
        named.needs.expect("named").into_iter().collect::<Vec<_>>()
    };
    assert_eq!(named(&TaskServer::ALL, ""), [Rabbitmq, Redis, Storage]);
    assert_eq!(
        named(&[], ""),
        [Rabbitmq, Storage],
        "the missing ones are reported"
    );
    assert_eq!(
        named(&TaskServer::ALL, r#", "needs": ["storage"]"#),
        [Storage]
    );
    assert!(named(&TaskServer::ALL, r#", "needs": []"#).is_empty());
}

#[test]
fn a_new_server_does_not_make_an_unchanged_computation_run_again() {
    let run = |offered: &[TaskServer], fields: &str, last: &[SourceFile]| {
        let computation = computation(fields).choose_needs(offered.iter().copied(), last);
        write_next_run(&computation, last, JobStart::default()).expect("a valid computation")
    };
    let [rabbitmq, redis, storage] = TaskServer::ALL;
    let first = run(&[rabbitmq, storage], "", &[]);
    assert_eq!(run(&[rabbitmq, redis, storage], "", &first), first);
    let other = run(
        &[rabbitmq, redis, storage],
        r#", "set": {"N": "1"}"#,
        &first,
    );
    assert!(
        other[1].content.contains("rabbitmq, redis, storage"),
        "{}",
        other[1].content
    );
    // A server that no longer exists, and one that every computation needs.
    assert_eq!(
        run(&[rabbitmq, storage], "", &run(&[redis], "", &[])),
        first
    );
    assert_eq!(
        run(
            &[rabbitmq, storage],
            "",
            &run(&[], r#", "needs": ["storage"]"#, &[])
        ),
        first
    );
}

#[test]
fn workers_are_a_number_or_a_range() {
    for (text, expected) in [
        ("5", (5, 5)),
        ("3..15", (3, 15)),
        ("10000", (10_000, 10_000)),
    ] {
        let workers: Workers = text.parse().expect(text);
        assert_eq!((workers.min(), workers.max()), expected);
        let json = serde_json::to_string(&workers).expect("JSON");
        assert_eq!(
            serde_json::from_str::<Workers>(&json).expect("read"),
            workers,
            "{json}"
        );
    }
    for (text, expected) in [
        ("0", "expected at least 1 worker"),
        ("0..5", "expected at least 1 worker"),
        ("9..3", "the minimum of 9 workers is above the maximum of 3"),
        ("10001", "expected at most 10000 workers"),
        ("many", "expected a number of workers such as 5"),
        ("+5", "expected a number of workers such as 5"),
        ("3-15", "expected a number of workers such as 5"),
        ("", "expected a number of workers such as 5"),
    ] {
        let error = text.parse::<Workers>().expect_err(text).to_string();
        assert!(error.starts_with(expected), "{text}: {error}");
    }
    let json = r#"{"name": "pi", "split": "a", "work": "b", "join": "c", "workers": 0}"#;
    assert!(
        read(json)
            .expect_err("no worker")
            .to_string()
            .contains("at least 1 worker")
    );
}

#[test]
fn arguments_are_split_like_in_a_shell() {
    let work = Part::Arguments("work --title 'two words' \"1\n2\"".to_owned());
    let text = files(&Computation {
        work,
        ..computation("")
    })
    .swap_remove(2)
    .content;
    let expected = "        args:
        - work
        - \"--title\"
        - two words
        - |-
          1
          2
";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn parts_can_have_their_own_images() {
    let own = |image: &str| {
        Part::Container(PartContainer {
            image: image.to_owned(),
            ..PartContainer::default()
        })
    };
    let base = computation("");
    let all = Computation {
        image: String::new(),
        split: own("a:1"),
        work: own("b:1"),
        join: own("c:1"),
        ..base.clone()
    };
    let files = files(&all);
    assert!(
        files[1].content.contains("image: a:1\n") && !files[1].content.contains("args:"),
        "{}",
        files[1].content
    );
    assert!(files[2].content.contains("image: b:1\n") && files[3].content.contains("image: c:1\n"));
    let wrong = Computation {
        work: own("b 1"),
        ..base
    };
    assert!(
        problems(&wrong)[0].starts_with("work.image: `b 1` contains a space"),
        "{:?}",
        problems(&wrong)
    );
}

#[test]
fn each_problem_names_its_field() {
    let base = computation("");
    let with = |change: &dyn Fn(&mut Computation)| {
        let mut computation = base.clone();
        change(&mut computation);
        problems(&computation)
    };
    let text = |text: &str| Some(text.to_owned());
    let empty = with(&|c| c.split = Part::Arguments(" ".to_owned()));
    assert!(
        empty[0].starts_with("split: the command is empty"),
        "{empty:?}"
    );
    let quote = with(&|c| c.join = Part::Arguments("join 'a".to_owned()));
    assert!(
        quote[0].starts_with("join: `join 'a` has a quotation mark that is not closed"),
        "{quote:?}"
    );
    for (image, expected) in [
        ("", "image: the name of a container image is missing"),
        ("my image", "image: `my image` contains a space"),
        ("https://ghcr.io/a", "image: `https://ghcr.io/a` is a URL"),
        (
            "ghcr.io/Acme/pi:1.0",
            "image: `ghcr.io/Acme/pi:1.0` has upper-case letters",
        ),
    ] {
        let found = with(&|c| c.image = image.to_owned());
        assert!(
            found.len() == 1 && found[0].starts_with(expected),
            "{found:?}"
        );
    }
    for amount in ["lots", "-1", "0", ""] {
        let found = with(&|c| (c.cpu, c.memory) = (text(amount), text(amount)));
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(
            found[0].starts_with(&format!("cpu: `{amount}` is not an amount of cpu")),
            "{found:?}"
        );
    }
    for amount in ["4", "100m"] {
        assert!(with(&|c| c.memory = text(amount))[0].starts_with("memory: "));
    }
    assert!(
        with(&|c| c.time_limit = text("soon"))[0]
            .starts_with("time_limit: `soon` is not a duration")
    );
    let long = with(&|c| c.set = [("A".to_owned(), "x".repeat(32 << 10))].into());
    assert!(
        long[0].starts_with("set: the settings have more than 32 KiB in total"),
        "{long:?}"
    );
    for name in ["", "1A", "A-B", "É", "MAREA_RUN"] {
        let found = with(&|c| c.set = [(name.to_owned(), String::new())].into());
        assert!(
            found.len() == 1 && found[0].starts_with(&format!("set.{name}: ")),
            "{found:?}"
        );
    }
}

#[test]
fn images_with_a_port_a_tag_or_a_digest_are_accepted() {
    let with_digest = format!("ghcr.io/a/b@sha256:{}", "0123abcd".repeat(8));
    for image in [
        "python:3.13-Slim",
        "localhost:5000/a/b:V1",
        &with_digest,
        "a/b",
        "Host.local/a",
    ] {
        assert_eq!(check::find_image_problem(image), None);
    }
}

#[test]
fn input_files_have_usable_names_and_a_limited_size() {
    let with = |inputs: Vec<InputFile>| {
        problems(&Computation {
            inputs,
            ..computation("")
        })
    };
    assert!(with(vec![input("my data.csv", b"")])[0].contains("rename the file"));
    assert!(
        with(vec![input("a", b""), input("a", b"")])[0].contains("two input files are named `a`")
    );
    let half = vec![0; MAX_INPUT_BYTES / 2 + 1];
    let found = with(vec![input("a", &half), input("b", &half)]);
    assert_eq!(found.len(), 1);
    assert!(
        found[0].starts_with("inputs: the input files have more than 900 KiB in total"),
        "{found:?}"
    );
}

#[test]
fn a_run_changes_with_its_program_settings_and_files_only() {
    let run = |computation: &Computation| {
        let text = files(computation).swap_remove(1).content;
        let (_, rest) = text.split_once("MAREA_RUN\n").expect("the variable");
        rest.lines().next().expect("its value").to_owned()
    };
    let base = computation("");
    let first = run(&base);
    assert_eq!(
        run(&Computation {
            workers: "9".parse().expect("a number"),
            ..base.clone()
        }),
        first
    );
    let changed = [
        Computation {
            work: Part::Arguments("work -v".to_owned()),
            ..base.clone()
        },
        Computation {
            set: [("N".to_owned(), "1".to_owned())].into(),
            ..base.clone()
        },
        Computation {
            inputs: vec![input("a", b"1")],
            ..base.clone()
        },
        Computation {
            image: "swj:2".to_owned(),
            ..base.clone()
        },
    ];
    assert!(changed.iter().all(|other| run(other) != first));
    let with_inputs = |names: [&str; 2]| Computation {
        inputs: names.map(|name| input(name, b"1")).into(),
        ..base.clone()
    };
    assert_eq!(run(&with_inputs(["a", "b"])), run(&with_inputs(["b", "a"])));
}

#[test]
fn the_limit_of_the_tenant_applies_to_the_maximum() {
    let computation = computation("");
    assert_eq!(check_worker_limit(computation.workers, 15), None);
    let problem = check_worker_limit(computation.workers, 14).expect("too many");
    assert_eq!(
        (
            problem.field.as_str(),
            problem.message.contains("15 workers are more than")
        ),
        ("workers", true)
    );
}
