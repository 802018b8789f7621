//! Decimals, best values, several choices and ranked ones on the pages of a contest without an audience.

use super::{organizer::Organizer, world::World};
use crate::pages::header;

const RACE: &str = "name: race
title: Race
kind: scores
fields:
  runner:  {type: string}
  seconds: {type: decimal, decimals: 2, min: 1, max: 100}
  days:    {type: string, values: [Mon, Tue, Wed], max_choices: 2}
  heat:    {type: string, values: [a, b, c, d, e, f, g, h, i], draw: true}
tallies:
  times: {by: [runner], best: seconds, order: ascending}
";

#[tokio::test(flavor = "multi_thread")]
async fn the_pages_show_rounds_parts_and_periods_of_ballots_from_the_form() {
    let organizer = Organizer {
        world: World::new().await,
        token: String::new(),
    };
    let file = include_str!("../../../../../docs/samples/festival/festival.yaml");
    assert_eq!(
        header(&organizer.paste_file(file).await, "location"),
        "/organize/contests/festival"
    );

    let orders = [
        ["Quetzal", ""],
        ["Quetzal", ""],
        ["Sol Negro", ""],
        ["Sol Negro", ""],
        ["Luna Roja", "Sol Negro"],
        ["", "Quetzal"],
        ["Marea Alta", ""],
    ];
    for (number, [first, second]) in orders.into_iter().enumerate() {
        let id = number.to_string();
        let fields = [
            ("id", id.as_str()),
            ("role", "audience"),
            ("bands.ticked", first),
            ("bands.ticked", second),
        ];
        assert_eq!(
            organizer
                .send("/standings/festival/vote", &fields)
                .await
                .status(),
            303
        );
    }

    let page = organizer
        .wait_for("/standings/festival", "id=\"counted\">7<")
        .await;
    for part in [
        ">Round 2<",
        ">out<",
        "No choice left",
        ">Jury<",
        ">Audience<",
        // Two of the six first choices, times 50.
        ">16.67<",
        "(America/Guatemala)",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    let (_, earlier) = organizer
        .read("/standings/festival/tallies/today?period=2026-01-01")
        .await;
    assert!(
        earlier.contains("Day 2026-01-01 (America/Guatemala) has no ballots")
            && earlier.contains("Next day"),
        "{earlier}"
    );
    organizer
        .wait_for("/standings/festival/ballots", ">2. Quetzal<")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_judge_sends_a_time_with_a_decimal_comma_and_several_choices() {
    // Without a token, the person at the computer may both organize and judge.
    let organizer = Organizer {
        world: World::new().await,
        token: String::new(),
    };
    assert_eq!(
        header(&organizer.paste_file(RACE).await, "location"),
        "/organize/contests/race"
    );
    let (_, form) = organizer.read("/standings/race/vote").await;
    for part in [
        "up to 2 decimals from 1.00 to 100.00",
        "type=\"checkbox\"",
        "name=\"heat\" required",
        "choose …",
    ] {
        assert!(form.contains(part), "{part}: {form}");
    }
    assert!(
        !form.contains(" selected") && !form.contains(" checked"),
        "nothing is chosen in advance: {form}"
    );
    for (runner, seconds) in [("Ana", "12,5"), ("Bea", "9.75")] {
        let typed = [
            ("id", runner),
            ("runner", runner),
            ("seconds", seconds),
            ("heat", " "),
        ];
        let fields = [
            &typed[..],
            &[("days.ticked", "Mon"), ("days.ticked", "Tue")],
        ]
        .concat();
        let answer = organizer.send("/standings/race/vote", &fields).await;
        assert_eq!(
            answer.status(),
            303,
            "{}",
            answer.text().await.expect("text")
        );
    }
    let page = organizer
        .wait_for("/standings/race", "id=\"counted\">2<")
        .await;
    assert!(
        page.contains("Best seconds per runner · Lowest wins"),
        "{page}"
    );
    assert!(
        page.find(">9.75<").expect("Bea") < page.find(">12.50<").expect("Ana"),
        "{page}"
    );
    let log = organizer
        .wait_for("/standings/race/ballots", ">12.50<")
        .await;
    assert!(log.contains(">Mon; Tue<"), "{log}");
}
