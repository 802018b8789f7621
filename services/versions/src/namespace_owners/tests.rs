use std::sync::Arc;

use blobs::{Blobs, embedded::EmbeddedBlobs};
use bytes::Bytes;
use embedded::Database;
use jiff::Timestamp;
use parking_lot::RwLock;
use task_model::{Tenant, TenantName};
use task_records::Records;

use super::{NamespaceOwners, refresh_owners};

#[tokio::test]
async fn a_tenant_with_an_invalid_record_keeps_its_namespaces() {
    let blobs = Arc::new(
        EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    );
    let records = Records::new(blobs.clone());
    for name in ["shop", "other"] {
        let (name, namespace): (TenantName, _) = (name.parse().unwrap(), format!("{name}-pro"));
        records
            .namespaces()
            .claim_namespace(&namespace, &name, Timestamp::now())
            .await
            .unwrap();
        let tenant = Tenant {
            name,
            namespaces: vec![namespace],
            every_namespace: false,
            ..Tenant::local()
        };
        records.access().put_tenant(&tenant).await.unwrap();
    }
    blobs
        .put("_access/tenants/other", Bytes::from_static(b"{}"))
        .await
        .unwrap();
    let owners = RwLock::new(NamespaceOwners::new(false));
    assert!(refresh_owners(&owners, &records).await.unwrap());
    for (namespace, owner) in [
        ("shop-pro", "shop"),
        ("other-pro", "other"),
        ("free", "platform"),
    ] {
        assert_eq!(owners.read().find_owner(namespace).unwrap().as_str(), owner);
    }
}
