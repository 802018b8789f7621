//! The organizer's pages, without a browser.

use super::organizer::{ADMIN_TOKEN, MANAGE, Organizer};
use crate::pages::header;

#[tokio::test(flavor = "multi_thread")]
async fn organizers_and_the_administrator_sign_in_and_read_no_tasks() {
    let mut organizer = Organizer::new().await;
    assert!(header(&organizer.world.open("/organize/new").await, "location").starts_with("/login"));
    for token in [organizer.token.clone(), ADMIN_TOKEN.to_owned()] {
        let answer = organizer
            .world
            .send("/login", &[("token", token.as_str()), ("next", "/tasks")])
            .await;
        assert_eq!(header(&answer, "location"), "/standings");
        organizer.token = token;
        organizer.wait_for("/standings", "New contest").await;
        assert!(organizer.open("/tasks").await.status().is_client_error());
        let page = organizer
            .wait_for("/organize/contests/bands", "Ballots as CSV")
            .await;
        assert_eq!(
            page.contains("Close now"),
            organizer.token == ADMIN_TOKEN,
            "{page}"
        );
        assert!(!page.contains("Withdraw"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_with_errors_shows_all_of_them_and_keeps_the_input() {
    let organizer = Organizer::new().await;
    let fields = [
        ("title", ""),
        ("choices", "<b>\n<b>"),
        ("name", "No Name"),
        ("voters", "code"),
    ];
    let answer = organizer.send("/organize/new", &fields).await;
    assert_eq!(answer.status(), 422);
    let page = answer.text().await.expect("text");
    for part in [
        "\"#f-title\"",
        "\"#f-choices\"",
        "\"#f-name\"",
        "&lt;b&gt;\n",
        "No Name",
        "value=\"code\" checked",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_errors_shows_their_lines_and_keeps_the_text() {
    let organizer = Organizer::new().await;
    let text = "name: pies\ntitle: Pies\nkind: cakes\nfields:\n  pie: {type: colour}\ntallies:\n  pies: {by: [pie]}\n";
    let answer = organizer.paste_file(text).await;
    assert_eq!(answer.status(), 422);
    let page = answer.text().await.expect("text");
    for part in [
        "contest.yaml:3:",
        "contest.yaml:5:",
        "fields.pie.type",
        text,
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preview_stores_nothing() {
    let organizer = Organizer::new().await;
    let answer = organizer
        .send(
            "/organize/preview",
            &[("title", "Best song?"), ("choices", "Luna\nSol")],
        )
        .await;
    let page = answer.text().await.expect("text");
    assert!(
        page.contains("This is a preview") && page.contains("Luna"),
        "{page}"
    );
    assert_eq!(organizer.open(MANAGE).await.status(), 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_double_click_makes_one_contest_and_another_contest_gets_a_free_name() {
    let organizer = Organizer::new().await;
    organizer.create(&[]).await;
    organizer.create(&[]).await;
    let other = [("title", "Best song?"), ("choices", "Mar")];
    assert_eq!(
        header(&organizer.send("/organize/new", &other).await, "location"),
        format!("{MANAGE}-2")
    );
    let taken = [&other[..], &[("name", "bands")]].concat();
    assert_eq!(organizer.send("/organize/new", &taken).await.status(), 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contest_waits_until_it_is_opened_and_can_be_closed_later_or_withdrawn() {
    let (organizer, gate) = (Organizer::new().await, format!("{MANAGE}/gate"));
    organizer
        .send(
            "/organize/new",
            &[("title", "Best song?"), ("choices", "Luna")],
        )
        .await;
    let page = organizer.wait_for(MANAGE, ">upcoming<").await;
    assert!(
        page.contains("marea up --share") && !page.contains("<dt>Opens</dt>"),
        "{page}"
    );
    organizer.send(&gate, &[("open", "true")]).await;
    organizer.wait_for(MANAGE, "Close now").await;
    assert_eq!(
        organizer
            .send(&gate, &[("open", "false"), ("minutes", "soon")])
            .await
            .status(),
        422
    );
    organizer
        .send(&gate, &[("open", "false"), ("minutes", "30")])
        .await;
    organizer.wait_for(MANAGE, "<dt>Closes</dt>").await;
    organizer.send(&format!("{MANAGE}/withdraw"), &[]).await;
    organizer
        .wait_for(MANAGE, "This contest is withdrawn")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_choice_keeps_its_votes_and_downloads_run_no_formulas() {
    let (organizer, edit) = (Organizer::new().await, format!("{MANAGE}/edit"));
    organizer.create(&[("voters", "anyone")]).await;
    for fields in ["choice=Luna", "choice=Luna", "choice=%3DSol"] {
        organizer.vote(fields).await;
    }
    let (_, form) = organizer.read(&edit).await;
    let revision = form
        .split("name=\"revision\" value=\"")
        .nth(1)
        .and_then(|rest| rest.split('"').next());
    let revision = ("revision", revision.expect("a revision"));
    let fields = [
        revision,
        ("title", "Song"),
        ("choice", "Moon"),
        ("choice", "=Sol"),
        ("added", "Mar"),
    ];
    assert_eq!(
        header(&organizer.send(&edit, &fields).await, "location"),
        MANAGE
    );
    let ranking = "\u{feff}place,choice,count\n1,Moon,2\n2,'=Sol,1\n3,Mar,0\n";
    organizer
        .wait_for(&format!("{MANAGE}/ranking.csv"), ranking)
        .await;
    let ballots = organizer
        .wait_for(&format!("{MANAGE}/ballots.csv"), ",'=Sol\n")
        .await;
    assert_eq!(ballots.matches(",Moon\n").count(), 2, "{ballots}");
    assert_eq!(
        organizer.send(&edit, &fields).await.status(),
        303,
        "a second click changes nothing"
    );
    assert_eq!(
        organizer.send(&edit, &fields[..4]).await.status(),
        409,
        "the form is outdated"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_has_the_ballots_of_all_pages_of_the_log() {
    let world = super::world::World::new().await;
    for _ in 0..3 {
        world.bands("Malacates", 400).await;
    }
    world.totals("bands", &[("counted", 1_200)]).await;
    let (_, file) = world.read("/organize/contests/bands/ballots.csv").await;
    assert_eq!(file.matches("Malacates").count(), 1_200);
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_codes_vote_and_no_page_shows_the_order_of_their_ballots() {
    let organizer = Organizer::new().await;
    organizer.create(&[("voters", "code")]).await;
    let (_, file) = organizer
        .read(&format!("{MANAGE}/codes.csv?from=1&count=3"))
        .await;
    let codes: Vec<&str> = file
        .lines()
        .skip(1)
        .filter_map(|line| line.split(',').nth(1))
        .collect();
    let (_, sheet) = organizer
        .read(&format!("{MANAGE}/codes?from=2&count=2"))
        .await;
    assert_eq!(
        codes
            .iter()
            .map(|code| sheet.contains(code))
            .collect::<Vec<_>>(),
        [false, true, true]
    );
    assert_eq!(
        organizer
            .open(&format!("{MANAGE}/codes?from=1&count=501"))
            .await
            .status(),
        422
    );
    for (code, choice) in codes.iter().zip(["Luna", "%3DSol", "Luna"]) {
        organizer
            .vote(&format!("voter={code}&choice={choice}"))
            .await;
    }
    let sorted = "\u{feff}verdict,choice\ncounted,'=Sol\ncounted,Luna\ncounted,Luna\n";
    assert_eq!(
        organizer
            .wait_for(&format!("{MANAGE}/ballots.csv"), sorted)
            .await,
        sorted
    );
    let (_, log) = organizer.read("/standings/best-song/ballots").await;
    assert!(
        log.contains("ballots.csv") && !log.contains("Luna") && !log.contains("<time"),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_has_the_choices_but_no_votes_and_a_cleared_contest_waits_if_it_was_closed() {
    let organizer = Organizer::new().await;
    organizer.create(&[("voters", "anyone")]).await;
    organizer.vote("choice=Luna").await;
    let copy = header(
        &organizer.send(&format!("{MANAGE}/copy"), &[]).await,
        "location",
    );
    assert_eq!(copy, format!("{MANAGE}-2"));
    organizer
        .wait_for(&format!("{copy}/ranking.csv"), "\n1,Luna,0\n1,'=Sol,0\n")
        .await;
    organizer
        .send(&format!("{MANAGE}/gate"), &[("open", "false")])
        .await;
    for _double_click in 0..2 {
        assert_eq!(
            organizer
                .send(&format!("{MANAGE}/clear"), &[("round", "2")])
                .await
                .status(),
            303
        );
    }
    let page = organizer.wait_for(MANAGE, ">upcoming<").await;
    assert!(
        page.contains("id=\"round\">2<") && page.contains("ranking.csv?round=1"),
        "{page}"
    );
    organizer
        .wait_for(&format!("{MANAGE}/ranking.csv?round=1"), "\n1,Luna,1\n")
        .await;
}
