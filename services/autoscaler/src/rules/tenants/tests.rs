use std::sync::Arc;

use blobs::{Blobs as _, embedded::EmbeddedBlobs};
use bootstrap::Access;
use embedded::Database;
use task_records::Records;

use super::*;

/// Key of the record that names the tenant of the namespace `shop`.
const CLAIM: &str = "_access/namespaces/shop/000001";

#[tokio::test]
async fn a_limit_that_cannot_be_read_at_first_applies_soon_after() {
    let database = Database::open_temporary().expect("a database");
    let blobs = Arc::new(EmbeddedBlobs::open(database).await.expect("tables"));
    let (records, tenant) = (
        Records::new(blobs.clone()),
        Tenant {
            max_replicas: 500,
            ..Tenant::local()
        },
    );
    let access = Access::allow_local(records.clone(), tenant);
    let (context, mut limits) = (
        RecordsContext::with_records("autoscaler", records, access),
        TenantLimits::default(),
    );
    blobs.put(CLAIM, "damaged".into()).await.expect("stored");
    assert_eq!(
        limits.find_max_replicas(&context, "shop").await,
        Tenant::local().max_replicas
    );
    blobs
        .put(CLAIM, r#"{"tenant": "local"}"#.into())
        .await
        .expect("stored");
    let repaired = Instant::now();
    while limits.find_max_replicas(&context, "shop").await != 500 {
        assert!(
            repaired.elapsed() < MAX_AGE,
            "the default limit still applies"
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    testkit::assert_in_time("reading the limit again", repaired.elapsed(), MAX_AGE / 2);
}
