use std::sync::Arc;

use task_model::{TaskId, api::Reserved};

use super::*;

fn at(time: &str) -> Timestamp {
    format!("2027-03-{time}:00Z").parse().expect("a time")
}

fn describe_pod(uid: &str, from: &str, until: &str, end: PodEnd) -> PodUsage {
    PodUsage {
        uid: uid.to_owned(),
        tenant: "team".parse().expect("a name"),
        task: TaskId::new(),
        name: "job".parse().expect("a name"),
        revision: 1,
        person: "local".to_owned(),
        reserved: Reserved::default(),
        is_spot: false,
        from: at(from),
        until: at(until),
        end,
    }
}

async fn store(pages: &mut UsagePages, records: &Records, pod: &PodUsage) {
    pages.set_pod(pod, pod.until);
    pages
        .write_due(records, pod.until, WriteMode::Changes)
        .await
        .expect("stored");
}

async fn count_minutes(records: &Records, day: &str) -> i64 {
    let pods = records
        .usage()
        .read_usage(find_day(at(&format!("{day}T00:00"))), None)
        .await
        .expect("read");
    pods.iter()
        .map(|pod| pod.until.duration_since(pod.from).as_mins())
        .sum()
}

async fn open_records() -> Records {
    let database = embedded::Database::open_temporary().expect("opens");
    Records::new(Arc::new(
        blobs::embedded::EmbeddedBlobs::open(database)
            .await
            .expect("opens"),
    ))
}

#[tokio::test]
async fn a_pod_counts_once_on_each_day_through_restarts_and_with_two_replicas() {
    let records = open_records().await;
    let [mut killed, mut second, mut restarted] = [(); 3].map(|()| UsagePages::default());
    store(
        &mut killed,
        &records,
        &describe_pod("a", "01T23:00", "01T23:30", PodEnd::Open),
    )
    .await;
    assert_eq!(count_minutes(&records, "01").await, 30);
    // This replica hears of the end late.
    store(
        &mut second,
        &records,
        &describe_pod("a", "01T23:00", "02T02:02", PodEnd::Open),
    )
    .await;
    for _ in 0..2 {
        store(
            &mut restarted,
            &records,
            &describe_pod("a", "01T23:00", "02T02:00", PodEnd::Exact),
        )
        .await;
    }
    assert_eq!(
        [
            count_minutes(&records, "01").await,
            count_minutes(&records, "02").await
        ],
        [60, 120]
    );
}

#[tokio::test]
async fn full_pages_keep_their_pods() {
    let (records, mut pages) = (open_records().await, UsagePages::default());
    store(
        &mut pages,
        &records,
        &describe_pod("long", "01T10:00", "01T10:01", PodEnd::Open),
    )
    .await;
    for number in 0..450 {
        pages.set_pod(
            &describe_pod(&number.to_string(), "01T10:00", "01T10:01", PodEnd::Exact),
            at("01T10:01"),
        );
        if number % 50 == 49 {
            pages
                .write_due(&records, at("01T10:01"), WriteMode::Changes)
                .await
                .expect("stored");
        }
    }
    store(
        &mut pages,
        &records,
        &describe_pod("long", "01T10:00", "01T11:00", PodEnd::Exact),
    )
    .await;
    assert_eq!(count_minutes(&records, "01").await, 450 + 60);
    assert_eq!(
        pages
            .pages
            .values()
            .map(|page| page.pods.len())
            .sum::<usize>(),
        51
    );
}

#[tokio::test]
async fn running_pods_of_all_tenants_share_one_write() {
    let (records, mut pages) = (open_records().await, UsagePages::default());
    for now in ["01T10:01", "01T10:29", "01T10:30"] {
        for name in ["a", "b", "c", "d", "e"] {
            let pod = describe_pod(name, "01T10:00", now, PodEnd::Open);
            pages.set_pod(
                &PodUsage {
                    tenant: name.parse().expect("a name"),
                    ..pod
                },
                at(now),
            );
        }
        pages
            .write_due(&records, at(now), WriteMode::Changes)
            .await
            .expect("stored");
    }
    assert_eq!(count_minutes(&records, "01").await, 150);

    // The pages were written only when the pods started.
    records
        .blobs()
        .delete_folder("_usage-running/")
        .await
        .expect("deleted");
    assert_eq!(count_minutes(&records, "01").await, 5);
}

#[tokio::test]
async fn a_replica_without_the_turn_stores_only_starts_and_ends_and_those_late() {
    let (records, mut pages) = (open_records().await, UsagePages::default());
    let rounds = [
        ("01T10:01", "01T10:01", PodEnd::Open, 0),
        ("01T10:02", "01T10:02", PodEnd::Open, 2),
        ("01T10:30", "01T10:30", PodEnd::Open, 2),
        ("01T10:40", "01T10:40", PodEnd::Exact, 2),
        ("01T10:41", "01T10:40", PodEnd::Exact, 40),
    ];

    for (now, until, end, minutes) in rounds {
        pages.set_pod(&describe_pod("a", "01T10:00", until, end), at(now));
        pages
            .write_due(&records, at(now), WriteMode::Standby)
            .await
            .expect("stored");
        assert_eq!(count_minutes(&records, "01").await, minutes, "{now}");
    }
}

#[tokio::test]
async fn the_page_of_a_purged_tenant_with_a_running_pod_does_not_return() {
    let (records, mut pages) = (open_records().await, UsagePages::default());
    let pod = describe_pod("kept", "01T10:00", "01T10:01", PodEnd::Open);
    store(&mut pages, &records, &pod).await;
    store(
        &mut pages,
        &records,
        &PodUsage {
            until: at("01T10:30"),
            ..pod.clone()
        },
    )
    .await;

    pages
        .close_pages(
            &records,
            std::slice::from_ref(&pod.tenant),
            WriteMode::Changes,
        )
        .await
        .expect("closed");
    assert_eq!(count_minutes(&records, "01").await, 30);

    task_records::erase_tenant(&records, &pod.tenant)
        .await
        .expect("erased");
    pages
        .write_due(&records, at("01T11:00"), WriteMode::Last)
        .await
        .expect("stored");
    assert_eq!(count_minutes(&records, "01").await, 0);
}
