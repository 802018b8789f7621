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
    pages.write_due(records, pod.until, false).await.expect("stored");
}

async fn count_minutes(records: &Records, day: &str) -> i64 {
    let pods = records.read_usage(find_day(at(&format!("{day}T00:00"))), None).await.expect("read");
    pods.iter().map(|pod| pod.until.duration_since(pod.from).as_mins()).sum()
}

async fn open_records() -> Records {
    let database = embedded::Database::open_temporary().expect("opens");
    Records::new(Arc::new(blobs::embedded::EmbeddedBlobs::open(database).await.expect("opens")))
}

#[tokio::test]
async fn a_pod_counts_once_on_each_day_through_restarts_and_with_two_replicas() {
    let records = open_records().await;
    let [mut killed, mut second, mut restarted] = [(); 3].map(|()| UsagePages::default());
    store(&mut killed, &records, &describe_pod("a", "01T23:00", "01T23:30", PodEnd::Open)).await;
    assert_eq!(count_minutes(&records, "01").await, 30);
    // This replica hears of the end late.
    store(&mut second, &records, &describe_pod("a", "01T23:00", "02T02:02", PodEnd::Open)).await;
    for _ in 0..2 {
        store(&mut restarted, &records, &describe_pod("a", "01T23:00", "02T02:00", PodEnd::Exact)).await;
    }
    assert_eq!([count_minutes(&records, "01").await, count_minutes(&records, "02").await], [60, 120]);
}

#[tokio::test]
async fn full_pages_keep_their_pods() {
    let (records, mut pages) = (open_records().await, UsagePages::default());
    store(&mut pages, &records, &describe_pod("long", "01T10:00", "01T10:01", PodEnd::Open)).await;
    for number in 0..450 {
        pages.set_pod(&describe_pod(&number.to_string(), "01T10:00", "01T10:01", PodEnd::Exact), at("01T10:01"));
        if number % 50 == 49 {
            pages.write_due(&records, at("01T10:01"), false).await.expect("stored");
        }
    }
    store(&mut pages, &records, &describe_pod("long", "01T10:00", "01T11:00", PodEnd::Exact)).await;
    assert_eq!(count_minutes(&records, "01").await, 450 + 60);
    assert_eq!(pages.0.values().map(|page| page.pods.len()).sum::<usize>(), 51);
}
