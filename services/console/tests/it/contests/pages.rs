use serde_json::json;

use super::world::{EMBEDDING_SITE, LONG, World, tokens};
use crate::pages::header;

#[tokio::test(flavor = "multi_thread")]
async fn contests_are_listed_with_state_totals_and_leader_under_a_strict_policy() {
    let world = World::new().await;
    world.bands("Alux Nahual", 2).await;
    world.bands("<b>Malacates</b>", 1).await;
    world.totals("bands", &[("counted", 3)]).await;
    for path in [
        "/standings",
        "/standings/bands",
        "/standings/bands/audit",
        "/standings/bands/ballots",
        "/standings/bands/vote",
    ] {
        let answer = world.open(path).await;
        assert_eq!(answer.status(), 200, "{path}");
        let policy = answer.headers()["content-security-policy"]
            .to_str()
            .expect("ascii");
        assert!(
            policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
            "{policy}"
        );
        let text = answer.text().await.expect("text");
        assert!(
            !text.contains("<b>") && !text.contains(" style=") && !text.contains(" onclick="),
            "{path}: {text}"
        );
        assert_eq!(
            text.matches("aria-current=\"page\">Contests").count(),
            1,
            "{path}"
        );
    }
    let (_, list) = world.read("/standings").await;
    for part in [
        "Best band",
        "Faculty olympics",
        "Best &lt;club&gt;",
        "Alux Nahual",
        ">open<",
        "data-label=\"counted\">3</td>",
    ] {
        assert!(list.contains(part), "{part}: {list}");
    }
    let (_, contest) = world.read("/standings/bands").await;
    for part in [
        "<dd id=\"counted\">3</dd>",
        "x=\"0%\" width=\"100%\"",
        "x=\"0%\" width=\"50%\"",
        "&lt;b&gt;Malacates",
        "<h2>Best albums</h2>",
        "<h2>Stars per band</h2>",
        "http-equiv=\"refresh\"",
    ] {
        assert!(contest.contains(part), "{part}: {contest}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_embedded_view_may_be_framed_and_only_by_configured_sites() {
    let world = World::new().await;
    world.bands("Alux Nahual", 1).await;
    for (path, ancestors) in [
        ("/standings/bands", "'none'"),
        ("/standings/bands?view=screen", "'none'"),
        ("/standings/bands/vote?view=embed", "'none'"),
        ("/standings/bands?view=embed", EMBEDDING_SITE),
    ] {
        let answer = world.open(path).await;
        assert_eq!(answer.status(), 200, "{path}");
        let policies: Vec<_> = answer
            .headers()
            .get_all("content-security-policy")
            .iter()
            .collect();
        let [policy] = &policies[..] else {
            panic!("one policy: {policies:?}")
        };
        let policy = policy.to_str().expect("ascii");
        assert!(
            policy.ends_with(&format!("frame-ancestors {ancestors}")),
            "{path}: {policy}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn frames_need_no_login_if_the_page_has_a_token_for_them() {
    let world = World::with_embed_token().await;
    for (path, status) in [
        ("/standings/bands?view=embed", 200),
        ("/standings/bands/changes?view=embed", 200),
        ("/standings/bands/events?view=embed", 200),
        ("/standings/bands", 303),
        ("/standings/bands?view=screen", 303),
        ("/standings/bands/ballots?view=embed", 303),
    ] {
        assert_eq!(world.open(path).await.status(), status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn files_of_a_page_are_kept_for_a_year_because_a_new_version_has_another_address() {
    let world = World::new().await;
    let (_, page) = world.read("/standings/bands").await;
    let paths: Vec<_> = page
        .split('"')
        .filter(|part| part.starts_with("/assets/"))
        .collect();
    assert_eq!(paths.len(), 3, "{paths:?}");
    for path in paths {
        let answer = world.open(path).await;
        let header = |name: &str| answer.headers()[name].to_str().expect("ascii");
        assert!(
            answer.status() == 200 && header("content-type").starts_with("text/"),
            "{path}"
        );
        assert_eq!(
            header("cache-control"),
            "public, max-age=31536000, immutable",
            "{path}"
        );
    }
    let (status, _) = world.read("/assets/0000000000000000/page.css").await;
    assert_eq!(status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_shows_how_the_standings_changed() {
    let world = World::new().await;
    world.bands("Alux Nahual", 2).await;
    world.totals("bands", &[("counted", 2)]).await;
    let shown = testkit::until("a rate", LONG, || async {
        let (_, page) = world.read("/standings/bands").await;
        if page.contains("<dt>Per second</dt>") {
            Ok(())
        } else {
            Err(page)
        }
    });
    shown.await.expect("shown");
    // A chart needs two samples.
    world.bands("Malacates", 3).await;
    let drawn = testkit::until("a chart", LONG, || async {
        let (_, page) = world.read("/standings/bands").await;
        if page.contains("Votes per band over time") && page.contains("Malacates 3") {
            Ok(())
        } else {
            Err(page)
        }
    });
    drawn.await.expect("drawn");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_tally_shows_ten_rows_and_a_link_to_all() {
    let world = World::new().await;
    let votes = (0..25)
        .map(|n| json!({ "name": format!("band {n:02}"), "album": "x", "year": 2000, "rank": 1 }));
    world.cast("bands", &votes.collect::<Vec<_>>().into()).await;
    world.totals("bands", &[("counted", 25)]).await;
    let (_, contest) = world.read("/standings/bands").await;
    assert!(
        contest.contains("band 09") && !contest.contains("band 10"),
        "{contest}"
    );
    assert!(
        contest.contains("Table · 25 rows")
            && contest.contains("href=\"/standings/bands/tallies/bands\"")
    );
    let (status, whole) = world.read("/standings/bands/tallies/bands").await;
    assert!(
        status == 200 && whole.contains("band 00") && whole.contains("band 24"),
        "{whole}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_accounts_for_every_ballot() {
    let world = World::new().await;
    let vote =
        |id: &str, voter: &str| json!({ "id": id, "club": "x", "day": "friday", "voter": voter });
    world
        .cast(
            "clubs",
            &json!([
                vote("a", "v"),
                vote("b", "v"),
                vote("c", "v"),
                vote("d", "w")
            ]),
        )
        .await;
    world.cast("clubs", &vote("a", "v")).await;
    world
        .totals(
            "clubs",
            &[("counted", 3), ("over_limit", 1), ("duplicate", 1)],
        )
        .await;
    let settled = testkit::until("settled", LONG, || async {
        let (_, audit) = world.read("/standings/clubs/audit").await;
        if audit.contains(">settled<") {
            Ok(audit)
        } else {
            Err(audit)
        }
    });
    let audit = settled.await.expect("settled");
    for part in [
        "<dt>Accepted</dt><dd>5</dd>",
        "received 5 = counted 3 + duplicate 1 + over limit 1",
        "<dt>In flight</dt><dd>0</dd>",
        "<dt>Dead letters</dt><dd>0</dd>",
        "data-label=\"settled\">yes</td>",
    ] {
        assert!(audit.contains(part), "{part}: {audit}");
    }
    let (_, changes) = world.read("/standings/clubs/audit/changes").await;
    assert!(
        changes.contains("Producers") && !changes.contains("<html"),
        "{changes}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_contests_get_an_error_page_and_requests_without_token_the_login_page() {
    let world = World::new().await;
    for path in [
        "/standings/none",
        "/standings/none/vote",
        "/standings/none/ballots",
        "/standings/none/audit",
        "/standings/none/events",
        "/standings/bands/tallies/none",
    ] {
        let (status, text) = world.read(path).await;
        assert!(
            status == 404 && text.contains("All contests") && !text.contains("GET /"),
            "{path}: {status} {text}"
        );
    }
    let world = World::with(tokens).await;
    for path in ["/standings", "/standings/bands", "/standings/bands/vote"] {
        let answer = world.open(path).await;
        let login = format!("/login?next={}", path.replace('/', "%2F"));
        assert_eq!(
            (answer.status().as_u16(), header(&answer, "location")),
            (303, login)
        );
    }
}
