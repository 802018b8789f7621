//! axe-core finds nothing serious on any kind of page. Most pages come from `marea up`, so that they have real content.

mod axe;

use std::{process::Command, time::Duration};

use axe::{Axe, PAGE_TIMEOUT};
use reqwest::multipart::Form;
use serde_json::json;
use testkit::{Folder, Process, binary, free_port, http, until};

use crate::{
    api,
    pages::{browserless, expect_accepted, header},
    windows::shop::Shop,
};

/// An Ingress, a Service, a Deployment and a Secret. Tests replace the annotations that have a comment.
const SHOP: &str = include_str!("accessibility/shop.yaml");

/// `marea up` with a simulated cluster.
struct Installation {
    url: String,
    _process: Process,
    folder: Folder,
}

impl Installation {
    async fn start() -> Self {
        let folder = Folder::new("accessibility");
        let address = format!("127.0.0.1:{}", free_port());
        let mut up = Command::new(binary("marea"));
        up.args(["up", "--ephemeral", "--listen", &address]);
        up.env("XDG_STATE_HOME", folder.path())
            .env_remove("MAREA_SCREENSHOTS");
        let process = Process::start("marea", up, &folder.path().join("log"));

        let url = format!("http://{address}");
        let probe = || async {
            http()
                .get(format!("{url}/contests/bands/audit"))
                .send()
                .await?
                .error_for_status()
        };
        process.await_ready(Duration::from_mins(1), probe).await;

        Self {
            url,
            _process: process,
            folder,
        }
    }

    /// Deploys manifests with the form at `path`. Returns the path of the task's page.
    async fn deploy(&self, path: &str, manifests: &str) -> String {
        let form = Form::new()
            .text("name", "shop")
            .text("text", manifests.to_owned());
        let response = browserless()
            .post(format!("{}{path}", self.url))
            .multipart(form)
            .send()
            .await
            .expect("answered");

        let task = header(&response, "location");
        assert!(
            task.starts_with("/tasks/"),
            "{}",
            response.text().await.expect("text")
        );
        task
    }

    /// Deploys the shop, and then a second revision with another image and one replacement.
    async fn deploy_two_revisions(&self, old: &str, new: &str) -> String {
        let task = self.deploy("/upload", SHOP).await;
        let is_done = || async {
            let (_, page) = crate::pages::get_once(&self.url, &task).await;
            if page.contains(">DONE<") {
                Ok(())
            } else {
                Err(page)
            }
        };
        until("the first revision is done", PAGE_TIMEOUT, is_done)
            .await
            .expect("done");

        self.deploy(
            &format!("{task}/replace"),
            &SHOP.replace("shop:1", "shop:2").replace(old, new),
        )
        .await
    }

    /// Sends a form, and returns the path to which it leads.
    async fn send_form(&self, path: &str, fields: &str) -> String {
        let request = browserless()
            .post(format!("{}{path}", self.url))
            .body(fields.to_owned());
        let response = request
            .header("content-type", "application/x-www-form-urlencoded")
            .send()
            .await
            .expect("answered");

        let status = response.status();
        let location = header(&response, "location");
        assert!(
            status.as_u16() < 400,
            "{path}: {}",
            response.text().await.expect("text")
        );
        location
    }

    async fn check_pages(&self, axe: &mut Axe, prefix: &str, pages: &[(&str, &str)]) {
        for (path, text) in pages {
            axe.check(&format!("{}{prefix}{path}", self.url), text)
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_pages_of_a_failing_task_are_accessible() {
    let Some(mut axe) = Axe::start().await else {
        return;
    };
    let marea = Installation::start().await;
    let task = marea
        .deploy_two_revisions(
            "{} # outcome",
            "{sandbox.marea.dev/outcome: ImagePullBackOff}",
        )
        .await;

    let of_task = [
        ("", "0 of 1 pod healthy"),
        ("/history", "Deployed by"),
        ("/manifests", "Rendered"),
        ("/diff?from=1&to=2", "shop:2"),
        ("/logs", "Logs of shop"),
        ("/replace", "New revision"),
        ("/revert?to=1", "Revert shop"),
        ("/delete", "Delete shop"),
    ];
    marea.check_pages(&mut axe, &task, &of_task).await;
    marea
        .check_pages(&mut axe, "", &[("/", "Task shop"), ("/tasks", "Problem")])
        .await;

    // The figures of the rollout come from the wording of cluster-applier, so only this test notices a change of it.
    axe.browser.resize(360).await;
    marea
        .check_pages(
            &mut axe,
            &task,
            &[("", "2 of 2 replicas ready; 2 old left")],
        )
        .await;
    axe.browser.assert_fits().await;
    assert!(!axe.browser.text().await.contains("hunter2"));

    axe.assert_no_findings();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_pages_of_a_canary_a_run_and_the_system_are_accessible() {
    let Some(mut axe) = Axe::start().await else {
        return;
    };
    let marea = Installation::start().await;
    let task = marea
        .deploy_two_revisions(
            "{} # rollout",
            "{marea.dev/rollout: canary, marea.dev/canary-for: manual}",
        )
        .await;

    let mut run = Command::new(binary("marea"));
    run.args([
        "run",
        "count",
        "--range",
        "1..3",
        "--shell",
        "echo {}; test {} != 2",
    ]);
    let output = run
        .current_dir(marea.folder.path())
        .env("XDG_STATE_HOME", marea.folder.path())
        .output()
        .expect("ran");
    assert_eq!(output.status.code(), Some(1), "{output:?}");

    marea
        .check_pages(&mut axe, "", &[("/", "Run count: 1 of 3 pieces failed")])
        .await;
    let run = axe
        .browser
        .value("document.querySelector('#runs a').pathname")
        .await;
    marea
        .check_pages(
            &mut axe,
            run.as_str().expect("a path"),
            &[("", "Failures"), ("/pieces", "Pieces of")],
        )
        .await;

    let pages = [
        ("/system", "Stores"),
        ("/system/runbooks/outages", "System"),
        ("/upload", "Deploy manifests"),
        ("/upload/computation", "Run a computation"),
        ("/upload/command", "Run a command"),
        ("/costs", "Costs"),
        (task.as_str(), "Canary, step 2 of 5"),
    ];
    marea.check_pages(&mut axe, "", &pages).await;

    axe.assert_no_findings();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_pages_of_contests_are_accessible() {
    let Some(mut axe) = Axe::start().await else {
        return;
    };
    let marea = Installation::start().await;
    let ballots: Vec<_> = (1..=5)
        .map(|rank| json!({ "name": format!("Band {rank}"), "album": "Mar", "year": 1990, "rank": rank }))
        .collect();
    let cast = http()
        .post(format!("{}/votes/bands", marea.url))
        .json(&ballots)
        .send();
    expect_accepted(cast.await.expect("answered")).await;
    let score = json!({ "student": "Ana", "age": 20, "faculty": "agronomy", "discipline": "boxing", "outcome": "winner" });
    let cast = http()
        .post(format!("{}/scores/olympics", marea.url))
        .json(&score)
        .send();
    expect_accepted(cast.await.expect("answered")).await;

    let pages = [
        ("", "Contests"),
        ("/bands", "Band 5"),
        ("/bands?view=screen", "Band 5"),
        ("/bands?view=embed", "Band 5"),
        ("/olympics/tallies/medals", "boxing"),
        ("/olympics/vote", "Send"),
        ("/bands/tallies/bands", "Band 5"),
        ("/bands/ballots", "Band 5"),
        ("/bands/audit", "Producers"),
        ("/bands/vote", "Vote"),
    ];
    marea.check_pages(&mut axe, "/standings", &pages).await;

    axe.browser.resize(360).await;
    marea
        .check_pages(&mut axe, "/standings", &[("/bands", "Band 5")])
        .await;

    axe.assert_no_findings();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_pages_of_organizers_and_their_audience_are_accessible() {
    let Some(mut axe) = Axe::start().await else {
        return;
    };
    let marea = Installation::start().await;
    let contest = marea
        .send_form(
            "/organize/new",
            "title=Song&choices=Luna%0ASol&voters=code&opens_at_once=true",
        )
        .await;
    marea
        .send_form(
            "/organize/new",
            "title=Word&template=open-answer&voters=anyone&opens_at_once=true",
        )
        .await;
    marea
        .send_form(
            "/organize/new",
            "title=Jury&template=judges&choices=Luna%0ASol&jury_voters=device&opens_at_once=true",
        )
        .await;
    marea
        .send_form("/organize/new", "title=Later&choices=Luna%0ASol")
        .await;
    let cast = http()
        .post(format!("{}/votes/word", marea.url))
        .json(&json!({ "choice": "Sea" }))
        .send();
    expect_accepted(cast.await.expect("answered")).await;

    let of_contest = [
        ("", "Close now"),
        ("/edit", "Add choices"),
        ("/clear", "Clear votes"),
        ("/strike?ballot=none", "Strike the ballot"),
        ("/codes?from=1&count=2", "Print this page"),
    ];
    marea.check_pages(&mut axe, &contest, &of_contest).await;

    let pages = [
        ("/organize/new", "Template"),
        ("/organize/file", "Contest from a file"),
        ("/vote/song", "Song"),
        ("/screen/song", "Luna"),
        ("/screen/bands", "audience"),
        ("/organize/contests/word", "Sea"),
        ("/organize/contests/word/texts", "Answers in"),
        ("/organize/contests/jury", "Judges"),
        ("/vote/later", "Voting has not started yet"),
    ];
    marea.check_pages(&mut axe, "", &pages).await;

    // This address leads to another one.
    axe.browser
        .call(
            "Page.navigate",
            json!({ "url": format!("{}/vote/jury", marea.url) }),
        )
        .await;
    axe.browser
        .await_true("document.readyState === 'complete' && !!document.querySelector('.sheet')")
        .await;
    axe.check_open_page("the sheet of a judge").await;

    axe.assert_no_findings();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_pages_of_scaling_versions_login_and_errors_are_accessible() {
    let Some(mut axe) = Axe::start().await else {
        return;
    };
    let shop = Shop::start().await;
    let (page, _) = api::start().await;

    let pages = [
        ("/autoscaling", "shop/gateway"),
        ("/autoscaling/shop%2Fgateway", "Decisions"),
        ("/login", "Token"),
        ("/tasks/none", "Not found"),
    ];
    for (path, text) in pages {
        axe.check(&format!("{page}{path}"), text).await;
    }

    // The filter keeps the board small. Its rows differ only in their states.
    axe.check(
        &format!("{}/releases?search=gateway-0", shop.page),
        "rolling out",
    )
    .await;
    axe.check(
        &format!("{}/releases/order-notification-gateway-03", shop.page),
        "Workloads",
    )
    .await;

    axe.assert_no_findings();
}
