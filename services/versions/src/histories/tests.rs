use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bytes::Bytes;
use embedded::Database;
use jiff::Timestamp;
use parking_lot::Mutex;
use version_board::{HistoryEntry, Release, ReportEffect, ReportSource, ServiceHistory};

use super::Histories;
use crate::history_store::{CreateOutcome, HistoryStore, ServiceKey};

/// Key of an invalid history.
const INVALID: &str = "_versions/shop/search/000000000001";
/// Makes reads of a blob fail, because the store expects bytes.
const REPLACE_BYTES_BY_TEXT: &str = "UPDATE blobs SET body = 'text' WHERE key = ?1";

fn checkout() -> ServiceKey {
    ServiceKey {
        tenant: "shop".parse().unwrap(),
        service: "checkout".parse().unwrap(),
    }
}

/// Reports to another process that a version was deployed in this hour.
async fn report(blobs: Arc<dyn Blobs>, hour: i64) -> ReportEffect {
    report_to(&Histories::new(HistoryStore::new(blobs)), hour).await
}

async fn report_to(histories: &Histories, hour: i64) -> ReportEffect {
    let release = Some(Release {
        version: Some(hour.to_string()),
        ..Release::default()
    });
    let at = Timestamp::from_second(1_700_000_000 + 3_600 * hour).unwrap();
    let entry = HistoryEntry {
        at,
        release,
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    let insert =
        |history: &mut ServiceHistory| history.insert("pro".parse().unwrap(), entry.clone());
    histories.change(&checkout(), insert).await.unwrap()
}

/// Returns the last reported version.
fn find_version(histories: &Histories) -> Option<String> {
    let (summaries, key) = (histories.summaries(), checkout());
    let known = summaries.get(&key.tenant)?.get(&key.service)?;
    known
        .summary
        .wanted(&"pro".parse().unwrap())?
        .release
        .as_ref()?
        .version
        .clone()
}

/// Moment at which another process reports version 2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RivalReport {
    BeforeCreate,
    AfterCreate,
}

/// Blobs that another process changes while this process creates its first one.
struct ContestedBlobs {
    inner: EmbeddedBlobs,
    /// `None` after the report.
    rival: Mutex<Option<RivalReport>>,
}

#[async_trait]
impl Blobs for ContestedBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        let rival = self.rival.lock().take();
        if rival == Some(RivalReport::BeforeCreate) {
            report(Arc::new(self.inner.clone()), 2).await;
        }
        let created = self.inner.create(key, body).await;
        if rival == Some(RivalReport::AfterCreate) {
            report(Arc::new(self.inner.clone()), 2).await;
        }
        created
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.inner.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        self.inner.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.inner.delete(key).await
    }
}

/// Reports version 1 while another process reports version 2, which is newer.
async fn report_against(rival: RivalReport) -> ReportEffect {
    let inner = EmbeddedBlobs::open(Database::open_temporary().unwrap())
        .await
        .unwrap();
    report(
        Arc::new(ContestedBlobs {
            inner,
            rival: Mutex::new(Some(rival)),
        }),
        1,
    )
    .await
}

#[tokio::test]
async fn an_old_report_that_loses_a_race_is_late() {
    assert_eq!(
        report_against(RivalReport::BeforeCreate).await,
        ReportEffect::Late
    );
}

#[tokio::test]
async fn a_report_that_was_stored_before_a_newer_one_was_current() {
    assert_eq!(
        report_against(RivalReport::AfterCreate).await,
        ReportEffect::Current
    );
}

#[tokio::test]
async fn a_change_is_returned_after_another_history_could_not_be_read() {
    let database = Database::open_temporary().unwrap();
    let blobs = Arc::new(EmbeddedBlobs::open(database.clone()).await.unwrap());
    let store = HistoryStore::new(blobs.clone());
    let outcome = store
        .create_next(&checkout(), 0, &ServiceHistory::default())
        .await
        .unwrap();
    assert_eq!(outcome, CreateOutcome::Created);
    blobs.put(INVALID, Bytes::new()).await.unwrap();
    database
        .write_statement(|tx| tx.execute(REPLACE_BYTES_BY_TEXT, [INVALID]))
        .await
        .unwrap();

    let histories = Histories::new(store);
    // The reads have no fixed order, and the first error ends them.
    let read_one = || async {
        let failed = histories.refresh().await;
        assert!(matches!(failed, Err(Error::Unavailable(_))), "{failed:?}");
        if histories.summaries().is_empty() {
            Err("only the invalid one was read")
        } else {
            Ok(())
        }
    };
    testkit::until("the valid history", Duration::from_secs(60), read_one)
        .await
        .unwrap();
    blobs.put(INVALID, Bytes::new()).await.unwrap();
    assert!(histories.refresh().await.unwrap());
    assert!(!histories.refresh().await.unwrap());
}

#[tokio::test]
async fn reports_after_the_restore_of_an_older_backup_are_shown() {
    let blobs = Arc::new(
        EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    );
    let histories = Histories::new(HistoryStore::new(blobs.clone()));
    for hour in 1..=3 {
        report_to(&histories, hour).await;
    }
    let restore_first = async || {
        for number in 2..=3 {
            blobs
                .delete(&format!("_versions/shop/checkout/{number:012}"))
                .await
                .unwrap();
        }
    };
    restore_first().await;
    assert!(histories.refresh().await.unwrap());
    assert_eq!(find_version(&histories).as_deref(), Some("1"));

    for hour in 2..=3 {
        report_to(&histories, hour).await;
    }
    restore_first().await;
    report_to(&histories, 4).await;
    assert_eq!(find_version(&histories).as_deref(), Some("4"));
}

#[tokio::test]
async fn services_leave_the_board_when_another_process_deletes_their_histories() {
    let blobs = Arc::new(
        EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    );
    let histories = Histories::new(HistoryStore::new(blobs.clone()));
    report_to(&histories, 1).await;
    assert!(!histories.refresh().await.unwrap());
    HistoryStore::new(blobs)
        .delete_tenant(&checkout().tenant)
        .await
        .unwrap();
    assert!(histories.refresh().await.unwrap());
    assert_eq!(find_version(&histories), None);
    assert!(!histories.refresh().await.unwrap());
}
