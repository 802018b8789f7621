//! Ranked fields, `ties: first` and combined rankings, against `marea up`.

use serde_json::Value;

use super::live::Live;
use crate::program::{ADMIN, ok};

const FESTIVAL: &str = include_str!("../../../../../docs/samples/festival/festival.yaml");
const BANDS: &str = "{type: string, values: [Luna, Sol, Mar]}";

fn apply(live: &Live, token: &str, name: &str, rest: &str) {
    live.write(
        &format!("{name}.yaml"),
        format!("name: {name}\ntitle: T\nkind: votes\n{rest}"),
    );
    ok(live.run_as(token, &format!("contest apply {name}.yaml")));
}

fn expect_table(live: &Live, line: &str, table: &str) {
    live.wait_for(&format!("contest standings {line} -o csv"), |ran| {
        ran.out == table
    });
}

fn read_standings(live: &Live, token: &str, contest: &str) -> Value {
    serde_json::from_str(&ok(
        live.run_as(token, &format!("contest standings {contest} -o json"))
    ))
    .expect("JSON")
}

#[test]
fn the_sample_counts_a_table_with_one_column_per_place_and_so_does_its_copy() {
    let live = Live::start(&[]);
    live.write("festival.yaml", FESTIVAL);
    ok(live.run("contest apply festival.yaml"));
    let rows = "jury,Quetzal,,Luna Roja\naudience,Sol Negro,,\naudience,Sol Negro,,\naudience,Luna Roja,,\naudience,Luna Roja,,\n\
        audience,Quetzal,Luna Roja,\n";
    live.write(
        "votes.csv",
        format!("Who votes,1st choice,Band 2,Third choice\n{rows}"),
    );
    ok(live.run("cast votes.csv --contest festival"));

    let result = "place,bands,total,jury,audience\n1,Luna Roja,40,20,20\n2,Quetzal,40,30,10\n3,Sol Negro,20,0,20\n4,Los Volcanes,0,0,0\n4,Marea Alta,0,0,0\n";
    let runoff = "place,bands,votes,round_1,round_2\n1,Luna Roja,3,2,3\n2,Sol Negro,2,2,2\n3,Quetzal,1,1,\n4,Marea Alta,0,,\n4,Los Volcanes,0,,\n";
    expect_table(&live, "festival", result);
    expect_table(&live, "festival --tally favorite", runoff);

    live.write(
        "export.csv",
        ok(live.run("contest export festival --format csv")),
    );
    ok(live.run("contest copy festival again"));
    ok(live.run("cast export.csv --contest again"));
    expect_table(&live, "again", result);
    expect_table(&live, "again --tally favorite", runoff);

    live.write("points.csv", "role,12,10\njury,Quetzal,Luna Roja\n");
    let refused = live.run("cast points.csv --contest festival");
    assert!(
        refused.code == 2 && refused.err.contains("not its places from 1 on"),
        "{}",
        refused.err
    );
    live.write(
        "both.csv",
        "role,Band 1,Band 2\njury,\"Quetzal, Sol Negro\",Luna Roja\n",
    );
    let refused = live.run("cast both.csv --contest festival");
    assert!(
        refused.code == 1 && refused.err.contains("at place 1"),
        "{}",
        refused.err
    );
}

#[test]
fn a_copy_from_the_export_gives_each_tie_to_the_same_row() {
    let live = Live::start(&[]);
    apply(
        &live,
        "",
        "race",
        "fields: {name: {type: string}}\ntallies: {solved: {by: [name], ties: first}}",
    );
    // More than one page of the log.
    let names = Vec::from_iter((0..1_200).map(|number| format!("p{}\n", number * 7 % 1_200)));
    live.write("solved.csv", format!("name\n{}", names.concat()));
    ok(live.run("cast solved.csv --contest race"));

    let rows = names
        .iter()
        .zip(1..)
        .map(|(name, place)| format!("{place},{},1\n", name.trim()));
    let table = format!("place,name,count\n{}", String::from_iter(rows));
    expect_table(&live, "race", &table);

    live.write("export.ndjson", ok(live.run("contest export race")));
    ok(live.run("contest copy race again"));
    ok(live.run("cast export.ndjson --contest again"));
    expect_table(&live, "again", &table);
}

#[test]
fn a_contest_from_a_file_of_ranked_choices_is_a_runoff() {
    let live = Live::start(&[]);
    let files = [
        "Bands\nLuna;Sol;Mar;\nLuna;Mar;Sol;\nSol;Luna;Mar;\nSol;Mar;Luna;\nMar;Sol;Luna;\n",
        "Bands\n\"Luna, Sol, Mar\"\n\"Luna, Mar, Sol\"\n\"Sol, Luna, Mar\"\n\"Sol, Mar, Luna\"\n\"Mar, Sol, Luna\"\n",
        "1st choice,2nd choice\nLuna,Sol\nLuna,\nSol,Luna\nSol,Mar\nMar,Sol\n",
    ];
    for (number, file) in files.into_iter().enumerate() {
        live.write("votes.csv", file);
        ok(live.run(&format!("contest init c{number} --from votes.csv")));
        ok(live.run(&format!("contest apply c{number}.yaml")));
        ok(live.run(&format!("cast votes.csv --contest c{number}")));
        live.wait_for(&format!("contest standings c{number} -o csv"), |ran| {
            ran.out
                .ends_with("\n1,Sol,3,2,3\n2,Luna,2,2,2\n3,Mar,1,1,\n")
        });
    }
}

#[test]
fn a_combined_ranking_is_final_only_with_its_parts_and_has_no_rows_without_one() {
    let live = Live::start(&[]);
    let own = format!(
        "fields: {{band: {BANDS}}}\ntallies: {{all: {{combine: {{own: {{}}, votes: {{contest: phone, weight: 2}}}}}}, own: {{by: [band]}}}}"
    );
    live.write(
        "show.yaml",
        format!("name: show\ntitle: T\nkind: votes\n{own}"),
    );
    let early = live.run("contest apply show.yaml");
    assert!(
        early.code == 1 && early.out.contains("no contest `phone`"),
        "{}",
        early.out
    );

    apply(
        &live,
        "",
        "phone",
        &format!("fields: {{band: {BANDS}}}\ntallies: {{votes: {{by: [band]}}}}"),
    );
    apply(&live, "", "show", &own);
    ok(live.run("vote show band=Sol"));
    ok(live.run("vote phone band=Luna"));
    ok(live.run("contest rename phone Luna Lunar"));
    expect_table(
        &live,
        "show",
        "place,band,total,own,votes\n1,Luna,2,0,2\n2,Sol,1,1,0\n3,Mar,0,0,0\n",
    );

    ok(live.run("contest close show"));
    live.wait_for("contest standings show -o json", |ran| {
        ran.out.contains("\"settled\": true") && ran.out.contains("\"closed\"")
    });
    assert_eq!(read_standings(&live, "", "show")["final"], false);
    ok(live.run("contest close phone"));
    live.wait_for("contest standings show", |ran| ran.out.contains("(final)"));

    ok(live.run("contest delete phone --yes"));
    live.wait_for("contest standings show", |ran| {
        ran.code == 1 && ran.err.contains("the part `votes` cannot count")
    });
    assert_eq!(read_standings(&live, "", "show")["final"], false);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_combined_ranking_shows_no_hidden_part_and_none_of_another_tenant() {
    let live = Live::start(&["--admin-token", ADMIN]);
    let [owner, reader] = ["shop", "press"].map(|tenant| {
        ok(live.run_as(ADMIN, &format!("tenant set {tenant} --namespace {tenant}")));
        let scopes = "--scope read --scope ballots --scope contests";
        ok(live.run_as(
            ADMIN,
            &format!("token create --tenant {tenant} {scopes} -o name"),
        ))
        .trim()
        .to_owned()
    });
    let common = "fields: {name: {type: string}}\naccess: {readers: [press]}";
    let combined = format!(
        "{common}\naudience: {{voters: anyone}}\ntallies: {{all: {{by: [name], combine: {{names: {{contest: secret}}}}}}}}"
    );
    let part = format!(
        "{common}\naudience: {{voters: anyone, standings: after_close}}\ntallies: {{names: {{by: [name]}}}}"
    );
    apply(&live, &owner, "secret", &part);
    apply(&live, &owner, "show", &combined);
    ok(live.run_as(&owner, "vote secret name=Zenobia"));

    live.write(
        "theft.yaml",
        format!("name: theft\ntitle: T\nkind: votes\n{combined}"),
    );
    let theft = live.run_as(&reader, "contest apply theft.yaml");
    assert!(
        theft.code == 1 && theft.out.contains("no contest `secret`"),
        "{}",
        theft.out
    );

    let client = testkit::http();
    let shows = async |path: &str, token: &str| {
        let request = client
            .get(format!("{}{path}", live.up.server))
            .bearer_auth(token);
        let answer = request
            .header("cookie", format!("marea_token={token}"))
            .send()
            .await
            .expect("answered");
        assert_eq!(answer.status(), 200, "{path}");
        answer.text().await.expect("text").contains("Zenobia")
    };
    let wait_until_shown = async |path: &str, token: &str| {
        let shown = testkit::until(path, std::time::Duration::from_secs(30), || async {
            if shows(path, token).await {
                Ok(())
            } else {
                Err("not shown")
            }
        });
        shown.await.expect("shown");
    };
    let public = [
        ("/contests/show/standings?history=true", &reader),
        ("/screen/show", &owner),
        ("/standings/show", &owner),
        ("/standings/show?view=embed", &owner),
        ("/standings/show?view=private", &reader),
    ];

    wait_until_shown("/standings/show?view=private", &owner).await;
    for (path, token) in public {
        assert!(!shows(path, token).await, "{path}");
    }
    ok(live.run_as(&owner, "contest close secret"));
    for (path, token) in public {
        wait_until_shown(path, token).await;
    }
}
