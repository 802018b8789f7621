//! Reports on usage, and budgets.

use jiff::{SignedDuration, Timestamp, civil::Date, tz::TimeZone};
use serde_json::{Value, json};
use task_model::{SourceFile, TaskId, TaskKey, Tenant, TenantName, access::Scope, api::Reserved};
use task_records::{PodEnd, PodUsage};

use crate::harness::{CONFIG_MAP, Harness, HarnessOptions, send};

async fn start_with_prices() -> Harness {
    let prices =
        json!({"prices": {"cpu": 2, "memory": "0.5", "gpu": 10, "spot_cpu": 1}, "currency": "EUR"});
    let config = serde_json::from_value(prices).expect("valid");
    Harness::start(HarnessOptions {
        tokens: true,
        config,
        ..HarnessOptions::default()
    })
    .await
}

/// Returns a pod with 2 cores and 4 GiB that has run for the first hour of a day.
fn create_pod(uid: &str, tenant: &TenantName, person: &str, day: Date) -> PodUsage {
    let from = TimeZone::UTC.to_timestamp(day.into()).expect("a day");
    PodUsage {
        uid: uid.to_owned(),
        tenant: tenant.clone(),
        task: TaskId::new(),
        name: "sums".parse().expect("a name"),
        revision: 1,
        person: person.to_owned(),
        reserved: Reserved {
            cpu: 2.0,
            gib: 4.0,
            gpu: 0.0,
        },
        is_spot: false,
        from,
        until: from + SignedDuration::from_hours(1),
        end: PodEnd::Exact,
    }
}

async fn store_page(harness: &Harness, page: &str, pod: &PodUsage) {
    let day = TimeZone::UTC.to_datetime(pod.from).date();
    harness
        .context
        .records
        .usage()
        .put_usage(day, &pod.tenant, page, &[pod])
        .await
        .expect("stored");
}

fn list_cells(report: &Value, column: &str) -> Value {
    report["rows"]
        .as_array()
        .expect("rows")
        .iter()
        .map(|row| json!([row[column], row["cost"]]))
        .collect()
}

#[tokio::test]
async fn each_pod_counts_once_at_its_price_and_a_tenant_sees_only_its_own() {
    let harness = start_with_prices().await;
    let (_, admin) = harness.create_tenant("operators", &[Scope::Admin]).await;
    let (acme, token) = harness.create_tenant("acme", &[Scope::Read]).await;
    let (bank, _) = harness.create_tenant("bank", &[Scope::Read]).await;
    let (first, second) = (Date::constant(2026, 1, 30), Date::constant(2026, 1, 31));
    let steady = create_pod("a", &acme, "=one", first);
    store_page(&harness, "ended", &steady).await;
    // A process that was killed has seen only its first half.
    let half = PodUsage {
        until: steady.from + SignedDuration::from_mins(30),
        end: PodEnd::Open,
        ..steady.clone()
    };
    store_page(&harness, "killed", &half).await;
    store_page(
        &harness,
        "spot",
        &PodUsage {
            is_spot: true,
            ..create_pod("b", &acme, "two", second)
        },
    )
    .await;
    let reserved = Reserved {
        gpu: 1.0,
        ..steady.reserved
    };
    store_page(
        &harness,
        "gpu",
        &PodUsage {
            reserved,
            ..create_pod("c", &bank, "three", second)
        },
    )
    .await;

    let ask = async |query: &str, token: &str| {
        send(
            harness
                .get(&format!("/usage?to=2026-01-31{query}"))
                .bearer_auth(token),
        )
        .await
    };
    let (_, all) = ask("", &admin).await;
    assert_eq!(
        list_cells(&all, "tenant"),
        json!([["acme", 10.0], ["bank", 16.0]]),
        "{all}"
    );
    assert_eq!(
        (&all["from"], &all["total"]["hours"]),
        (
            &json!("2026-01-01"),
            &json!({"cpu": 6.0, "gib": 12.0, "gpu": 1.0})
        )
    );
    assert_eq!(
        list_cells(&ask("&by=day", &admin).await.1, "day"),
        json!([["2026-01-30", 6.0], ["2026-01-31", 20.0]])
    );
    assert_eq!(
        list_cells(&ask("&by=person", &token).await.1, "person"),
        json!([["=one", 6.0], ["two", 4.0]])
    );
    assert_eq!(ask("&tenant=bank", &token).await.0, 403);
    assert_eq!(ask("&tenant=bnak", &admin).await.0, 404);

    let (_, csv) = ask("&from=2026-01-30&by=task,person&format=csv", &token).await;
    let lines: Vec<_> = csv.as_str().expect("text").lines().collect();
    let amounts = "cpu_hours,gib_hours,gpu_hours,spot_cpu_hours,spot_gib_hours,spot_gpu_hours";
    assert_eq!(
        (lines[0], lines.len()),
        (
            &*format!("person,task,task_id,{amounts},cost,currency,token_name"),
            3
        )
    );
    assert_eq!(
        lines[1],
        format!(
            "'=one,sums,{},2.000000,4.000000,0.000000,0.000000,0.000000,0.000000,6.000000,EUR,",
            steady.task
        )
    );
    for invalid in [
        "&from=2026-02-01",
        "&from=2025-01-30",
        "&by=color",
        "&from=yesterday",
    ] {
        assert_eq!(ask(invalid, &admin).await.0, 400, "{invalid}");
    }
}

#[tokio::test]
async fn beyond_its_budget_a_tenant_starts_nothing_but_can_change_and_delete_its_tasks() {
    let harness = start_with_prices().await;
    let (_, admin) = harness.create_tenant("operators", &[Scope::Admin]).await;
    let (acme, token) = harness
        .create_tenant("acme", &[Scope::Read, Scope::Write])
        .await;
    store_page(
        &harness,
        "page",
        &create_pod(
            "a",
            &acme,
            "one",
            TimeZone::UTC.to_datetime(Timestamp::now()).date(),
        ),
    )
    .await;
    let tenant = harness
        .context
        .records
        .access()
        .read_tenant(&acme)
        .await
        .expect("read")
        .expect("stored");
    let set_budget = async |budget| {
        let request = harness
            .http
            .put(format!("{}/tenants/acme", harness.url))
            .bearer_auth(&admin);
        assert_eq!(
            send(request.json(&Tenant {
                monthly_budget: Some(budget),
                ..tenant.clone()
            }))
            .await
            .0,
            200
        );
    };
    set_budget(7).await;
    let (status, task) = send(harness.post("", CONFIG_MAP).bearer_auth(&token)).await;
    assert_eq!(status, 202, "{task}");
    let run = json!({"name": "sums", "image": "busybox", "split": "true", "work": "true", "join": "true", "workers": "2"});
    let (status, accepted) = send(
        harness
            .http
            .post(format!("{}/swj", harness.url))
            .json(&run)
            .bearer_auth(&token),
    )
    .await;
    assert_eq!(status, 202, "{accepted}");
    let rerun = async |key: &str| {
        let request = harness
            .http
            .put(format!("{}/swj/sums", harness.url))
            .header("idempotency-key", key);
        send(request.json(&run).bearer_auth(&token)).await
    };
    assert_eq!(rerun("first").await.0, 202);

    set_budget(6).await;
    let (status, refusal) = send(harness.post("", CONFIG_MAP).bearer_auth(&token)).await;
    let detail = refusal["detail"].as_str().expect("a reason");
    assert!(
        status == 403 && detail.contains("has used 6.00 EUR of its monthly budget of 6.00 EUR"),
        "{refusal}"
    );
    let id = task["id"].as_str().expect("an id");
    assert_eq!(
        rerun("first").await.0,
        202,
        "this request was accepted before"
    );
    let (status, refusal) = rerun("second").await;
    assert!(
        status == 403 && refusal["type"].to_string().contains("budget-exceeded"),
        "{refusal}"
    );
    assert_eq!(
        send(
            harness
                .put(id, "", CONFIG_MAP.replace("k: v", "k: w"))
                .bearer_auth(&token)
        )
        .await
        .0,
        202
    );
    assert_eq!(
        send(harness.delete(&format!("/yaml/{id}")).bearer_auth(&token))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn beyond_its_budget_a_tenant_adds_no_job_and_raises_no_request_but_changes_images_and_reverts()
 {
    let harness = start_with_prices().await;
    let (_, admin) = harness.create_tenant("operators", &[Scope::Admin]).await;
    let (acme, token) = harness
        .create_tenant("acme", &[Scope::Read, Scope::Write])
        .await;
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    store_page(&harness, "page", &create_pod("a", &acme, "one", today)).await;
    let describe_pod = |image: &str, cpu: u32, restart: &str| {
        let container =
            json!({"name": "app", "image": image, "resources": {"requests": {"cpu": cpu}}});
        json!({"metadata": {"labels": {"app": "a"}}, "spec": {"restartPolicy": restart, "containers": [container]}})
    };
    let server = |image: &str, cpu| {
        let spec = json!({"selector": {"matchLabels": {"app": "a"}}, "template": describe_pod(image, cpu, "Always")});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}).to_string()
    };
    let (_, task) = send(harness.post("", server("web:1", 2)).bearer_auth(&token)).await;
    let id = task["id"].as_str().expect("an id");
    // This is the work of `yaml-manager`.
    let records = &harness.context.records;
    let tenant = records
        .access()
        .read_tenant(&acme)
        .await
        .expect("read")
        .expect("stored");
    let key = TaskKey {
        tenant: acme,
        id: id.parse().expect("an id"),
    };
    let files = [SourceFile {
        name: "web.yaml".to_owned(),
        content: server("web:1", 2),
    }];
    let rendered = manifests::render(&files, &tenant, key.id, manifests::Defaults::Add)
        .rendered
        .expect("valid");
    records
        .put_rendered(&key, 1, &rendered)
        .await
        .expect("stored");
    let request = harness
        .http
        .put(format!("{}/tenants/acme", harness.url))
        .bearer_auth(&admin);
    assert_eq!(
        send(request.json(&Tenant {
            monthly_budget: Some(6),
            ..tenant
        }))
        .await
        .0,
        200
    );

    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "batch"},
        "spec": {"template": describe_pod("batch:1", 1, "Never")}});
    let with_job = format!("{}\n---\n{job}", server("web:1", 2));
    for (files, reason) in [
        (with_job, "Job/batch would start new pods"),
        (server("web:1", 3), "may request more CPU"),
    ] {
        for query in ["", "?dry_run=true"] {
            let (status, refusal) =
                send(harness.put(id, query, files.clone()).bearer_auth(&token)).await;
            assert!(
                status == 403 && refusal["detail"].to_string().contains(reason),
                "{refusal}"
            );
        }
    }
    for files in [server("web:2", 2), server("web:2", 1)] {
        let (status, answer) = send(harness.put(id, "", files).bearer_auth(&token)).await;
        assert_eq!(status, 202, "{answer}");
    }
    let (status, answer) = send(harness.put(id, "?revision=1", "").bearer_auth(&token)).await;
    assert_eq!(status, 202, "{answer}");
}

#[tokio::test]
async fn the_usage_of_a_token_has_its_name_also_when_it_is_revoked() {
    let harness = start_with_prices().await;
    let (acme, reader) = harness.create_tenant("acme", &[Scope::Read]).await;
    let (token, _) = bootstrap::issue_token(
        acme.clone(),
        [Scope::Write],
        None,
        "=nightly build".to_owned(),
    );
    harness
        .context
        .records
        .access()
        .put_token(&token)
        .await
        .expect("stored");
    store_page(
        &harness,
        "page",
        &create_pod("a", &acme, &token.id, Date::constant(2026, 1, 30)),
    )
    .await;
    let ask = async |format: &str| {
        send(
            harness
                .get(&format!("/usage?to=2026-01-31&by=person&format={format}"))
                .bearer_auth(&reader),
        )
        .await
        .1
    };
    assert_eq!(
        list_cells(&ask("json").await, "token_name"),
        json!([["=nightly build", 6.0]])
    );
    harness
        .context
        .records
        .access()
        .revoke_token(&token.id)
        .await
        .expect("revoked");
    let csv = ask("csv").await;
    assert!(
        csv.as_str()
            .expect("text")
            .ends_with(",EUR,'=nightly build\n"),
        "{csv}"
    );
}

#[tokio::test]
async fn a_budget_needs_prices_and_prices_need_known_names() {
    let harness = Harness::new().await;
    let tenant = json!({"name": "acme", "namespaces": ["acme"], "monthly_budget": 5});
    let (status, refusal) = send(
        harness
            .http
            .put(format!("{}/tenants/acme", harness.url))
            .json(&tenant),
    )
    .await;
    assert!(
        status == 422 && refusal.to_string().contains("a budget needs prices"),
        "{refusal}"
    );
    for prices in [
        json!({"ram": 1}),
        json!({"cpu": -1}),
        json!({"cpu": "0,03"}),
        json!({"cpu": "NaN"}),
    ] {
        assert!(
            serde_json::from_value::<entrypoint::Prices>(prices.clone()).is_err(),
            "{prices}"
        );
    }
}
