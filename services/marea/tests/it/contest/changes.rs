//! Changes of a contest that has ballots, and records that have missed a close, against `marea up`.

use serde_json::{Value, json};

use super::live::Live;
use crate::program::{ADMIN, ok};

fn write_file(live: &Live, keys: &str, rules: &str) {
    let file = format!(
        "name: fair\ntitle: Fair\nkind: votes\n{}",
        describe(keys, rules)
    );
    live.write("fair.yaml", file);
}

fn describe(keys: &str, rules: &str) -> String {
    format!(
        "fields: {{pie: {{type: string, {keys}}}}}\ntallies: {{pies: {{by: [pie]}}}}\n{rules}\n"
    )
}

/// Applies the file, which must fail, and returns the output.
fn refuse_file(live: &Live) -> String {
    let ran = live.run("contest apply fair.yaml");
    assert_ne!(ran.code, 0, "{}", ran.out);
    ran.out + &ran.err
}

fn await_standings(live: &Live, options: &str, lost: u64, is_final: bool) {
    live.wait_for(&format!("contest standings fair{options} -o json"), |ran| {
        serde_json::from_str::<Value>(&ran.out).is_ok_and(|standings| {
            standings["lost"].as_u64().unwrap_or(0) == lost && standings["final"] == is_final
        })
    });
}

async fn post_unread(live: &Live, body: Value) -> (u16, Value) {
    let request = testkit::http().post(format!("{}/contests/fair/unread", live.up.server));
    let answer = request.json(&body).send().await.expect("answered");
    (answer.status().as_u16(), answer.json().await.expect("JSON"))
}

fn report(source: &str, closed: &Value, records: u64) -> Value {
    json!({"edition": 1, "reports": [{"source": source, "round": 1, "closed": closed, "records": records}]})
}

#[test]
fn the_original_file_keeps_added_and_removed_choices_even_after_a_withdrawal() {
    let live = Live::start(&[]);
    write_file(&live, "values: [Apple, Plum]", "");
    ok(live.run("contest apply fair.yaml"));
    ok(live.run("contest add-choice fair Fig"));
    ok(live.run("vote fair pie=Plum"));
    ok(live.run("contest remove-choice fair Plum"));
    ok(live.run("contest withdraw fair"));

    let applied = live.run("contest apply fair.yaml");
    assert!(
        applied.err.contains("`Fig` stays a choice"),
        "{}",
        applied.err
    );
    ok(live.run("vote fair pie=Fig"));
    assert_eq!(live.rank(2), ["1,Fig,1", "2,Apple,0"]);

    ok(live.run("contest add-choice fair Plum"));
    ok(live.run("contest apply fair.yaml"));
    assert_eq!(live.rank(2), ["1,Fig,1", "1,Plum,1", "3,Apple,0"]);
}

#[test]
fn a_choice_leaves_the_file_only_before_the_first_ballot_of_a_round_or_with_its_votes() {
    let live = Live::start(&[]);
    for keys in ["values: [Apple, Pear]", "values: [Aple, Plum]"] {
        write_file(&live, keys, "");
        ok(live.run("contest apply fair.yaml"));
    }
    ok(live.run("vote fair pie=Aple"));

    write_file(&live, "values: [Apple, Plum]", "");
    assert!(refuse_file(&live).contains("renamed: {Aple: Apple}"));
    write_file(&live, "values: [Apple, Plum], renamed: {Aple: Apple}", "");
    ok(live.run("contest apply fair.yaml"));
    ok(live.run("vote fair pie=Apple"));
    assert_eq!(live.rank(2), ["1,Apple,2", "2,Plum,0"]);

    ok(live.run("contest clear fair --yes"));
    write_file(&live, "values: [Apple, Date]", "voters: {max_ballots: 1}");
    ok(live.run("contest apply fair.yaml"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_the_folder_that_drops_a_choice_is_not_applied() {
    let live = Live::with_contest(&describe("values: [Aple, Plum]", ""));
    ok(live.run("vote fair pie=Aple"));
    let corrected = describe("values: [Apple, Plum]", "");
    live.write(
        "contests/fair.yaml",
        format!("name: fair\ntitle: Fair\nkind: votes\n{corrected}"),
    );

    let names_remedy = async || {
        let request = testkit::http().get(format!("{}/contest-files", live.up.server));
        let problems = request
            .send()
            .await
            .expect("answered")
            .text()
            .await
            .expect("a text");
        if problems.contains("renamed: {Aple: Apple}") {
            Ok(())
        } else {
            Err(problems)
        }
    };
    testkit::until("the problem", testkit::HANG_TIMEOUT, names_remedy)
        .await
        .unwrap();
    ok(live.run("vote fair pie=Aple"));
    assert_eq!(live.rank(2), ["1,Aple,2", "2,Plum,0"]);
}

#[test]
fn no_file_lets_a_forgotten_voter_count_again_or_shows_hidden_voters() {
    let live = Live::start(&[]);
    let write_rules = |rules: &str| {
        write_file(
            &live,
            "optional: false",
            &format!("voters: {{max_ballots: 1}}\n{rules}"),
        );
    };
    write_rules("hidden: [voter]");
    ok(live.run("contest apply fair.yaml"));
    ok(live.run("vote fair pie=Plum voter=ana"));
    write_rules("");
    assert!(refuse_file(&live).contains("keep it in `hidden`"));

    write_rules("hidden: [voter]\nopen: {to: 2020-01-01T00:00:00Z}");
    ok(live.run("contest apply fair.yaml"));
    ok(live.run("contest forget fair --voter ana"));
    write_rules("hidden: [voter]\nopen: {to: 2999-01-01T00:00:00Z}");
    assert!(refuse_file(&live).contains("marea contest clear fair"));

    ok(live.run("contest clear fair --yes"));
    ok(live.run("contest apply fair.yaml"));
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_records_keep_the_standings_from_being_final_until_the_organizer_decides() {
    let live = Live::with_contest(&describe("optional: false", ""));
    ok(live.run("contest close fair"));
    await_standings(&live, "", 0, true);

    let first = post_unread(&live, json!({})).await.1["closed"].take();
    for (source, records) in [("a", 9), ("b", 2), ("a", 5)] {
        assert_eq!(
            post_unread(&live, report(source, &first, records)).await.0,
            200
        );
    }
    await_standings(&live, "", 7, false);
    assert!(ok(live.run("contest audit fair")).contains("7 records of Kafka were unread"));
    assert!(!ok(live.run("contest list -o json")).contains("\"final\": true"));

    ok(live.run("contest open fair"));
    ok(live.run("contest close fair"));
    await_standings(&live, "", 0, true);
    assert_eq!(post_unread(&live, report("a", &first, 5)).await.0, 409);

    // A bridge that returns in the next round, and crashes while it leaves the records out.
    ok(live.run("contest clear fair --yes"));
    let second = post_unread(&live, json!({})).await.1["ended_rounds"][0]["closed"].take();
    for records in [4, 1] {
        assert_eq!(
            post_unread(&live, report("a", &second, records)).await.0,
            200
        );
    }
    await_standings(&live, " --round 1", 4, false);
    ok(live.run("contest accept-loss fair --round 1 --yes"));
    await_standings(&live, " --round 1", 4, true);

    ok(live.run("contest open fair"));
    for (round, status) in [("1", 409), ("2", 202)] {
        let request = testkit::http().post(format!("{}/votes/fair", live.up.server));
        let request = request
            .header("x-round", round)
            .json(&json!({"pie": "Plum"}));
        assert_eq!(request.send().await.expect("answered").status(), status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_token_for_the_ballots_of_the_contest_reports_unread_records() {
    let live = Live::start(&["--admin-token", ADMIN]);
    for tenant in ["club", "choir"] {
        ok(live.run_as(ADMIN, &format!("tenant set {tenant} --namespace {tenant}")));
    }
    let create_token = |tenant: &str, scope: &str| {
        let line = format!("token create --tenant {tenant} --scope {scope}");
        ok(live.run_as(ADMIN, &line)).trim().to_owned()
    };
    write_file(&live, "optional: false", "");
    ok(live.run_as(&create_token("club", "contests"), "contest apply fair.yaml"));

    let deleted = report("a", &Value::Null, 3);
    assert_eq!(post_unread(&live, json!({})).await.0, 200);
    assert_eq!(post_unread(&live, deleted.clone()).await.0, 401);
    for (tenant, scope, status) in [
        ("choir", "ballots", 403),
        ("club", "read", 403),
        ("club", "ballots", 200),
    ] {
        let request = testkit::http().post(format!("{}/contests/fair/unread", live.up.server));
        let request = request
            .bearer_auth(create_token(tenant, scope))
            .json(&deleted);
        assert_eq!(request.send().await.expect("answered").status(), status);
    }
}
