//! What other tenants learn about a contest, through every route, stream and page of `marea up`.

use std::time::Duration;

use reqwest::{Method, RequestBuilder, Response};
use serde_json::{Value, json};

use super::live::Live;
use crate::program::{ADMIN, ok};

const TIMEOUT: Duration = Duration::from_secs(30);
const TITLE: &str = "Staff award";
/// Texts of the only ballot: a typed answer, a voter and a hidden field.
const BALLOT_TEXTS: [&str; 3] = ["Zenobia", "wilhelmina", "w@example.org"];
/// Pages of the console about one contest.
const PAGES: &str = "/ /standings /changes/standings /standings/award /standings/award?view=private \
    /standings/award?view=embed /standings/award/changes /standings/award/changes?view=private /standings/award/events \
    /standings/award/events?view=embed /standings/award/tallies/names?view=private /standings/award/ballots \
    /standings/award/audit /standings/award/audit/changes /standings/award/vote /organize/contests/award \
    /organize/contests/award/changes /organize/contests/award/clear /organize/contests/award/strike \
    /organize/contests/award/texts /organize/contests/award/copy /organize/contests/award/edit \
    /organize/contests/award/codes /organize/contests/award/codes.csv /organize/contests/award/ranking.csv \
    /organize/contests/award/ballots.csv /system /metrics";

/// The contest `award` of the tenant `shop`, which `press` may read and `lab` may not.
struct Award {
    live: Live,
    owner: String,
    reader: String,
    stranger: String,
}

impl Award {
    async fn start(audience: &str) -> Self {
        let live = Live::start(&["--admin-token", ADMIN]);
        let [owner, reader, stranger] = ["shop", "press", "lab"].map(|tenant| {
            ok(live.run_as(ADMIN, &format!("tenant set {tenant} --namespace {tenant}")));
            let scopes = "--scope read --scope write --scope ballots --scope contests";
            let token = ok(live.run_as(
                ADMIN,
                &format!("token create --tenant {tenant} {scopes} -o name"),
            ));
            token.trim().to_owned()
        });
        let award = Self {
            live,
            owner,
            reader,
            stranger,
        };
        award.apply(audience, "press");

        let [name, voter, mail] = BALLOT_TEXTS;
        let ballot = json!({"id": "b-1", "name": name, "voter": voter, "mail": mail});
        let cast = award
            .request(Method::POST, "/votes/award", &award.owner)
            .json(&ballot);
        assert_eq!(cast.send().await.expect("answered").status(), 202);
        award
            .await_text("/contests/award/standings", &award.owner, name)
            .await;
        award
    }

    fn apply(&self, audience: &str, reader: &str) {
        let file = format!(
            "name: award\ntitle: {TITLE}\nkind: votes\nfields: {{name: {{type: string}}, mail: {{type: string}}}}\n\
             tallies: {{names: {{by: [name]}}}}\nhidden: [voter, mail]\naudience: {{{audience}}}\n\
             access: {{readers: [{reader}]}}\n"
        );
        self.live.write("award.yaml", file);
        ok(self.live.run_as(&self.owner, "contest apply award.yaml"));
    }

    /// Sends the token as a program does, and as a browser does.
    fn request(&self, method: Method, path: &str, token: &str) -> RequestBuilder {
        testkit::http()
            .request(method, format!("{}{path}", self.live.up.server))
            .bearer_auth(token)
            .header("cookie", format!("marea_token={token}"))
            .header("x-forwarded-for", "192.0.2.7")
    }

    async fn get(&self, path: &str, token: &str) -> (u16, String) {
        read_answer(self.request(Method::GET, path, token)).await
    }

    async fn await_text(&self, path: &str, token: &str, wanted: &str) -> String {
        let found = testkit::until(path, TIMEOUT, || async {
            let (_, text) = self.get(path, token).await;
            if text.contains(wanted) {
                Ok(text)
            } else {
                Err(text)
            }
        });
        found.await.expect("the text appears")
    }

    async fn follow_standings(&self, token: &str) -> Response {
        let request = self.request(Method::GET, "/contests/award/standings", token);
        request
            .header("accept", "text/event-stream")
            .send()
            .await
            .expect("answered")
    }

    /// Returns the answers to all routes of the API about contests, and to all pages.
    async fn read_everything(&self, token: &str) -> Vec<(String, u16, String)> {
        let (_, document) = self.get("/openapi.json", token).await;
        let document: Value = serde_json::from_str(&document).expect("JSON");
        let mut requests = Vec::new();
        for (path, operations) in document["paths"].as_object().expect("paths") {
            if path.starts_with("/contest") || path.starts_with("/system") {
                for method in operations.as_object().expect("operations").keys() {
                    requests.push((method.to_uppercase(), path.replace("{contest}", "award")));
                }
            }
        }
        assert!(requests.len() > 20, "{requests:?}");

        let variants = [
            "standings?history=true",
            "standings?round=1",
            "ballots?with.hidden=true",
            "ballots?id=b-1",
        ];
        let paths = variants
            .iter()
            .map(|rest| format!("/contests/award/{rest}"));
        for path in paths.chain(PAGES.split_whitespace().map(str::to_owned)) {
            requests.push(("GET".to_owned(), path));
        }

        let mut answers = Vec::new();
        for (method, path) in requests {
            let mut request = self.request(method.parse().expect("a method"), &path, token);
            if method != "GET" {
                request = request.json(&json!({}));
            }
            let (status, text) = read_answer(request).await;
            answers.push((format!("{method} {path}"), status, text));
        }
        answers
    }
}

/// Returns the status and the body; of a stream, the first event.
async fn read_answer(request: RequestBuilder) -> (u16, String) {
    let mut answer = request.send().await.expect("answered");
    let status = answer.status().as_u16();
    if answer
        .headers()
        .get("content-type")
        .is_some_and(|kind| kind == "text/event-stream")
    {
        return (
            status,
            read_until(&mut answer, "data:").await.expect("an event"),
        );
    }
    (status, answer.text().await.expect("text"))
}

/// Reads a stream up to the end of the event with a text. `None` if it ends before.
async fn read_until(stream: &mut Response, wanted: &str) -> Option<String> {
    let mut text = String::new();
    while !text
        .split_once(wanted)
        .is_some_and(|(_, rest)| rest.contains("\n\n"))
    {
        let chunk = testkit::await_within("the next event", TIMEOUT, stream.chunk()).await;
        text += &String::from_utf8_lossy(&chunk.expect("read")?);
    }
    Some(text)
}

#[tokio::test]
async fn another_tenant_reads_nothing_of_a_contest() {
    let award = Award::start("voters: anyone").await;
    for (request, status, text) in award.read_everything(&award.stranger).await {
        for secret in BALLOT_TEXTS.iter().chain([&TITLE]) {
            assert!(!text.contains(secret), "{request} shows {secret}: {text}");
        }
        assert!(
            status >= 400 || !request.contains("/award"),
            "{request}: {status}"
        );
    }

    assert_eq!(award.follow_standings(&award.stranger).await.status(), 404);
    award
        .await_text("/screen/award", &award.stranger, BALLOT_TEXTS[0])
        .await;
    for token in [ADMIN, &award.reader] {
        for path in [
            "/contests/award/standings",
            "/contests/award/ballots",
            "/standings/award",
        ] {
            award.await_text(path, token, BALLOT_TEXTS[0]).await;
        }
    }
}

#[tokio::test]
async fn a_reader_gets_no_ballot_while_the_standings_are_hidden_and_nothing_once_removed() {
    let audience = "voters: anyone, standings: after_close";
    let award = Award::start(audience).await;
    for (request, _, text) in award.read_everything(&award.reader).await {
        for secret in BALLOT_TEXTS {
            assert!(!text.contains(secret), "{request} shows {secret}: {text}");
        }
    }

    // The status must not say whether a row exists.
    let by_key = "/contests/award/standings?key=";
    assert_eq!(
        award
            .get(&format!("{by_key}Zenobia"), &award.reader)
            .await
            .0,
        award.get(&format!("{by_key}Nobody"), &award.reader).await.0
    );
    let printed = award.live.run_as(&award.reader, "contest standings award");
    assert!(
        printed.code == 1 && printed.err.contains("are hidden"),
        "{}",
        printed.err
    );

    let mut stream = award.follow_standings(&award.reader).await;
    let first = read_until(&mut stream, "data:").await.expect("an event");
    assert!(first.contains(r#""tallies":{}"#), "{first}");
    ok(award.live.run_as(&award.owner, "contest close award"));
    read_until(&mut stream, BALLOT_TEXTS[0])
        .await
        .expect("the result");

    award.apply(audience, "lab");
    assert_eq!(
        read_until(&mut stream, "no event has this text").await,
        None
    );
    assert_eq!(
        award
            .get("/contests/award/standings", &award.reader)
            .await
            .0,
        404
    );
}

#[tokio::test]
async fn a_round_that_was_cleared_without_a_close_stays_hidden() {
    let award = Award::start("voters: anyone, standings: after_close").await;
    ok(award.live.run_as(&award.owner, "contest clear award --yes"));

    let path = "/contests/award/standings?round=1";
    award
        .await_text("/contests/award", &award.reader, r#""round":2"#)
        .await;
    award.await_text(path, &award.owner, BALLOT_TEXTS[0]).await;
    award
        .await_text(path, &award.reader, r#""tallies":{}"#)
        .await;
    assert_eq!(
        award
            .get("/contests/award/ballots?round=1", &award.reader)
            .await
            .0,
        403
    );
}

#[tokio::test]
async fn only_the_owner_exports_hidden_fields_and_a_strike_reveals_no_ballot() {
    let award = Award::start("voters: anyone").await;
    let [name, voter, mail] = BALLOT_TEXTS;
    let run = |token: &str, line: &str| award.live.run_as(token, line);
    ok(run(&award.owner, &format!("contest strike award {voter}")));

    let log = award
        .await_text("/contests/award/ballots", &award.reader, "struck")
        .await;
    assert!(!log.contains(name) && !log.contains(voter), "{log}");
    let (_, found) = award
        .get(
            &format!("/contests/award/ballots?name={name}"),
            &award.reader,
        )
        .await;
    assert!(found.contains(r#""ballots":[]"#), "{found}");

    let export = "contest export award --format csv --with-hidden";
    assert_eq!(run(&award.reader, export).code, 1);
    assert!(!ok(run(ADMIN, "audit-log")).contains("contest.hidden_exported"));
    let table = ok(run(&award.owner, export));
    assert!(
        table.contains(&format!("{name},{mail},{voter},b-1,")),
        "{table}"
    );
    assert_eq!(
        ok(run(ADMIN, "audit-log"))
            .matches("contest.hidden_exported")
            .count(),
        1
    );
}

#[tokio::test]
async fn the_api_links_no_id_or_time_of_a_secret_vote_to_a_choice() {
    let award = Award::start("voters: device").await;
    // More than one page of the store.
    let ballots = (0..2_500)
        .map(|n| json!({"voter": n.to_string(), "name": (n % 7).to_string(), "mail": "-"}));
    let cast = award.request(Method::POST, "/votes/award", &award.owner);
    assert_eq!(
        read_answer(cast.json(&Vec::from_iter(ballots))).await.0,
        202
    );
    award
        .await_text(
            "/contests/award/standings",
            &award.owner,
            r#""counted":2501"#,
        )
        .await;

    let (_, text) = award.get("/contests/award/ballots", &award.owner).await;
    let page: Value = serde_json::from_str(&text).expect("JSON");
    let ballots = page["ballots"].as_array().expect("a list");
    assert_eq!((ballots.len(), &page["next"]), (2_501, &Value::Null));
    assert!(ballots.is_sorted_by_key(|ballot| ballot["fields"]["name"].as_str()));
    assert_eq!(
        ballots[2_500],
        json!({"verdict": "counted", "fields": {"name": BALLOT_TEXTS[0]}})
    );

    let exported = ok(award.live.run_as(&award.owner, "contest export award"));
    assert_eq!(exported.lines().count(), 2_501);
    let (_, table) = award
        .get("/organize/contests/award/ballots.csv", &award.owner)
        .await;
    assert_eq!(table.lines().count(), 2_502);

    let (_, by_id) = award
        .get("/contests/award/ballots?id=b-1", &award.owner)
        .await;
    assert_eq!(
        by_id,
        r#"{"ballots":[{"verdict":"counted","fields":{}}],"next":null}"#
    );
    for query in [
        "since=2020-01-01T00:00:00Z",
        "limit=1000",
        "id=b-1&name=Zenobia",
        "with.hidden=true",
    ] {
        let (status, text) = award
            .get(&format!("/contests/award/ballots?{query}"), ADMIN)
            .await;
        assert!(status == 400 && text.contains("secret"), "{query}: {text}");
    }
}
