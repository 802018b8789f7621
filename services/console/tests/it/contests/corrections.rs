//! The organizer removes typed answers and strikes ballots, and a player finds a place.

use std::time::Duration;

use serde_json::{Value, json};

use super::{organizer::Organizer, world::World};
use crate::pages::header;

const MANAGE: &str = "/organize/contests/band";

const FILE: &str = "name: band
title: Band
kind: votes
fields: {band: {type: string, ignore_case: true}}
tallies: {bands: {by: [band]}}
";

async fn create_contest(more: &str) -> Organizer {
    let organizer = Organizer {
        world: World::new().await,
        token: String::new(),
    };
    assert_eq!(
        header(
            &organizer.paste_file(&format!("{FILE}{more}")).await,
            "location"
        ),
        MANAGE
    );
    organizer
}

async fn get_json(world: &World, path: &str) -> Value {
    world
        .http
        .get(format!("{}/contests/band{path}", world.api))
        .send()
        .await
        .expect("answered")
        .json()
        .await
        .expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_answers_leave_every_page_even_if_they_are_removed_at_the_same_time() {
    let organizer = create_contest("").await;
    let world = &organizer.world;
    let texts = format!("{MANAGE}/texts");
    let names = [
        "Sol",
        "sol",
        "Sool",
        "a turnip",
        "a Turnip",
        "a parsnip",
        "a radish",
    ];
    world
        .cast(
            "band",
            &names
                .map(|name| json!({ "band": name }))
                .into_iter()
                .collect(),
        )
        .await;
    organizer
        .wait_for(MANAGE, r#"name="remove" value="a radish""#)
        .await;
    let remove = async |text| {
        organizer
            .send(&texts, &[("field", "band"), ("remove", text)])
            .await
            .status()
            .as_u16()
    };
    assert_eq!(
        futures::future::join_all(["A TURNIP", "a parsnip", "a radish"].map(remove)).await,
        [303; 3]
    );
    organizer
        .send(
            &texts,
            &[("field", "band"), ("rename", "Sool"), ("name", "Sol")],
        )
        .await;
    world
        .cast("band", &json!({ "band": "atur\u{200b}nip" }))
        .await;
    world.totals("band", &[("counted", 8)]).await;
    let again = world
        .http
        .put(format!("{}/contests/band", world.api))
        .header("content-type", "application/yaml");
    assert!(
        again
            .body(FILE)
            .send()
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
            .contains("edits_kept")
    );
    assert_eq!(
        get_json(world, "/standings").await["tallies"]["bands"]["rows"],
        json!([{ "key": ["Sol"], "value": 3, "rank": 1 }])
    );
    let pages = [
        "",
        "?view=screen",
        "?view=embed",
        "/vote",
        "/ballots",
        "/tallies/bands",
    ]
    .map(|end| format!("/standings/band{end}"));
    for path in pages
        .iter()
        .map(String::as_str)
        .chain(["/", MANAGE, &texts])
    {
        let page = organizer.read(path).await.1;
        assert!(
            page.contains("Sol") && !["nip", "radish"].iter().any(|text| page.contains(text)),
            "{path}: {page}"
        );
    }
    assert!(!get_json(world, "").await.to_string().contains("urnip"));
    for _double_click in 0..2 {
        organizer
            .send(&texts, &[("field", "band"), ("restore", "3")])
            .await;
    }
    assert_eq!(
        get_json(world, "/standings").await["tallies"]["bands"]["size"],
        2
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_result_the_page_asks_before_it_strikes() {
    let organizer = create_contest("").await;
    let world = &organizer.world;
    let strike = format!("{MANAGE}/strike");
    let ballots = [
        ("1", "desk", "Sol"),
        ("2", "trial", "Mar"),
        ("3", "trial", "Mar"),
    ];
    world
        .cast(
            "band",
            &ballots
                .map(|(id, voter, band)| json!({ "id": id, "voter": voter, "band": band }))
                .into_iter()
                .collect(),
        )
        .await;
    organizer
        .wait_for("/standings/band/ballots", "strike?ballot=3")
        .await;
    assert_eq!(
        header(
            &organizer.send(&strike, &[("ballot", "3")]).await,
            "location"
        ),
        format!("{strike}?ballot=3")
    );
    assert!(
        organizer
            .read(&format!("{strike}?voter=trial"))
            .await
            .1
            .contains("Counted: 1 ballot. Struck: 1 ballot.")
    );
    organizer
        .send(&format!("{MANAGE}/gate"), &[("open", "false")])
        .await;
    let question = organizer
        .send(&strike, &[("voter", "trial")])
        .await
        .text()
        .await
        .unwrap();
    assert!(
        question.contains("People have seen the result"),
        "{question}"
    );
    assert_eq!(get_json(world, "/strikes?voter=trial").await["counted"], 1);
    organizer
        .send(
            &format!("{strike}?is_confirmed=true"),
            &[("voter", "trial")],
        )
        .await;
    world.totals("band", &[("counted", 1), ("struck", 2)]).await;
    assert_eq!(
        get_json(world, "/ballots?verdict=struck").await["ballots"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_contest_strikes_no_voter() {
    let organizer = create_contest("audience: {voters: device}").await;
    let url = format!("{}/contests/band/strikes", organizer.world.api);
    let http = &organizer.world.http;
    for request in [
        http.post(&url).json(&json!({ "voter": "ana" })),
        http.get(format!("{url}?voter=ana")),
    ] {
        let refusal = request.send().await.unwrap();
        assert!(
            refusal.status().is_client_error()
                && refusal
                    .text()
                    .await
                    .unwrap()
                    .contains("this vote is secret")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_finds_a_place_and_its_page() {
    let organizer = create_contest("").await;
    let world = &organizer.world;
    let names = (0..450)
        .chain(0..300)
        .map(|number| json!({ "band": format!("Band {number:03}") }));
    world.cast("band", &names.collect()).await;
    world.totals("band", &[("counted", 750)]).await;
    let around =
        &get_json(world, "/standings?key=band%20300&neighbors=1").await["tallies"]["bands"];
    assert_eq!(around["found"], json!({ "offset": 300, "rank": 301 }));
    assert_eq!(
        around["rows"],
        get_json(world, "/standings?offset=299&top=3").await["tallies"]["bands"]["rows"]
    );
    assert_eq!(
        get_json(world, "/standings?key=nobody").await["status"],
        404
    );
    for (query, part) in [
        ("key=band+449", "<strong>Place 301</strong> of 450"),
        ("key=band+449", "bands?page=2"),
        ("row=305", "<strong>Place 301</strong> of 450"),
        ("row=451", "401 to 450 of 450"),
        ("key=nobody", "has no row"),
        ("page=99", "401 to 450 of 450"),
    ] {
        let page = organizer
            .read(&format!("/standings/band/tallies/bands?{query}"))
            .await
            .1;
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_search_finds_an_answer_beyond_the_first_hundred_thousand() {
    let organizer = create_contest("").await;
    let world = &organizer.world;
    for part in 0..20 {
        let ballots = (0..5_000).map(|number| json!({ "band": format!("a{part}x{number}") }));
        world.cast("band", &ballots.collect()).await;
    }
    world.cast("band", &json!([{ "band": "zucchini" }])).await;

    let search = format!("{MANAGE}/texts?search=zucc");
    let is_counted = async || match &get_json(world, "/standings?top=1").await["totals"] {
        totals if totals["counted"] == 100_001 => Ok(()),
        totals => Err(totals.to_string()),
    };
    testkit::until("all are counted", Duration::from_secs(120), is_counted)
        .await
        .expect("success");
    organizer.wait_for(&search, r#"value="zucchini""#).await;
}
