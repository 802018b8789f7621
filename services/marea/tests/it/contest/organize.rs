//! Commands of organizers, against `marea up`.

use serde_json::Value;

use super::live::Live;
use crate::program::{ADMIN, marea, ok};

const CREATE: &str = "contest create fair --title Pies --choice Plum --choice Lime";

/// Creates the contest `fair`, and waits until it is served.
fn create(more: &str) -> (Live, String) {
    let live = Live::start(&[]);
    let printed = ok(live.run(&format!("{CREATE} {more}")));
    live.wait_for("contest show fair", |ran| ran.code == 0);
    (live, printed)
}

#[test]
fn a_contest_is_created_renamed_and_withdrawn_without_a_file() {
    let (live, printed) = create("--voters anyone");
    for path in ["/vote/fair", "/screen/fair"] {
        assert!(
            printed.contains(&format!("{}{path}", live.up.server)),
            "{printed}"
        );
    }
    let again = live.run(CREATE);
    assert!(
        again.code == 1 && again.err.contains("choose another name"),
        "{}",
        again.err
    );
    live.wait_for("vote fair choice=Plum", |ran| ran.code == 0);
    ok(live.run("contest rename fair Plum Damson"));
    live.wait_for("vote fair choice=Damson", |ran| ran.code == 0);
    ok(live.run("vote fair choice=Plum"));
    live.wait_for("contest standings fair -o csv", |ran| {
        ran.out.contains("\n1,Damson,3\n")
    });
    let unknown = live.run("contest rename fair Fig Date");
    assert!(
        unknown.code == 1 && unknown.err.contains("has no choice `Fig`"),
        "{}",
        unknown.err
    );
    ok(live.run("contest withdraw fair"));
    live.wait_for("contest show fair", |ran| ran.out.contains("withdrawn"));
}

#[test]
fn a_dry_run_prints_a_file_that_can_be_applied() {
    let live = Live::start(&[]);
    for template in ["one-choice", "several-choices", "ranked", "stars", "judges"] {
        live.write(
            "draft.yaml",
            ok(live.run(&format!("{CREATE} --template {template} --dry-run"))),
        );
        assert_eq!(
            ok(live.run("contest apply draft.yaml --dry-run")),
            "would create fair\n"
        );
    }
    assert!(ok(live.run("contest apply draft.yaml")).starts_with("created fair\n"));
    live.write(
        "draft.yaml",
        live.read("draft.yaml").replace("Pies", "Cakes"),
    );
    assert!(ok(live.run("contest apply draft.yaml")).starts_with("updated fair\n"));
}

#[test]
fn a_file_is_refused_with_all_its_problems() {
    let live = Live::start(&[]);
    live.write(
        "draft.yaml",
        "name: fair\ntitle: A\nkind: vots\nfields: {x: {type: sting}}\ntallies: {t: {by: [x]}}\n",
    );
    let ran = live.run("contest apply draft.yaml");
    assert!(
        ran.code == 1 && ran.out.contains("draft.yaml:3:7:") && ran.out.contains("draft.yaml:4:"),
        "{}",
        ran.out
    );
}

#[test]
fn a_contest_from_a_file_is_changed_only_there() {
    let live = Live::with_contest(
        "fields: {pie: {type: string, values: [Plum]}}\ntallies: {pies: {by: [pie]}}\n",
    );
    let ran = live.run("contest rename fair Plum Damson");
    assert!(
        ran.code == 1 && ran.err.contains("renamed: {OLD: NEW}"),
        "{}",
        ran.err
    );
    assert_eq!(live.run("contest apply contests/fair.yaml").code, 1);
}

#[test]
fn a_number_always_has_the_same_code() {
    let (live, _) = create("--voters code");
    let table = live
        .wait_for("contest codes fair --count 10002", |ran| ran.code == 0)
        .out;
    assert!(table.starts_with("number,code,address\n1,") && table.lines().count() == 10_003);
    let last: Value =
        serde_json::from_str(&ok(live.run("contest codes fair -n 1 --from 10002 -o json")))
            .expect("JSON");
    let code = last["codes"][0]["code"].as_str().expect("a code");
    assert!(
        table.ends_with(&format!(
            "\n10002,{code},{}/vote/fair?code={code}\n",
            live.up.server
        )),
        "{last}"
    );
    assert_eq!(
        live.run("contest codes fair --count 2 --from 1000000").code,
        2
    );
}

#[test]
fn the_log_of_a_secret_contest_shows_no_ids_times_or_order() {
    let (live, _) = create("--voters code");
    let codes = live
        .wait_for("contest codes fair --count 3 -o name", |ran| ran.code == 0)
        .out;
    for (code, choice) in codes.lines().zip(["Plum", "Lime", "Plum"]) {
        live.wait_for(
            &format!("vote fair choice={choice} --voter {code}"),
            |ran| ran.code == 0,
        );
    }
    live.wait_for("contest log fair -o csv", |ran| {
        ran.out == "verdict,choice\ncounted,Lime\ncounted,Plum\ncounted,Plum\n"
    });
    let exported = ok(live.run("contest export fair --format csv"));
    assert_eq!(
        exported,
        "choice,verdict\nLime,counted\nPlum,counted\nPlum,counted\n"
    );
    let first = ok(live.run("contest log fair --limit 1"));
    assert_eq!(
        first.split_whitespace().collect::<Vec<_>>(),
        ["CHOICE", "VERDICT", "Lime", "counted"]
    );
    for command in ["log fair -o json", "export fair"] {
        let printed = ok(live.run(&format!("contest {command}")));
        assert!(
            !printed.contains("\"id\"") && !printed.contains("\"time\""),
            "{printed}"
        );
    }
    for option in ["-o name", "--since 2020-01-01T00:00:00Z", "id=1"] {
        let ran = live.run(&format!("contest log fair {option}"));
        assert!(
            ran.code == 2 && ran.err.contains("are secret"),
            "{option}: {}",
            ran.err
        );
    }
}

#[test]
fn an_organizer_needs_the_scope_contests() {
    let live = Live::start(&["--admin-token", ADMIN]);
    ok(live.run_as(ADMIN, "tenant set club --namespace club"));
    let token = |scope: &str| {
        ok(live.run_as(
            ADMIN,
            &format!("token create --tenant club --scope {scope}"),
        ))
    };
    let refused = live.run_as(token("read").trim(), CREATE);
    assert!(
        refused.code == 1 && refused.err.contains("--scope contests"),
        "{}",
        refused.err
    );
    let organizer = token("contests");
    ok(live.run_as(organizer.trim(), CREATE));
    ok(live.run_as(organizer.trim(), "contest close fair"));

    ok(live.run_as(
        organizer.trim(),
        "contest create jury --title Jury --choice Plum --template judges --voters code",
    ));
    for (scope, is_allowed) in [
        ("ballots --scope read --scope write", false),
        ("contests", true),
    ] {
        let strike = testkit::http().post(format!("{}/contests/jury/strikes", live.up.server));
        let strike = strike
            .bearer_auth(token(scope).trim())
            .json(&serde_json::json!({"voter": "somebody"}));
        let status = tokio::runtime::Runtime::new()
            .expect("a runtime")
            .block_on(async { strike.send().await });
        assert_eq!(
            status.expect("answered").status() != 403,
            is_allowed,
            "{scope}"
        );
    }
}

#[test]
fn the_help_says_what_stops_a_script() {
    let help = marea(&["contest", "create", "--help"])
        .out
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        help.contains("stops casual repeats")
            && help.contains("Only `--voters code` stops a script"),
        "{help}"
    );
}

#[test]
fn a_jury_rehearses_corrects_and_is_revealed_on_the_command_line() {
    let (live, _) = create("--choice Fig --template judges --voters code --judges 2");
    let codes = ok(live.run("contest codes fair --count 2 -o name"));
    let [first, second] = [0, 1].map(|number| codes.lines().nth(number).expect("a code"));
    let score =
        |code: &str, fields: &str| ok(live.run(&format!("score fair {fields} --voter {code}")));
    live.write(
        "fair.csv",
        format!("voter,choice,score\n{first},Plum,0.9\n"),
    );
    ok(live.run("cast fair.csv"));
    let unconfirmed = live.run("contest clear fair");
    assert!(
        unconfirmed.code == 2 && unconfirmed.err.contains("--yes"),
        "{}",
        unconfirmed.err
    );
    assert!(ok(live.run("contest clear fair --yes")).contains("round 2"));
    ok(live.run("cast fair.csv"));
    score(first, "choice=Plum score=9");
    score(first, "choice=Lime score=8");
    score(second, "choice=Plum score=6.5");
    ok(live.run("contest remove-choice fair Fig"));
    assert_eq!(
        ok(live.run("contest add-choice fair Fig")),
        "added `Fig` to fair\n"
    );
    assert!(
        live.run("contest add-choice fair Fig")
            .err
            .contains("`Fig` is already a choice of fair")
    );
    ok(live.run("contest remove-choice fair Fig"));
    let ranking = "place,choice,average,scores\n1,Lime,8.00,1\n2,Plum,7.75,2\n";
    live.wait_for("contest standings fair -o csv", |ran| ran.out == ranking);
    assert!(ok(live.run("contest standings fair --round 1 -o csv")).contains("\n1,Plum,0.90,1\n"));
    assert_eq!(
        ok(live.run("contest log fair --verdict replaced -o name"))
            .lines()
            .count(),
        1
    );
    assert_eq!(
        ok(live.run("contest log fair --round 1 -o name"))
            .lines()
            .count(),
        1
    );
    assert!(ok(live.run("contest audit fair")).contains("replaced"));
    assert!(ok(live.run("contest jury fair")).contains("1 of 2"));
    let early = live.run("contest reveal fair");
    assert!(
        early.code == 1 && early.err.contains("is not closed"),
        "{}",
        early.err
    );
    let closed = live.run("contest close fair");
    assert!(
        closed.code == 0 && closed.err.contains("warning: Code 2 has not scored Lime"),
        "{}",
        closed.err
    );
    assert_eq!(
        ok(live.run("contest reveal fair")),
        "place 2: Plum\nrun this again for place 1\n"
    );
    assert_eq!(ok(live.run("contest reveal fair")), "place 1: Lime\n");
    assert!(ok(live.run("contest copy fair again")).starts_with("created again\n"));
    live.wait_for("contest standings again -o csv", |ran| {
        ran.out.ends_with("\n,Plum,,0\n,Lime,,0\n")
    });
}

#[test]
fn an_organizer_strikes_a_judge_after_the_close_and_the_standings_equal_the_log() {
    let live = Live::start(&[]);
    let open = live.run(&format!(
        "{CREATE} --template judges --voters device --dry-run"
    ));
    assert_eq!(
        open.err
            .matches("anybody who finds the address can score")
            .count(),
        1,
        "{}",
        open.err
    );
    let created = live.run(&format!("{CREATE} --template judges --no-reveal"));
    assert!(
        created.code == 0 && !created.err.contains("anybody"),
        "{}",
        created.err
    );
    let table = live
        .wait_for("contest codes fair --count 2", |ran| ran.code == 0)
        .out;
    for (line, score) in table.lines().skip(1).zip([7, 0]) {
        let code = line.split(',').nth(1).expect("a code");
        live.wait_for(
            &format!("score fair choice=Plum score={score} judge=Same --voter {code}"),
            |ran| ran.code == 0,
        );
    }
    let await_final = |average: &str| {
        live.wait_for("contest standings fair", |ran| {
            ran.out.contains("final") && ran.out.contains(average)
        });
    };
    ok(live.run("contest close fair --yes"));
    await_final("3.50");
    for (words, reason) in [
        ("Same", "fits several judges"),
        ("3", "no judge `3`"),
        ("2 --choice Lime", "has not scored"),
    ] {
        let ran = live.run(&format!("contest strike fair {words}"));
        assert!(ran.code != 0 && ran.err.contains(reason), "{}", ran.err);
    }
    assert!(
        ok(live.run("contest strike fair 2")).starts_with("struck all scores of Same (code 2)")
    );
    await_final("7.00");
    let log = ok(live.run("contest export fair"));
    let entries = log
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
    let mut rows: Vec<_> = entries
        .map(|entry| format!("{} {}", entry["verdict"], entry["fields"]["score"]))
        .collect();
    rows.sort_unstable();
    assert_eq!(
        rows,
        [r#""counted" 7.0"#, r#""strike" null"#, r#""struck" 0.0"#],
        "{log}"
    );
    ok(live.run("contest rebuild fair"));
    ok(live.run("contest verify fair"));
    await_final("7.00");
    ok(live.run("contest strike fair 2 --undo"));
    await_final("3.50");
}
