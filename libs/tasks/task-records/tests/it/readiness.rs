use std::sync::Arc;

use blobs::{Error, object::ObjectBlobs};
use task_records::Records;
use testkit::S3;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn records_without_a_bucket_are_not_ready() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let blobs = ObjectBlobs::open("s3://never-created", &testkit_blobs::options(server))
        .expect("valid options");
    let ready = Records::new(Arc::new(blobs)).check_ready().await;
    assert!(matches!(ready, Err(Error::Unavailable(_))), "{ready:?}");
}
