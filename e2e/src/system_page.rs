//! Checks of the page `/system` against `kubectl` and RabbitMQ.

use serde_json::Value;

use crate::{
    load::{cast, count_ballots},
    user::{User, assert_says, await_ok},
};

/// Ballots per request, and so per message.
const BATCH_BALLOTS: usize = 100;
/// Number of messages that wait during the outage.
const WAITING_BATCHES: usize = 120;

/// Requests a page or a route with a token.
async fn read(user: &User, path: &str, token: &str) -> Result<(u16, String), String> {
    let request = user.http.get(format!("{}{path}", user.login().url));
    let request = request
        .bearer_auth(token)
        .header("cookie", format!("marea_token={token}"));
    let response = request.send().await.map_err(|e| e.to_string())?;
    Ok((
        response.status().as_u16(),
        response.text().await.map_err(|e| e.to_string())?,
    ))
}

/// Returns the page as the administrator sees it.
async fn read_page(user: &User) -> Result<String, String> {
    Ok(
        read(user, "/system", &user.cluster.read_token("marea-admin"))
            .await?
            .1,
    )
}

/// Returns the number in the first element `tag` after the element with an id.
fn find_number(page: &str, id: &str, tag: &str) -> Option<u64> {
    let (_, rest) = page
        .split_once(&format!("id=\"{id}\""))?
        .1
        .split_once(tag)?;
    rest.split('<').next()?.replace(',', "").parse().ok()
}

/// Saves the page if `MAREA_SCREENSHOTS` names a folder.
fn save_on_request(page: &str, name: &str) {
    if let Some(folder) = std::env::var_os("MAREA_SCREENSHOTS") {
        std::fs::write(std::path::Path::new(&folder).join(name), page).expect("a writable folder");
    }
}

/// Waits until page and kubectl show the same number of replicas of tally, which is at least `least`.
pub async fn check_replicas(user: &User, least: u64) {
    let (page, replicas) = await_ok("the page has the replicas of kubectl", async || {
        let page = read_page(user).await?;
        let shown = find_number(&page, "service-tally", "<dd class=\"replicas\">");
        let ready = user
            .kubectl("get deployment tally -o jsonpath={.status.readyReplicas}")
            .await
            .parse()
            .ok();
        let agreed = shown.filter(|shown| Some(*shown) == ready && *shown >= least);
        agreed
            .map(|replicas| (page, replicas))
            .ok_or(format!("page: {shown:?}, kubectl: {ready:?}"))
    })
    .await;

    assert_says(&page, "target 64 per replica");
    println!("the page and kubectl show {replicas} replicas of tally");
    save_on_request(&page, &format!("system-{least}.html"));

    for path in ["/system", "/system/flow"] {
        assert_eq!(
            read(user, path, &user.login().token)
                .await
                .expect("an answer")
                .0,
            403,
            "{path} for a tenant"
        );
    }
}

/// Returns the messages in the ballot queues, as RabbitMQ counts them.
async fn ask_broker(user: &User) -> u64 {
    let listed = user
        .kubectl(
            "exec rabbitmq-0 -- rabbitmqctl --quiet list_queues name messages --formatter json",
        )
        .await;
    let queues: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
    queues
        .iter()
        .filter(|queue| {
            let words: Vec<_> = queue["name"].as_str().expect("a name").split('.').collect();
            matches!(words[..], ["marea", "ballots", _, index] if index.parse::<u8>().is_ok())
        })
        .filter_map(|queue| queue["messages"].as_u64())
        .sum()
}

/// Fills the ballot queues while MongoDB is down. Then checks that the page also works without Redis.
pub async fn check_outage(user: &User) {
    let before = count_ballots(user, "bands").await;
    user.kubectl("scale statefulset mongodb --replicas 0").await;
    await_page(user, "MongoDB does not answer").await;
    for batch in 0..WAITING_BATCHES {
        cast(
            user,
            (0..BATCH_BALLOTS).map(|number| format!("outage-{batch}-{number}")),
        )
        .await;
    }
    let sent = (WAITING_BATCHES * BATCH_BALLOTS) as u64;
    let (page, depth, ballots) = await_ok("the page has the depth of RabbitMQ", async || {
        let page = read_page(user).await?;
        let shown = find_number(&page, "queue-tally", "<strong>");
        let counted = ask_broker(user).await;
        let ballots = find_number(&page, "waiting", ">").unwrap_or_default();
        let agrees = shown == Some(counted)
            && counted >= WAITING_BATCHES as u64
            && ballots.abs_diff(sent) < sent / 20;
        agrees.then_some((page, counted, ballots)).ok_or(format!(
            "page: {shown:?} and {ballots} ballots, RabbitMQ: {counted}"
        ))
    })
    .await;
    save_on_request(&page, "system-outage.html");
    println!(
        "the page and RabbitMQ show {depth} messages; the page estimates {ballots} of {sent} ballots"
    );
    assert_says(
        &page,
        &format!(
            "tally is {},{:03} ballots behind",
            ballots / 1_000,
            ballots % 1_000
        ),
    );
    user.kubectl("scale statefulset mongodb --replicas 1").await;
    assert_eq!(count_ballots(user, "bands").await - before, sent);

    user.kubectl("scale statefulset redis --replicas 0").await;
    user.kubectl("wait pod --selector app.kubernetes.io/name=status-worker --for condition=Ready=false --timeout 3m")
        .await;
    await_page(user, "Redis does not answer").await;
    assert_eq!(
        user.kubectl("get deployment console -o jsonpath={.status.unavailableReplicas}")
            .await,
        ""
    );
}

async fn await_page(user: &User, text: &str) {
    await_ok(text, async || {
        read_page(user)
            .await?
            .contains(text)
            .then_some(())
            .ok_or_else(|| "not yet".to_owned())
    })
    .await;
}
