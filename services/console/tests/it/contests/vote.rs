use std::time::{Duration, Instant};

use reqwest::Response;
use serde_json::json;
use testkit::{assert_in_time, await_within};

use super::world::{LONG, MAX_ANSWER_DELAY, World};

/// Returns the ballot id in a form.
fn id(form: &str) -> &str {
    let rest = form.split("name=\"id\" value=\"").nth(1).expect("an id");
    rest.split('"').next().expect("its end")
}

const GOOD: [(&str, &str); 4] = [
    ("name", "Alux Nahual"),
    ("album", "Leyenda"),
    ("year", "1989"),
    ("rank", " 5 "),
];

/// The part of a browser that the voting page needs: keeps the page's cookie and follows redirects.
struct Voter<'a> {
    world: &'a World,
    cookie: Option<String>,
    slowest_form: Duration,
}

impl<'a> Voter<'a> {
    fn new(world: &'a World) -> Self {
        Self {
            world,
            cookie: None,
            slowest_form: Duration::ZERO,
        }
    }

    fn keep(&mut self, answer: &Response) {
        let set = answer
            .headers()
            .get("set-cookie")
            .map(|value| value.to_str().expect("ascii").to_owned());
        self.cookie = set
            .and_then(|set| set.split(';').next().map(str::to_owned))
            .or(self.cookie.take());
    }

    async fn get(&mut self, path: &str) -> Response {
        let get = self.world.http.get(format!("{}{path}", self.world.page));
        let get = self
            .cookie
            .iter()
            .fold(get, |get, cookie| get.header("cookie", cookie));
        let answer = get.send().await.expect("answered");
        self.keep(&answer);
        answer
    }

    async fn read(&mut self, path: &str) -> String {
        self.get(path).await.text().await.expect("text")
    }

    /// Sends a form and returns the page that its redirect leads to.
    async fn send(&mut self, path: &str, fields: &[(&str, &str)]) -> String {
        let began = Instant::now();
        let answer = self.world.post(path, fields, self.cookie.as_deref()).await;
        assert_eq!(answer.status(), 303);
        self.slowest_form = self.slowest_form.max(began.elapsed());
        self.keep(&answer);
        let next = answer.headers()["location"]
            .to_str()
            .expect("ascii")
            .to_owned();
        self.read(&next).await
    }

    /// Checks that the page had no reason to send a ballot again, which would add a duplicate.
    fn assert_sent_in_time(&self) {
        assert_in_time("sending a form", self.slowest_form, MAX_ANSWER_DELAY);
    }

    /// Reloads the page until it contains the text.
    async fn await_page(&mut self, path: &str, wanted: &str) -> String {
        let began = Instant::now();
        loop {
            let page = self.read(path).await;
            if page.contains(wanted) {
                testkit::assert_in_time(wanted, began.elapsed(), LONG);
                return page;
            }
            assert!(
                began.elapsed() < 2 * LONG && page.contains("not counted yet"),
                "{wanted}: {page}"
            );
        }
    }
}

const BANDS: &str = "/standings/bands/vote";

#[tokio::test(flavor = "multi_thread")]
async fn the_page_reports_that_a_ballot_counts_and_reloading_sends_nothing() {
    let world = World::new().await;
    let mut voter = Voter::new(&world);
    let form = voter.read(BANDS).await;
    let page = voter
        .send(BANDS, &[&[("id", id(&form))][..], &GOOD].concat())
        .await;
    assert!(
        page.contains("Accepted, not counted yet.") || page.contains("Counted."),
        "{page}"
    );
    let page = voter
        .await_page(BANDS, "<strong class=\"good\">Counted.")
        .await;
    assert!(
        page.contains(&format!("<code>{}</code>", id(&form))) && !page.contains("http-equiv"),
        "{page}"
    );
    for secret in ["Alux Nahual", "Leyenda"] {
        assert!(
            !page.contains(secret),
            "what was voted is not on the page: {page}"
        );
    }
    let changes = voter.get(&format!("{BANDS}?changes=")).await;
    assert_eq!(
        changes.headers()["x-marea-last"],
        "true",
        "the script need not ask again"
    );
    assert!(!changes.text().await.expect("text").contains("<html"));
    world.totals("bands", &[("counted", 1)]).await;
    voter.assert_sent_in_time();
    world
        .totals("bands", &[("counted", 1), ("duplicate", 0)])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_vote_after_going_back_does_not_count_and_the_page_reports_it() {
    let world = World::new().await;
    let mut voter = Voter::new(&world);
    let form = voter.read(BANDS).await;
    let first = [&[("id", id(&form))][..], &GOOD].concat();
    voter.send(BANDS, &first).await;
    voter.await_page(BANDS, "Counted.").await;
    // A browser that kept the page still shows the old form. After a reload the page says that the browser has voted.
    assert!(!voter.read(BANDS).await.contains("name=\"id\""));
    let changed = [&[("id", id(&form)), ("name", "Malacates")][..], &GOOD[1..]].concat();
    let page = voter.send(BANDS, &changed).await;
    assert!(
        page.contains("Repeat, not counted.") && page.contains("The first one counts"),
        "{page}"
    );
    world.totals("bands", &[("counted", 1)]).await;
    voter.assert_sent_in_time();
    world
        .totals(
            "bands",
            &[("counted", 1), ("duplicate", 1), ("conflicting", 1)],
        )
        .await;
    // A button starts another ballot.
    let form = voter.send(BANDS, &[("new-ballot", "1")]).await;
    let page = voter
        .send(BANDS, &[&[("id", id(&form))][..], &GOOD].concat())
        .await;
    assert!(!page.contains("Repeat"), "{page}");
    world.totals("bands", &[("counted", 2)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_whose_response_was_lost_casts_the_same_ballot_again() {
    let world = World::new().await;
    let mut voter = Voter::new(&world);
    let form = voter.read(BANDS).await;
    let fields = [&[("id", id(&form))][..], &GOOD].concat();
    await_within(
        "sending a form",
        MAX_ANSWER_DELAY,
        world.post(BANDS, &fields, voter.cookie.as_deref()),
    )
    .await;
    assert_eq!(id(&voter.read(BANDS).await), id(&form));
    voter.send(BANDS, &fields).await;
    world.totals("bands", &[("counted", 1)]).await;
    voter.assert_sent_in_time();
    world
        .totals("bands", &[("counted", 1), ("duplicate", 1)])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_without_ballots_left_is_informed() {
    let world = World::new().await;
    let mut voter = Voter::new(&world);
    let path = "/standings/clubs/vote";
    let vote = |id: &str| json!({ "id": id, "club": "x", "day": "friday", "voter": "rosa" });
    world.cast("clubs", &json!([vote("a"), vote("b")])).await;
    world.totals("clubs", &[("counted", 2)]).await;
    let form = voter.read(path).await;
    voter
        .send(
            path,
            &[
                ("id", id(&form)),
                ("club", "chess"),
                ("day", "monday"),
                ("voter", "rosa"),
            ],
        )
        .await;
    let page = voter.await_page(path, "Not counted.").await;
    assert!(page.contains("Only 2 ballots per voter count"), "{page}");
    assert!(!page.contains("rosa") && !page.contains("chess"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_never_reveals_the_ballot_of_another_browser() {
    let world = World::new().await;
    let (mut voter, mut stranger) = (Voter::new(&world), Voter::new(&world));
    let form = voter.read(BANDS).await;
    voter
        .send(BANDS, &[&[("id", id(&form))][..], &GOOD].concat())
        .await;
    voter.await_page(BANDS, "Counted.").await;
    for query in [
        format!("?cast={}", id(&form)),
        "?sent=1".to_owned(),
        format!("?id={}", id(&form)),
    ] {
        let page = stranger.read(&format!("{BANDS}{query}")).await;
        assert!(
            !page.contains("ounted") && !page.contains(id(&form)),
            "{query}: {page}"
        );
    }
    // Without cookies each form is a new ballot.
    let (_, one) = world.read(BANDS).await;
    let (_, other) = world.read(BANDS).await;
    assert_ne!(id(&one), id(&other));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_form_has_an_input_for_each_field_of_the_contest() {
    let world = World::new().await;
    let (_, form) = world.read("/standings/olympics/vote").await;
    for part in [
        "<input id=\"f-student\" type=\"text\" name=\"student\" value=\"\" maxlength=\"80\"",
        "type=\"text\" inputmode=\"numeric\" name=\"age\" value=\"\" autocomplete=\"off\" required",
        "<input id=\"f-faculty\" type=\"radio\" name=\"faculty\" value=\"engineering\" required>",
        "<span>agronomy</span>",
        "value=\"\" required><span>by lot</span>",
        "The public log does not show it.",
    ] {
        assert!(form.contains(part), "{part}: {form}");
    }
    let places = [
        "f-student",
        "f-age",
        "f-faculty",
        "f-discipline",
        "f-outcome",
    ]
    .map(|part| form.find(part).expect(part));
    assert!(places.is_sorted(), "in the file's order");
    let (_, clubs) = world.read("/standings/clubs/vote").await;
    assert!(
        clubs.contains("name=\"voter\"") && clubs.contains("At most 2 ballots per voter."),
        "{clubs}"
    );
    assert!(clubs.contains("Best &lt;club&gt;"), "{clubs}");
}

#[tokio::test(flavor = "multi_thread")]
async fn voters_pick_a_band_of_the_standings_or_name_another_one() {
    let world = World::new().await;
    world.bands("Alux Nahual", 2).await;
    world.bands("Malacates", 1).await;
    world.totals("bands", &[("counted", 3)]).await;
    let mut voter = Voter::new(&world);
    let form = voter.read(BANDS).await;
    assert!(
        form.contains("type=\"radio\" name=\"name\" value=\"Malacates\""),
        "{form}"
    );
    let fields = [
        &[("id", id(&form)), ("name", ""), ("name.other", "La Tona")][..],
        &GOOD[1..],
    ]
    .concat();
    voter.send(BANDS, &fields).await;
    world.totals("bands", &[("counted", 4)]).await;
    let (_, standings) = world.read("/standings/bands").await;
    assert!(standings.contains("La Tona"), "{standings}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_score_without_outcome_is_drawn_by_lot() {
    let world = World::new().await;
    let (_, form) = world.read("/standings/olympics/vote").await;
    let fields = [
        ("id", id(&form)),
        ("student", "Ana"),
        ("age", "20"),
        ("faculty", "agronomy"),
        ("discipline", "boxing"),
        ("outcome", ""),
    ];
    assert_eq!(
        world
            .send("/standings/olympics/vote", &fields)
            .await
            .status(),
        303
    );
    world.totals("olympics", &[("counted", 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn problems_are_shown_next_to_their_fields_and_the_input_is_kept() {
    let world = World::new().await;
    let (_, form) = world.read("/standings/bands/vote").await;
    let fields = [
        ("id", id(&form)),
        ("name", "\"><script>x</script>"),
        ("album", ""),
        ("year", "soon"),
        ("rank", "9"),
    ];
    let answer = world.send("/standings/bands/vote", &fields).await;
    assert_eq!(answer.status(), 422);
    let text = answer.text().await.expect("text");
    assert_eq!(
        id(&text),
        id(&form),
        "the form still has the same ballot id"
    );
    assert!(
        text.contains("Not sent: 3 problems") && !text.contains("<script>x"),
        "{text}"
    );
    for name in ["album", "year", "rank"] {
        assert!(
            text.contains(&format!("href=\"#f-{name}\""))
                && text.contains(&format!("id=\"e-{name}\"")),
            "{name}: {text}"
        );
    }
    assert_eq!(text.matches("aria-invalid=\"true\"").count(), 3);
    assert!(
        text.contains("value=\"&quot;&gt;&lt;script&gt;") && text.contains("value=\"9\""),
        "{text}"
    );
    assert!(
        text.contains("aria-describedby=\"h-rank e-rank\""),
        "{text}"
    );
    world.bands("x", 1).await;
    world.totals("bands", &[("counted", 1)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_of_another_site_or_without_id_casts_nothing() {
    let world = World::new().await;
    let fields = [&[("id", "abc")][..], &GOOD].concat();
    let body = fields
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&");
    let post = world
        .http
        .post(format!("{}/standings/bands/vote", world.page))
        .header("origin", "http://evil.example");
    let foreign = post
        .header("content-type", "application/x-www-form-urlencoded")
        .body(body)
        .send()
        .await
        .expect("answered");
    assert_eq!(foreign.status(), 403);
    for bad in [vec![], vec![("id", "")], vec![("id", "a b")]] {
        let answer = world
            .send("/standings/bands/vote", &[&bad[..], &GOOD].concat())
            .await;
        assert_eq!(answer.status(), 422);
        let text = answer.text().await.expect("text");
        assert!(
            text.contains("send it again") && text.contains("Alux Nahual") && id(&text).len() == 36,
            "{text}"
        );
    }
    world.bands("x", 1).await;
    world
        .totals("bands", &[("counted", 1), ("duplicate", 0)])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_contest_shows_no_form_and_refuses_late_ones() {
    let world = World::new().await;
    let (_, form) = world.read("/standings/bands/vote").await;
    let put = world
        .http
        .put(format!("{}/contests/bands/gate", world.api))
        .json(&json!({ "open": false }));
    assert!(put.send().await.expect("answered").status().is_success());
    // Tally learns of the change within seconds.
    let closed = testkit::until("closed", LONG, || async {
        let (_, page) = world.read("/standings/bands/vote").await;
        if page.contains("This contest is closed.") {
            Ok(page)
        } else {
            Err(page)
        }
    });
    let page = closed.await.expect("closed");
    assert!(!page.contains("<form class=\"stack\""), "{page}");
    let answer = world
        .send(
            "/standings/bands/vote",
            &[&[("id", id(&form))][..], &GOOD].concat(),
        )
        .await;
    assert_eq!(answer.status(), 409);
    assert!(
        answer
            .text()
            .await
            .expect("text")
            .contains("the contest <code>bands</code> is closed")
    );
}
