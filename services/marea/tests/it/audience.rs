//! Phones that vote through `marea up --share`.

mod jury;

use std::{process::Command, time::Duration};

use reqwest::{Method, Response};
use serde_json::json;
use testkit::{Folder, free_port, http, in_own_network, until};

use crate::{
    deadlines::send_in_time,
    program::{Up, ok},
};

/// Longest wait. Standings become final up to 15 s after the close.
const TIMEOUT: Duration = Duration::from_secs(90);

/// `marea up` without tokens, and the address that it shares.
struct Hall {
    up: Up,
    shared: String,
}

/// A browser that keeps one cookie.
#[derive(Default)]
struct Phone {
    cookie: String,
}

impl Hall {
    fn start(folder: &Folder) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        Self {
            up: Up::start(&folder.path().join("data"), &["--share", &address]),
            shared: format!("http://{address}"),
        }
    }

    async fn create(&self, voters: &str, standings: &str) {
        let choices = ["Luna", "Sol", "Mar"];
        let answers = json!({"template": "one-choice", "title": "Best?", "choices": choices, "voters": voters, "standings": standings, "reveal": false});
        let put = http()
            .put(format!("{}/contests/songs", self.up.server))
            .json(&answers);
        assert_eq!(put.send().await.expect("a response").status(), 200);
    }

    async fn read(&self, path: &str) -> String {
        http()
            .get(format!("{}{path}", self.shared))
            .send()
            .await
            .expect("a response")
            .text()
            .await
            .expect("a page")
    }

    async fn await_text(&self, path: &str, text: &str) -> String {
        let probe = async || {
            Some(self.read(path).await)
                .filter(|page| page.contains(text))
                .ok_or("not yet")
        };
        until(text, TIMEOUT, probe).await.expect("in time")
    }

    /// Returns the heading of the receipt that a response leads to.
    async fn await_verdict(&self, response: Response) -> String {
        let (status, page) = (response.status(), response.text().await.expect("a page"));
        assert!(status == 202 && page.contains("<h1>Received"), "{page}");
        let path = find_between(&page, "data-next=\"", "\"");
        let probe = async || {
            Some(self.read(path).await)
                .filter(|page| !page.contains("data-next"))
                .ok_or("not yet")
        };
        find_between(
            &until("a verdict", TIMEOUT, probe).await.expect("in time"),
            "<h1>",
            "<",
        )
        .to_owned()
    }
}

fn find_between<'t>(text: &'t str, before: &str, after: &str) -> &'t str {
    text.split_once(before)
        .and_then(|(_, rest)| rest.split(after).next())
        .unwrap_or_else(|| panic!("no {before}: {text}"))
}

impl Phone {
    /// Opens the form, and returns its answers without the choice.
    async fn open(&mut self, hall: &Hall, query: &str) -> String {
        let get = http()
            .get(format!("{}/vote/songs{query}", hall.shared))
            .header("cookie", &self.cookie);
        let response = get.send().await.expect("a response");
        if let Some(cookie) = response.headers().get("set-cookie") {
            cookie
                .to_str()
                .expect("ASCII")
                .split(';')
                .next()
                .expect("a value")
                .clone_into(&mut self.cookie);
        }
        let page = response.text().await.expect("a page");
        assert!(page.len() < 20_000 && !page.contains("<script"), "{page}");
        let code = if query.is_empty() {
            ""
        } else {
            find_between(&page, "name=\"voter\" value=\"", "\"")
        };
        format!(
            "_n={}&voter={code}",
            find_between(&page, "name=\"_n\" value=\"", "\"")
        )
    }

    async fn send(&self, hall: &Hall, form: &str, choice: &str) -> Response {
        let post = http()
            .post(format!("{}/vote/songs", hall.shared))
            .header("cookie", &self.cookie);
        send_in_time(post.body(format!("{form}&choice={choice}"))).await
    }

    async fn vote(&mut self, hall: &Hall, query: &str, choice: &str) -> String {
        let form = self.open(hall, query).await;
        hall.await_verdict(self.send(hall, &form, choice).await)
            .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_phone_votes_once_and_the_winner_appears_only_at_the_close() {
    let (folder, mut phone) = (Folder::new("hall"), Phone::default());
    let hall = Hall::start(&folder);
    hall.create("device", "after_close").await;
    let empty = hall.read("/screen/songs/live").await;
    let form = phone.open(&hall, "").await;
    assert_eq!(
        Phone::default().send(&hall, &form, "Mar").await.status(),
        403,
        "a browser without cookies"
    );
    for _reload in 0..2 {
        assert_eq!(
            hall.await_verdict(phone.send(&hall, &form, "Mar").await)
                .await,
            "Counted"
        );
    }
    assert_eq!(
        hall.await_verdict(phone.send(&hall, &form, "Sol").await)
            .await,
        "Already voted"
    );
    assert_eq!(
        hall.await_text("/screen/songs/live", ">1</b>")
            .await
            .replace(">1</b>", ">0</b>"),
        empty
    );

    assert_eq!(hall.up.interrupt(), 0);
    let hall = Hall::start(&folder);
    let output = hall.up.read_output();
    assert!(
        output.contains(&format!("{}/vote/songs", hall.shared)) && output.contains('▀'),
        "{output}"
    );
    assert_eq!(phone.vote(&hall, "", "Sol").await, "Already voted");
    ok(hall.up.run(&["contest", "close", "songs"]));
    let screen = hall.await_text("/screen/songs", "<small>Winner").await;
    assert!(
        screen.contains("<bdi>Mar</bdi></h2>")
            && screen.contains(&format!("{}/vote/songs", hall.shared)),
        "{screen}"
    );
    assert_eq!(phone.send(&hall, &form, "Luna").await.status(), 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_ballot_that_counts_spends_a_code() {
    let (folder, mut phone) = (Folder::new("hall"), Phone::default());
    let hall = Hall::start(&folder);
    hall.create("code", "never").await;
    let listed = http()
        .get(format!("{}/contests/songs/codes?count=2", hall.up.server))
        .send()
        .await
        .unwrap();
    let codes: Vec<String> =
        serde_json::from_value(listed.json::<serde_json::Value>().await.unwrap()["codes"].take())
            .unwrap();
    let [first, second] = [0, 1].map(|number| format!("?code={}", codes[number]));
    let form = phone.open(&hall, &first).await;
    assert_eq!(phone.send(&hall, &form, "Nobody").await.status(), 422);
    assert!(
        hall.read("/vote/songs?code=0000-0000-0000-0000")
            .await
            .contains("This code is not valid")
    );
    assert_eq!(phone.vote(&hall, &first, "Sol").await, "Counted");
    assert!(
        hall.read(&format!("/vote/songs{}", first.to_lowercase()))
            .await
            .contains("<h1>Already voted")
    );
    assert_eq!(
        hall.await_verdict(phone.send(&hall, &form, "Mar").await)
            .await,
        "Already voted"
    );
    assert_eq!(phone.vote(&hall, &second, "Sol").await, "Counted");

    let log = format!("{}/contests/songs/ballots", hall.up.server);
    assert!(
        !http()
            .get(&log)
            .send()
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
            .contains("voter")
    );
    assert_eq!(
        http()
            .get(format!("{log}?voter={}", codes[0]))
            .send()
            .await
            .unwrap()
            .status(),
        400
    );
    ok(hall.up.run(&["contest", "close", "songs"]));
    let screen = hall
        .await_text("/screen/songs/live", "Voting is closed")
        .await;
    assert!(
        screen.find("Luna") < screen.find("Sol")
            && !screen.contains("first")
            && screen.contains("not public"),
        "{screen}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_port_has_only_public_pages_whatever_the_headers_say() {
    let folder = Folder::new("hall");
    let hall = Hall::start(&folder);
    hall.create("anyone", "live").await;
    let paths = "/contests /contests/songs /contests/songs/standings /contests/songs/ballots /contests/songs/gate /votes/songs \
                 /standings/songs /organize /status /yaml /tokens /metrics /readyz /openapi.json /screen/bands /vote/bands \
                 /marea.ingest.v1.Ingest/Cast";
    for path in paths.split(' ') {
        for (method, media) in [
            (Method::GET, "text/plain"),
            (Method::POST, "application/json"),
            (Method::POST, "application/grpc"),
        ] {
            let request = http()
                .request(method, format!("{}{path}", hall.shared))
                .header("content-type", media);
            let status = request
                .header("host", "localhost:8080")
                .body(r#"{"choice": "Sol"}"#)
                .send()
                .await
                .unwrap()
                .status();
            assert!(status == 404 || status == 405, "{path}: {status}");
        }
    }
    let spanish = http()
        .get(&hall.shared)
        .header("accept-language", "es-GT,es;q=0.9")
        .send()
        .await
        .unwrap();
    assert!(
        spanish.url().path() == "/vote/songs" && spanish.text().await.unwrap().contains(">Votar<")
    );
    ok(hall.up.run(&["contest", "standings", "songs"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_shows_all_problems_of_a_file_in_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    let text =
        "name: bad\ntitle: T\nkind: vote\nfields: {a: {type: strng}}\naudience: {voters: codes}\n";
    let up = Up::start(
        &folder.path().join("data"),
        &["--contests", folder.path().to_str().unwrap()],
    );
    std::fs::write(folder.path().join("bad.yaml"), text).unwrap();
    let probe = async || {
        let page = http()
            .get(format!("{}/standings", up.server))
            .send()
            .await
            .unwrap()
            .text()
            .await
            .unwrap();
        if page.contains("line 3") {
            Ok(page)
        } else {
            Err(page)
        }
    };
    let page = until("the page shows the file", TIMEOUT, probe)
        .await
        .unwrap();
    for part in [
        "bad.yaml",
        "line 3: kind",
        "line 4: fields.a.type",
        "line 5: audience.voters",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_choice_wins_within_seconds() {
    let folder = Folder::new("hall");
    let hall = Hall::start(&folder);
    hall.create("device", "live").await;
    assert_eq!(Phone::default().vote(&hall, "", "Sol").await, "Counted");
    ok(hall.up.run(&["contest", "rename", "songs", "Sol", "Sun"]));
    ok(hall.up.run(&["contest", "close", "songs"]));
    hall.await_text("/screen/songs", "Winner</small> <bdi>Sun")
        .await;
}

#[test]
#[ignore = "servers"]
fn the_address_for_phones_follows_the_laptop_into_another_network() {
    in_own_network(async || {
        let ip = |arguments: &str| {
            assert!(
                Command::new("ip")
                    .args(arguments.split(' '))
                    .status()
                    .unwrap()
                    .success()
            )
        };
        let move_to = |network: u8| {
            ip(&format!("address add 10.9.{network}.2/24 dev wifi"));
            ip(&format!(
                "route replace default via 10.9.{network}.1 dev wifi onlink"
            ));
        };
        ip("link add wifi type bridge");
        ip("link set wifi up");
        move_to(1);
        let folder = Folder::new("hall");
        let start = || Hall {
            up: Up::start(&folder.path().join("data"), &["--share"]),
            shared: "http://127.0.0.1:8081".into(),
        };
        let read_page = async |hall: &Hall, path: &str| {
            let url = format!("{}/organize/contests/songs{path}", hall.up.server);
            http().get(url).send().await.unwrap().text().await.unwrap()
        };
        let hall = start();
        hall.create("code", "live").await;
        assert!(
            hall.read("/screen/songs").await.contains(">10.9.1.2:8081<"),
            "the address to type has no path"
        );
        let sheet = read_page(&hall, "/codes?from=1&count=1").await;
        assert!(
            sheet.contains("stop working in another") && sheet.contains(">10.9.1.2:8081<"),
            "{sheet}"
        );
        assert!(!read_page(&hall, "").await.contains("has changed"));

        move_to(2);
        hall.await_text("/screen/songs/live", "data-frame=\"http://10.9.2.2:8081 ")
            .await;
        assert!(
            hall.read("/screen/songs")
                .await
                .contains("http://10.9.2.2:8081/vote/songs")
        );
        let page = read_page(&hall, "").await;
        assert!(
            page.contains("from http://10.9.1.2:8081 to http://10.9.2.2:8081")
                && page.contains("vote again"),
            "{page}"
        );
        assert!(
            ok(hall.up.run(&["contest", "codes", "songs", "-n", "1"]))
                .contains(",http://10.9.2.2:8081/vote/")
        );

        assert_eq!(hall.up.interrupt(), 0);
        move_to(3);
        assert!(
            read_page(&start(), "")
                .await
                .contains("from http://10.9.2.2:8081 to http://10.9.3.2:8081")
        );
        Some(())
    });
}
