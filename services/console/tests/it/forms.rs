//! Forms in front of the real API: a second click, a stale version, a token that only reads, and what their errors say.

mod open_pages;

use std::collections::BTreeMap;

use reqwest::{Response, multipart};
use serde_json::json;

use crate::{
    installation::{Installation, SHOP, crashing_shop, shop_with_canary},
    pages::{browserless, expect_accepted, get_once, header},
};

/// What a browser sends in the header `Accept` when it opens a page.
const PAGE_TYPES: &str = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";

/// A form as a browser would send it, with the values that its page has filled in.
#[derive(Debug, Clone)]
struct FilledForm {
    address: String,
    is_multipart: bool,
    fields: Vec<(String, String)>,
}

fn unescape(text: &str) -> String {
    text.replace("&quot;", "\"")
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&amp;", "&")
}

fn read_attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split('>').next()?.split_once(&format!(" {name}=\""))?;
    Some(unescape(rest.split('"').next()?))
}

impl FilledForm {
    /// Opens a page, and reads its first form whose address contains `action`.
    async fn open(marea: &Installation, path: &str, action: &str) -> Self {
        let (status, page) = get_once(&marea.url, path).await;
        assert_eq!(status, 200, "{path}: {page}");
        Self::read(marea, &page, action)
    }

    fn read(marea: &Installation, page: &str, action: &str) -> Self {
        let mut forms = page
            .split("<form")
            .skip(1)
            .filter_map(|rest| rest.split("</form>").next());
        let form = forms
            .find(|form| read_attribute(form, "action").is_some_and(|own| own.contains(action)))
            .unwrap_or_else(|| panic!("no form for {action}: {page}"));

        let mut fields = vec![];
        for tag in form.split('<') {
            let Some(name) = read_attribute(tag, "name") else {
                continue;
            };
            let is_unticked = ["checkbox", "radio", "file"]
                .contains(&read_attribute(tag, "type").unwrap_or_default().as_str())
                && !tag.contains(" checked");
            if tag.starts_with("input") && !is_unticked {
                fields.push((name, read_attribute(tag, "value").unwrap_or_default()));
            } else if tag.starts_with("textarea") {
                fields.push((name, unescape(tag.split_once('>').expect("a tag").1)));
            }
        }

        Self {
            address: format!(
                "{}{}",
                marea.url,
                read_attribute(form, "action").expect("found by it")
            ),
            is_multipart: read_attribute(form, "enctype").is_some(),
            fields,
        }
    }

    fn with(mut self, name: &str, value: &str) -> Self {
        self.fields.retain(|(known, _)| known != name);
        self.fields.push((name.to_owned(), value.to_owned()));
        self
    }

    async fn send(&self) -> Response {
        let request = browserless().post(&self.address);
        let request = if self.is_multipart {
            let fields = self.fields.iter().cloned();
            request.multipart(fields.fold(multipart::Form::new(), |form, (name, value)| {
                form.text(name, value)
            }))
        } else {
            let mut encoded = reqwest::Url::parse("http://form").expect("an address");
            encoded.query_pairs_mut().extend_pairs(&self.fields);
            request
                .header("content-type", "application/x-www-form-urlencoded")
                .body(encoded.query().unwrap_or_default().to_owned())
        };
        request.send().await.expect("answered")
    }

    /// Sends the form, and returns the page to which it leads.
    async fn follow(&self) -> String {
        let response = self.send().await;
        let (status, location) = (response.status(), header(&response, "location"));
        assert_eq!(
            status,
            303,
            "{}: {}",
            self.address,
            response.text().await.expect("text")
        );
        location
    }

    /// Sends the form twice at once, and once more afterwards. All three must lead to the same page.
    async fn click_repeatedly(&self) -> String {
        let (first, second) = tokio::join!(self.follow(), self.follow());
        assert_eq!(
            [&second, &self.follow().await],
            [&first; 2],
            "{}",
            self.address
        );
        first
    }

    /// Sends the form, and returns the page with which it is refused.
    async fn expect_refusal(&self, status: u16) -> String {
        let response = self.send().await;
        let found = response.status();
        let page = response.text().await.expect("text");
        assert_eq!(found, status, "{}: {page}", self.address);
        page
    }
}

/// Returns manifests of ConfigMaps with these names.
fn config_maps(names: &[&str]) -> String {
    let documents = names
        .iter()
        .map(|name| format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n"));
    documents.collect::<Vec<_>>().join("---\n")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn each_form_of_a_task_takes_effect_once_however_often_it_is_clicked() {
    let marea = Installation::start(&[]).await;

    for (name, object) in [("", "unnamed"), ("shop", "named")] {
        let form = FilledForm::open(&marea, "/upload", "/upload").await;
        let form = form
            .with("name", name)
            .with("text", &config_maps(&[object]));
        let task = form.click_repeatedly().await;

        // By now, its objects are in the way of any other task.
        marea.await_done(&task["/tasks/".len()..], 1).await;
        assert_eq!(form.follow().await, task);
    }
    assert_eq!(
        marea.read("/status").await["tasks"]
            .as_array()
            .map(Vec::len),
        Some(2)
    );

    let form = FilledForm::open(&marea, "/tasks/shop/replace", "/replace").await;
    form.with("text", &config_maps(&["named", "more"]))
        .click_repeatedly()
        .await;
    marea.await_done("shop", 2).await;

    let form = FilledForm::open(&marea, "/tasks/shop/revert?to=1", "/revert").await;
    form.click_repeatedly().await;
    marea.await_done("shop", 3).await;

    let form = FilledForm::open(&marea, "/tasks/shop/delete", "/delete").await;
    let task = form.click_repeatedly().await;
    let history = marea
        .read(&format!("/yaml/{}/history", &task["/tasks/".len()..]))
        .await;
    assert_eq!(history["revisions"][0]["revision"], 4, "{history}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_stale_form_does_not_undo_the_release_of_a_colleague() {
    let marea = Installation::start(&[]).await;
    marea.apply("shop", &config_maps(&["a"]), &["--wait"]).await;
    marea
        .apply("shop", &config_maps(&["a", "b"]), &["--wait"])
        .await;
    let replace = FilledForm::open(&marea, "/tasks/shop/replace", "/replace").await;
    let revert = FilledForm::open(&marea, "/tasks/shop/revert?to=1", "/revert").await;
    let delete = FilledForm::open(&marea, "/tasks/shop/delete", "/delete").await;

    marea
        .apply("shop", &config_maps(&["a", "b", "c"]), &["--wait"])
        .await;

    let notice = "somebody has sent revision 3 meanwhile";
    assert!(
        revert
            .with("confirm_prune", "true")
            .expect_refusal(409)
            .await
            .contains(notice)
    );
    assert!(
        delete
            .expect_refusal(412)
            .await
            .contains("latest revision is 3")
    );
    let page = replace
        .with("text", &config_maps(&["a", "b", "mine"]))
        .expect_refusal(409)
        .await;
    assert!(
        page.contains(notice) && page.contains("diff?from=2&amp;to=3"),
        "{page}"
    );
    assert_eq!(marea.read("/yaml/shop").await["revision"], 3);

    // The reader has seen the notice, and the form has kept their text.
    FilledForm::read(&marea, &page, "/replace").follow().await;
    marea.await_done("shop", 4).await;
    assert!(marea.read("/yaml/shop").await.to_string().contains("mine"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_new_revision_keeps_the_namespace_the_lifetime_and_the_deadline() {
    let marea = Installation::start(&[]).await;
    let options = [
        "--wait",
        "--namespace",
        "preview",
        "--delete-after",
        "48h",
        "--ready-deadline",
        "3m",
    ];
    marea.apply("shop", &config_maps(&["a"]), &options).await;

    FilledForm::open(&marea, "/tasks/shop/replace", "/replace")
        .await
        .follow()
        .await;
    marea.await_done("shop", 2).await;

    let status = marea.read("/status/shop").await;
    assert!(
        status["delete_at"].is_string() && status["objects"][0]["namespace"] == "preview",
        "{status}"
    );
    let options = &marea.read("/yaml/shop?form=source").await["options"];
    assert_eq!(
        [
            &options["delete_after_seconds"],
            &options["ready_deadline_seconds"]
        ],
        [172_800, 180]
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_computation_runs_again_once_keeps_its_lifetime_and_replaces_no_newer_run() {
    let marea = Installation::start(&[]).await;
    let computation = json!({ "name": "pi", "image": "pi:1", "split": "split", "work": "work", "join": "join", "workers": 2 });
    let created = testkit::http()
        .post(format!("{}/swj?delete_after=48h", marea.url))
        .json(&computation);
    expect_accepted(created.send().await.expect("answered")).await;
    marea.await_done("pi", 1).await;

    let path = "/upload/computation?task=pi";
    let stale = FilledForm::open(&marea, path, "/upload/computation").await;
    FilledForm::open(&marea, path, "/upload/computation")
        .await
        .with("image", "pi:2")
        .click_repeatedly()
        .await;
    marea.await_done("pi", 2).await;
    assert!(marea.read("/status/pi").await["delete_at"].is_string());

    assert!(
        stale
            .expect_refusal(409)
            .await
            .contains("somebody has sent revision 2 meanwhile")
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_refused_form_names_its_own_link_or_checkbox() {
    let marea = Installation::start(&[]).await;
    marea.apply("shop", &config_maps(&["a"]), &["--wait"]).await;
    let task = marea
        .apply("shop", &config_maps(&["a", "b", "c"]), &["--wait"])
        .await;

    let form = FilledForm::open(&marea, "/upload", "/upload").await;
    let page = form
        .with("name", "shop")
        .with("text", &config_maps(&["x"]))
        .expect_refusal(409)
        .await;
    assert!(
        page.contains(&format!("href=\"{task}/replace\"")) && !page.contains("PUT /yaml"),
        "{page}"
    );

    let replace = FilledForm::open(&marea, "/tasks/shop/replace", "/replace")
        .await
        .with("text", &config_maps(&["a"]));
    let revert = FilledForm::open(&marea, "/tasks/shop/revert?to=1", "/revert").await;
    for form in [&replace, &revert] {
        let page = form.expect_refusal(422).await;
        assert!(
            page.contains("the option “Allow this revision to delete more")
                && !page.contains("over HTTP"),
            "{page}"
        );
    }

    revert.with("confirm_prune", "true").follow().await;
    marea.await_done("shop", 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn each_form_of_a_contest_takes_effect_once_however_often_it_is_clicked() {
    let marea = Installation::start(&[]).await;
    let form = FilledForm::open(&marea, "/organize/new", "/organize/new").await;
    let song = form
        .with("title", "Song")
        .with("choices", "Luna\nSol")
        .click_repeatedly()
        .await;

    let form = FilledForm::open(&marea, &format!("{song}/edit"), "/edit").await;
    form.with("title", "Best song")
        .with("added", "Mar")
        .click_repeatedly()
        .await;

    let mut copies = vec![];
    for _ in 0..2 {
        copies.push(
            FilledForm::open(&marea, &song, "/copy")
                .await
                .click_repeatedly()
                .await,
        );
    }
    assert_eq!(copies, [format!("{song}-2"), format!("{song}-3")]);

    let file = contests::samples::BANDS.replacen("bands", "groups", 1);
    let form = FilledForm::open(&marea, "/organize/file", "/organize/file").await;
    form.with("text", &file).click_repeatedly().await;

    let close = FilledForm::open(&marea, &song, "/gate")
        .await
        .with("open", "false");
    FilledForm::open(&marea, &format!("{song}/clear"), "/clear")
        .await
        .click_repeatedly()
        .await;
    marea
        .await_json("/contests/song", |contest| {
            contest.to_string().contains("\"round\":2")
        })
        .await;
    assert!(
        close
            .expect_refusal(422)
            .await
            .contains("somebody has cleared the votes")
    );

    FilledForm::open(&marea, &song, "/gate")
        .await
        .with("open", "false")
        .click_repeatedly()
        .await;
    FilledForm::open(&marea, &song, "/withdraw")
        .await
        .click_repeatedly()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_page_that_strikes_a_ballot_shows_its_choice_its_voter_and_its_time() {
    let marea = Installation::start(&[]).await;
    let file = contests::samples::BANDS
        .replacen("bands", "groups", 1)
        .replace("hidden: [voter]", "");
    FilledForm::open(&marea, "/organize/file", "/organize/file")
        .await
        .with("text", &file)
        .follow()
        .await;

    let ballot = json!({ "id": "b-1", "voter": "ana", "name": "Alux Nahual", "album": "Mar", "year": 1990, "rank": 1 });
    let cast = testkit::http()
        .post(format!("{}/votes/groups", marea.url))
        .json(&ballot);
    expect_accepted(cast.send().await.expect("answered")).await;
    marea
        .await_json("/contests/groups/ballots", |log| {
            log["ballots"][0].is_object()
        })
        .await;

    let path = "/organize/contests/groups/strike?ballot=b-1";
    let (_, page) = get_once(&marea.url, path).await;
    assert!(
        ["Alux Nahual", ">ana<", "<time"]
            .iter()
            .all(|part| page.contains(part)),
        "{page}"
    );

    FilledForm::read(&marea, &page, "/strike")
        .click_repeatedly()
        .await;
    let state = marea.read("/contests/groups/strikes?ballot=b-1").await;
    assert_eq!([&state["counted"], &state["struck"]], [0, 1]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_history_says_who_approved_aborted_and_reverted_and_why_a_release_failed() {
    let marea = Installation::start(&[]).await;
    let task = marea.apply("shop", SHOP, &["--wait"]).await;

    marea.apply("shop", &shop_with_canary("shop:2"), &[]).await;
    marea.await_canary("shop", 2).await;
    let approval = FilledForm::open(&marea, &task, "/approve").await;
    approval.click_repeatedly().await;
    marea.await_done("shop", 2).await;
    approval.follow().await;

    marea.apply("shop", &shop_with_canary("shop:3"), &[]).await;
    marea.await_canary("shop", 3).await;
    marea.run_ok(&["revert", "shop", "--to", "2", "--wait"]);

    marea.apply("shop", &crashing_shop(), &[]).await;
    marea.await_crash("shop").await;
    marea.run_ok(&["revert", "shop", "--to", "1", "--wait"]);
    marea.run_ok(&["revert", "shop", "--to", "2", "--wait"]);

    let history = marea.read("/yaml/shop/history").await;
    let mut acts = BTreeMap::new();
    for entry in history["revisions"].as_array().expect("a list") {
        let revision = entry["revision"].as_u64().expect("a number");
        for act in entry["acts"].as_array().expect("a list") {
            assert!(act["actor"] == "local" && act["time"].is_string(), "{act}");
            assert!(
                acts.insert(revision, act["kind"].clone()).is_none(),
                "{entry}"
            );
        }
        assert_eq!(entry["failure"].is_string(), revision == 5, "{entry}");
    }
    // The crashing release may have failed by itself before it was reverted.
    assert!(acts.remove(&5).is_some(), "{history}");
    assert_eq!(
        json!(acts),
        json!({ "2": "approved", "3": "aborted", "6": "reverted" })
    );

    let printed = marea.run_ok(&["history", "shop"]);
    let (_, page) = get_once(&marea.url, &format!("{task}/history")).await;
    for text in [printed, page] {
        for part in [
            "approved by local",
            "aborted by local",
            "reverted by local",
            "Deployment/web: ",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_page_of_an_object_has_its_events_pods_and_live_yaml_without_secrets() {
    let marea = Installation::start(&[]).await;
    let task = marea.apply("shop", &crashing_shop(), &[]).await;
    let path = "/status/shop/object?object=Deployment/web";
    let live = marea
        .await_json(path, |live| {
            live["pods"][0]["restarts"].as_u64() > Some(0)
                && live["events"].to_string().contains("BackOff")
        })
        .await;
    assert!(
        live["pods"][0]["created"].is_string() && live["manifest"]["status"].is_object(),
        "{live}"
    );

    let (_, page) = get_once(&marea.url, &format!("{task}/object?object=Deployment/web")).await;
    for part in ["Warning: BackOff", "Restarts", "observedGeneration"] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains("fieldsV1"), "{page}");

    let secret = marea
        .read("/status/shop/object?object=Secret/login")
        .await
        .to_string();
    assert!(
        secret.contains("PASSWORD")
            && !secret.contains("hunter2")
            && !secret.contains("aHVudGVyMg"),
        "{secret}"
    );

    // Naming the object of another task does not reveal it.
    marea
        .apply(
            "other",
            &SHOP[SHOP.find("apiVersion: apps").expect("a Deployment")..],
            &[],
        )
        .await;
    marea
        .await_json("/status/other", |status| status["state"] == "FAILED")
        .await;
    let foreign = marea
        .read("/status/other/object?object=Deployment/web")
        .await;
    assert_eq!(
        [&foreign["manifest"], &foreign["pods"], &foreign["events"]],
        [&json!(null), &json!([]), &json!([])],
        "{foreign}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn every_error_in_a_browser_is_a_page_with_a_way_back() {
    let marea = Installation::start(&[]).await;
    marea.apply("shop", &config_maps(&["a"]), &["--wait"]).await;

    let client = browserless();
    let get = |path: &str| client.get(format!("{}{path}", marea.url));
    let post = |path: &str| client.post(format!("{}{path}", marea.url));
    let requests = [
        (get("/no/such/page"), 404),
        (get("/status/none"), 404),
        (get("/logout"), 405),
        (get("/system?since=2h"), 400),
        (get("/tasks/shop/history?page=abc"), 400),
        (get("/tasks/shop/manifests?revision=99"), 404),
        (get("/tasks/shop/diff?from=1&to=99"), 404),
        (get("/tasks/shop/revert?to=99"), 404),
        (get("/tasks/shop/object?object=Pod/none"), 404),
        (post("/tasks/shop/approve"), 415),
        (
            post("/upload").body(vec![b' '; task_model::limits::MAX_BODY_BYTES + (1 << 20)]),
            413,
        ),
    ];

    for (request, status) in requests {
        let request = request
            .header("accept", PAGE_TYPES)
            .header("referer", format!("{}/tasks", marea.url));
        let response = request.send().await.expect("answered");
        let url = response.url().clone();
        assert_eq!(response.status(), status, "{url}");

        let page = response.text().await.expect("text");
        assert!(
            page.contains("<h1>") && page.contains("<a href=\"/tasks\">Back</a>"),
            "{url}: {page}"
        );
        assert!(!page.contains("deserialize"), "{url}: {page}");
    }

    assert_eq!(marea.read("/no/such/page").await["status"], 404);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_administrator_who_signs_in_gets_the_page_that_they_wanted() {
    let marea = Installation::start(&[]).await;
    let token = marea.run_ok(&["token", "create", "--tenant", "local", "--scope", "admin"]);

    for (wanted, opened) in [("/system", "/system"), ("/tasks", "/standings")] {
        let form = FilledForm::open(&marea, &format!("/login?next={wanted}"), "/login").await;
        assert_eq!(form.with("token", token.trim()).follow().await, opened);
    }
}
