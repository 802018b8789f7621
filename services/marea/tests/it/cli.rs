use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpListener,
    process::Stdio,
};

use crate::{
    contest::fake::Fake,
    program::{CONFIG, Ran, command, folder, marea, with_input},
};

#[test]
fn wrong_usage_is_exit_code_2_and_help_is_0() {
    assert_eq!(marea(&["no-such-command"]).code, 2);
    assert_eq!(marea(&["apply"]).code, 2);
    assert_eq!(marea(&["list", "--state", "dancing"]).code, 2);
    assert_eq!(marea(&["logs", "a", "no-kind"]).code, 2);
    assert_eq!(marea(&["apply", "-f", "/no/such/file"]).code, 2);
    let help = marea(&["apply", "--help"]);
    assert_eq!(help.code, 0);
    assert!(
        help.out.contains("  marea apply -f k8s/ --wait"),
        "{}",
        help.out
    );
}

#[test]
fn the_error_for_a_wrong_number_or_time_says_what_was_expected() {
    for (arguments, expected) in [
        (&["list", "--limit", "x"][..], "expected a whole number"),
        (&["list", "--limit=-1"], "expected 0 or more"),
        (
            &["get", "a", "--revision", "5000000000"],
            "the number is too large",
        ),
        (&["logs", "a", "--tail", "0"], "expected 1 or more"),
        (
            &["contest", "close", "a", "--at", "yesterday"],
            "expected a time with its zone, for example 2026-12-01T",
        ),
        (
            &["versions", "record", "a", "b", "1", "--at", "2026-12-01"],
            "expected a time with its zone",
        ),
    ] {
        let ran = marea(arguments);
        assert!(
            ran.code == 2 && ran.err.contains(expected),
            "{arguments:?}: {}",
            ran.err
        );
    }
}

#[test]
fn a_command_or_option_that_has_another_name_gets_a_hint() {
    for (arguments, meant) in [
        (&["rollback", "shop"][..], "marea revert`"),
        (
            &["-o", "table", "standings", "bands"],
            "marea contest standings`",
        ),
        (&["close"], "marea contest close`"),
        (&["staus"], "'status'"),
        (&["list", "--json"], "`-o json`"),
    ] {
        let ran = marea(arguments);
        assert!(
            ran.code == 2 && ran.err.contains(meant),
            "{arguments:?}: {}",
            ran.err
        );
    }

    let nested = marea(&["tenant", "rollback"]);
    assert!(
        nested.code == 2 && !nested.err.contains("revert"),
        "{}",
        nested.err
    );
}

#[test]
fn a_file_given_without_its_flag_gets_a_tip() {
    let ran = marea(&["apply", "Cargo.toml"]);
    assert!(
        ran.code == 2 && ran.err.contains("`-f Cargo.toml`"),
        "{}",
        ran.err
    );
    let ran = marea(&["apply", "no-such-file"]);
    assert!(
        ran.code == 2 && !ran.err.contains("-f no-such-file"),
        "{}",
        ran.err
    );
}

#[test]
fn a_contest_command_without_a_name_gets_a_tip() {
    for command in ["standings", "close", "audit"] {
        let ran = marea(&["contest", command]);
        assert!(
            ran.code == 2 && ran.err.contains("contest list`"),
            "{}",
            ran.err
        );
    }
}

#[test]
fn a_server_from_the_environment_is_not_a_required_option() {
    let ran: Ran = command("http://127.0.0.1:1")
        .args(["get", "--no-such"])
        .output()
        .expect("ran")
        .into();
    assert!(
        ran.code == 2 && !ran.err.contains("--server"),
        "{}",
        ran.err
    );
}

#[test]
fn printed_commands_reach_the_server_that_the_option_names() {
    let program = env!("CARGO_BIN_EXE_marea");
    for (server, option) in [
        ("http://127.0.0.1:2", " --server http://127.0.0.1:2"),
        ("http://[::1]:2", " --server 'http://[::1]:2'"),
        ("http://me:hunter2@127.0.0.1:2", " --server URL"),
        // `MAREA_SERVER` is set to this server, so the option is not needed.
        ("http://127.0.0.1:1", ""),
    ] {
        let ran = marea(&["--server", server, "delete"]);
        let hint = format!("list tasks with `{program}{option} list`");
        assert!(
            ran.code == 2 && ran.err.contains(&hint),
            "{server}: {}",
            ran.err
        );
    }
}

#[test]
fn a_password_in_the_address_of_the_server_is_not_printed() {
    let fake = Fake::start(|_, _| (200, "{}".to_owned()));
    let server = fake.server.replace("http://", "http://ana:hunter2@");
    for (argument, expected) in [
        ("--help", "--server <URL>"),
        ("doctor", "http://***@127.0.0.1"),
    ] {
        let ran: Ran = command(&server).arg(argument).output().expect("ran").into();
        assert!(ran.out.contains(expected), "{argument}: {}", ran.out);
        assert!(!(ran.out + &ran.err).contains("hunter2"), "{argument}");
    }
}

#[test]
fn a_missing_server_is_exit_code_4_with_a_hint() {
    for arguments in [
        vec!["list"],
        vec!["status", "a"],
        vec!["delete", "a"],
        vec!["doctor"],
    ] {
        let ran = marea(&arguments);
        assert_eq!(ran.code, 4, "{arguments:?}: {}", ran.err);
        let hint = concat!(env!("CARGO_BIN_EXE_marea"), " up`");
        assert!(
            ran.err.contains(hint) || ran.out.contains(hint),
            "{arguments:?}: {} {}",
            ran.out,
            ran.err
        );
    }
    assert_eq!(marea(&["--server", "nonsense", "list"]).code, 2);
}

#[test]
fn a_proxy_whose_server_does_not_run_is_exit_code_4() {
    let proxy = Fake::start(|_, _| (502, "Bad Gateway".to_owned()));
    let ran: Ran = command(&proxy.server)
        .arg("list")
        .output()
        .expect("ran")
        .into();
    assert!(ran.code == 4 && ran.err.contains(" doctor`"), "{}", ran.err);
    let doctor: Ran = command(&proxy.server)
        .arg("doctor")
        .output()
        .expect("ran")
        .into();
    assert!(
        doctor.code == 1 && doctor.out.contains("check the server behind it"),
        "{}",
        doctor.out
    );
}

#[test]
fn a_list_without_deleted_tasks_does_not_deny_that_there_are_some() {
    let fake = Fake::start(|_, _| (200, "{\"tasks\": []}".to_owned()));
    let ran: Ran = command(&fake.server)
        .args(["list", "shop", "--hide-deleted"])
        .output()
        .expect("ran")
        .into();
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "no existing task has `shop` in its name\n"),
        "{}",
        ran.err
    );
}

#[test]
fn invalid_names_and_tokens_are_wrong_usage() {
    for task in ["..", ".", ""] {
        for arguments in [
            vec!["status", task],
            vec!["get", task],
            vec!["delete", task],
            vec!["dead-letter", "drop", task],
        ] {
            let ran = marea(&arguments);
            assert_eq!(ran.code, 2, "{arguments:?}: {}", ran.err);
            assert!(
                ran.err
                    .contains(&format!("`{task}` is not an id or a name")),
                "{}",
                ran.err
            );
        }
    }
    let ran = marea(&["dead-letter", "requeue", ".."]);
    assert!(
        ran.code == 2 && ran.err.contains(" dead-letter list`"),
        "{}",
        ran.err
    );
    let secret: Ran = command("http://127.0.0.1:1")
        .env("MAREA_TOKEN", "mrt_0_1\n")
        .arg("list")
        .output()
        .expect("ran")
        .into();
    assert_eq!(secret.code, 2, "{}", secret.err);
    assert!(
        secret.err.contains("set MAREA_TOKEN to the token alone") && !secret.err.contains("mrt_0"),
        "{}",
        secret.err
    );
}

#[test]
fn a_wrong_address_is_wrong_usage_and_names_the_expected_format() {
    for (flag, wrong, expected) in [
        ("--amqp", "bogus", "amqp://user:password@host"),
        ("--redis", "bogus", "redis-cluster://host:port"),
        // A word alone would be a folder.
        ("--blobs", "ftp://bogus", "s3://bucket"),
    ] {
        let ran = marea(&["up", "--ephemeral", "--listen", "127.0.0.1:0", flag, wrong]);
        assert_eq!(ran.code, 2, "{flag}: {}", ran.err);
        assert!(ran.err.contains(expected), "{flag}: {}", ran.err);
    }
    let ran = marea(&["--server", "127.0.0.1:8080", "list"]);
    assert!(
        ran.code == 2 && ran.err.contains("expected http://HOST[:PORT]"),
        "{}",
        ran.err
    );
}

#[test]
fn an_unknown_variable_is_wrong_usage_of_up_only() {
    let with = |variables: &[(&str, &str)], arguments: &[&str]| -> Ran {
        let mut command = command("http://127.0.0.1:1");
        command
            .env("MAREA_TOKEN", "mrt_0_1")
            .envs(variables.iter().copied());
        command.args(arguments).output().expect("started").into()
    };
    let up = ["up", "--ephemeral", "--listen", "127.0.0.1:0"];
    let ran = with(&[("MAREA_COLOUR", "red")], &up);
    assert!(
        ran.code == 2 && ran.err.contains("MAREA_COLOUR is not a setting"),
        "{}",
        ran.err
    );
    let ran = with(&[("MAREA_DRAIN_SECONDS", "soon")], &up);
    assert!(
        ran.code == 2 && ran.err.contains("expected a whole number"),
        "{}",
        ran.err
    );
    // A setting that only separate services have must not be ignored silently.
    let ran = with(&[("MAREA_ACCESS", "tokens")], &up);
    assert!(
        ran.code == 2
            && ran
                .err
                .contains("MAREA_ACCESS is not used here: without --admin-token"),
        "{}",
        ran.err
    );
    // With known variables only, the wrong argument is reported.
    let known = [
        ("MAREA_REFOLD_SECONDS", "60"),
        ("MAREA_OTLP", ""),
        ("MAREA_SECURE_COOKIE", "false"),
    ];
    let ran = with(&known, &[&up[..], &["--amqp", "bogus"]].concat());
    assert!(ran.code == 2 && ran.err.contains("amqp://"), "{}", ran.err);
    let ran = with(&[("MAREA_COLOUR", "red"), ("MAREA_AMQP", "")], &["list"]);
    assert!(
        ran.code == 4 && !ran.err.contains("MAREA_COLOUR"),
        "{}",
        ran.err
    );
}

#[test]
fn a_misspelled_variable_of_a_command_is_reported() {
    let run = |name: &str| -> Ran {
        command("http://127.0.0.1:1")
            .env(name, "http://127.0.0.1:2")
            .arg("list")
            .output()
            .expect("started")
            .into()
    };
    for (name, meant) in [
        ("MAREA_SERVR", "MAREA_SERVER"),
        ("MAREA_TOKENS", "MAREA_TOKEN"),
    ] {
        let ran = run(name);
        let said = format!("the variable {name} has no effect; did you mean {meant}?");
        assert!(ran.code == 4 && ran.err.contains(&said), "{}", ran.err);
    }
}

#[test]
fn up_reads_a_file_and_prints_the_merged_settings_without_secrets() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("up.yaml");
    std::fs::write(&file, "rollback_seconds: 7\nlisten: 127.0.0.1:1\n").expect("written");
    let arguments = ["up", "--print-config", "--admin-token", "mrt_a_secret"];
    let mut command = command("http://127.0.0.1:1");
    command
        .env("MAREA_CONFIG", &file)
        .env("MAREA_LISTEN", "127.0.0.1:2")
        .env("MAREA_AMQP_PREFIX", "mine.");
    let ran: Ran = command.args(arguments).output().expect("started").into();
    assert_eq!(ran.code, 0, "{}", ran.err);
    for line in [
        "rollback_seconds: 7",
        "listen: 127.0.0.1:2",
        "amqp_prefix: mine.",
        "log: warn",
    ] {
        assert!(
            ran.out.lines().any(|printed| printed == line),
            "{line}: {}",
            ran.out
        );
    }
    assert!(!ran.out.contains("a_secret"), "{}", ran.out);
    let help = marea(&["up", "--help"]).out;
    assert!(
        help.contains("MAREA_KUBE_CONTEXT") && help.contains("rollback_seconds"),
        "{help}"
    );
    std::fs::write(&file, "targets: {a: b}\n").expect("written");
    let ran = marea(&["up", "--config", file.to_str().expect("UTF-8")]);
    assert!(
        ran.code == 2 && ran.err.contains("`targets` is not used here"),
        "{}",
        ran.err
    );
}

#[test]
fn a_clean_file_is_exit_code_0_and_a_problem_names_its_line() {
    let (_dir, path) = folder("shop", CONFIG);
    let ran = marea(&["check", &path]);
    assert_eq!(
        (ran.code, ran.out.starts_with("ok: 1 file, 1 object")),
        (0, true),
        "{}",
        ran.out
    );
    let (_dir, path) = folder(
        "shop",
        "apiVersion: v1\nkind: PersistentVolume\nmetadata: {name: a}\n",
    );
    let ran = marea(&["check", &path]);
    assert_eq!(ran.code, 1);
    assert!(
        ran.out.contains(&format!("{path}/app.yaml:")) && ran.out.contains("refused"),
        "{}",
        ran.out
    );
}

#[test]
fn check_reads_stdin_and_prints_json() {
    let ran = with_input(&["check", "-o", "json", "-"], "a: [");
    assert_eq!(ran.code, 1);
    let value: serde_json::Value = serde_json::from_str(&ran.out).expect("JSON");
    assert_eq!(
        (&value["ok"], &value["problems"][0]["file"]),
        (&false.into(), &"stdin".into()),
        "{value}"
    );
}

#[test]
fn check_shows_what_would_be_added() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: a, image: 'a:1'}]}\n";
    let (_dir, path) = folder("shop", pod);
    let ran = marea(&["check", "--diff", &path]);
    assert_eq!(ran.code, 0, "{}", ran.out);
    assert!(
        ran.out.contains("+++ Pod/a") && ran.out.contains("+      requests:"),
        "{}",
        ran.out
    );
    let restricted = marea(&["check", "--policy", "restricted", "--diff", &path]);
    assert_eq!(restricted.code, 0, "{}", restricted.out);
    assert!(
        restricted.out.contains("+    runAsNonRoot: true"),
        "{}",
        restricted.out
    );
    let without_defaults = marea(&[
        "check",
        "--policy",
        "privileged",
        "--no-defaults",
        "--diff",
        &path,
    ]);
    assert!(
        without_defaults.code == 0 && !without_defaults.out.contains("+++"),
        "{}",
        without_defaults.out
    );
}

#[test]
fn apply_checks_files_before_it_sends_them() {
    let (_dir, path) = folder("shop", "kind: [");
    let ran = marea(&["apply", "-f", &path]);
    assert_eq!(ran.code, 1, "{}", ran.err);
    assert!(
        ran.err.contains("nothing was sent: 1 problem") && ran.err.contains("app.yaml:1:"),
        "{}",
        ran.err
    );
    // The server would refuse this file as well.
    assert!(!ran.err.contains("--no-check"), "{}", ran.err);
    let (_dir, path) = folder(
        "shop",
        "apiVersion: v1\nkind: PersistentVolume\nmetadata: {name: a}\n",
    );
    let ran = marea(&["apply", "-f", &path]);
    assert!(
        ran.code == 1 && ran.err.contains("--no-check"),
        "{}",
        ran.err
    );
}

#[test]
fn colors_are_only_for_terminals_unless_asked_for() {
    let (_dir, path) = folder("shop", CONFIG);
    assert!(!marea(&["check", &path]).out.contains('\x1b'));
    assert!(
        marea(&["--color", "always", "check", &path])
            .out
            .contains('\x1b')
    );
}

#[test]
fn a_reader_that_leaves_is_no_error() {
    let mut child = command("http://127.0.0.1:1")
        .args(["completion", "bash"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    drop(child.stdout.take());
    let mut err = String::new();
    child
        .stderr
        .take()
        .expect("piped")
        .read_to_string(&mut err)
        .expect("text");
    assert_eq!(
        (child.wait().expect("ended").code(), err.as_str()),
        (Some(0), "")
    );
}

#[test]
fn the_version_is_printed_in_every_format() {
    assert_eq!(
        marea(&["version"]).out,
        concat!("marea ", env!("CARGO_PKG_VERSION"), "\n")
    );
    let value: serde_json::Value =
        serde_json::from_str(&marea(&["version", "-o", "json"]).out).expect("JSON");
    assert_eq!(value["version"], env!("CARGO_PKG_VERSION"));
    assert!(
        marea(&["version", "-o", "yaml"])
            .out
            .starts_with("version: ")
    );
}

#[test]
fn every_shell_has_a_completion_script() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        assert!(
            marea(&["completion", shell]).out.contains("dead-letter"),
            "{shell}"
        );
    }
    let zsh = marea(&["completion", "zsh"]).out;
    assert!(
        zsh.contains("Full name or id of the task:_marea_tasks'")
            && zsh.contains("\n_marea_tasks() {"),
        "{zsh}"
    );
    assert!(
        marea(&["completion", "fish"])
            .out
            .contains("using_subcommand logs\" -f -a \"(marea list ")
    );
}

#[test]
fn an_interrupted_log_ends_with_an_error() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let server = format!("http://{}", listener.local_addr().expect("bound"));
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a request");
        let headers = BufReader::new(&stream)
            .lines()
            .map(|line| line.expect("text"));
        headers.take_while(|line| !line.is_empty()).for_each(drop);
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 1000\r\n\r\nfirst line\n")
            .expect("a reader");
    });
    let ran: Ran = command(&server)
        .args(["logs", "shop", "--follow"])
        .output()
        .expect("started")
        .into();
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (4, "first line\n"),
        "{}",
        ran.err
    );
    assert!(ran.err.contains("the log was interrupted"), "{}", ran.err);
}
