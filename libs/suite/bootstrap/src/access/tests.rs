use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use async_trait::async_trait;
use axum::body::Bytes;
use blobs::{BlobEntry, Blobs, embedded::EmbeddedBlobs};
use embedded::Database;
use jiff::ToSpan;
use testkit_base::await_within;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::*;

async fn create_records() -> Records {
    let database = Database::open_temporary().expect("a database in memory");
    Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ))
}

async fn records_with_tenant() -> (Records, TenantName) {
    let records = create_records().await;
    let name: TenantName = "acme".parse().expect("label");
    records
        .access()
        .put_tenant(&Tenant {
            name: name.clone(),
            ..Tenant::local()
        })
        .await
        .expect("stored");
    (records, name)
}

fn bearer(secret: &Secret) -> String {
    format!("Bearer {}", secret.expose())
}

#[tokio::test]
async fn a_token_acts_for_its_tenant() {
    let (records, tenant) = records_with_tenant().await;
    let (token, secret) = issue_token(tenant.clone(), [Scope::Read], None, String::new());
    records.access().put_token(&token).await.expect("stored");
    let access = Access::require_tokens(records, &Secret::default());
    let caller = access
        .authenticate(Some(&bearer(&secret)))
        .await
        .expect("known");
    assert_eq!((&caller.tenant.name, &caller.actor), (&tenant, &token.id));
    assert!(caller.require_scope(Scope::Read).is_ok());
    assert_eq!(
        caller
            .require_scope(Scope::Write)
            .expect_err("refused")
            .status()
            .as_u16(),
        403
    );
}

#[tokio::test]
async fn a_wrong_or_expired_token_is_refused() {
    let (records, tenant) = records_with_tenant().await;
    let (_, unknown) = issue_token(tenant.clone(), [Scope::Read], None, String::new());
    let past = Timestamp::now().checked_sub(1.second()).expect("a time");
    let (ended, ended_secret) = issue_token(tenant, [Scope::Read], Some(past), String::new());
    records.access().put_token(&ended).await.expect("stored");
    let swapped = unknown
        .expose()
        .replacen(&unknown.expose()[4..16], &ended.id, 1);
    let access = Access::require_tokens(records, &Secret::default());
    for wrong in [
        bearer(&unknown),
        bearer(&ended_secret),
        format!("Bearer {swapped}"),
        "Basic x".into(),
    ] {
        assert!(matches!(
            access.authenticate(Some(&wrong)).await,
            Err(AccessError::Unknown)
        ));
    }
    for missing in [None, Some("Bearer"), Some("Bearer ")] {
        assert!(matches!(
            access.authenticate(missing).await,
            Err(AccessError::Missing)
        ));
    }
}

#[tokio::test]
async fn an_open_stream_loses_access_when_its_token_is_revoked() {
    let (records, tenant) = records_with_tenant().await;
    let (token, secret) = issue_token(tenant, [Scope::Read], None, String::new());
    records.access().put_token(&token).await.expect("stored");
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let header = HeaderValue::try_from(bearer(&secret)).expect("text");
    assert!(
        access
            .recheck_token(Some(&header), Scope::Read)
            .await
            .is_ok()
    );
    assert!(matches!(
        access.recheck_token(Some(&header), Scope::Write).await,
        Err(AccessError::Unknown)
    ));
    records
        .access()
        .delete_token(&token.id)
        .await
        .expect("deleted");
    access.refresh();
    assert!(matches!(
        access.recheck_token(Some(&header), Scope::Read).await,
        Err(AccessError::Unknown)
    ));
}

#[tokio::test]
async fn without_tokens_the_caller_is_the_local_tenant_and_a_wrong_token_is_still_refused() {
    let access = Access::allow_local(create_records().await, Tenant::local());
    let caller = access
        .authenticate(None)
        .await
        .expect("this computer's user");
    assert_eq!(caller.tenant.name.as_str(), "local");
    assert!(
        access.authenticate(Some("Bearer")).await.is_ok(),
        "an empty token is none"
    );
    assert!(access.authenticate(Some("Bearer mrt_0_1")).await.is_err());
}

#[tokio::test]
async fn the_configured_administrator_cannot_run_tasks() {
    let (_, secret) = issue_token("any".parse().expect("label"), [], None, String::new());
    let access = Access::require_tokens(create_records().await, &secret);
    let caller = access
        .authenticate(Some(&bearer(&secret)))
        .await
        .expect("configured");
    assert!(
        caller.require_scope(Scope::Admin).is_ok() && caller.require_scope(Scope::Write).is_err()
    );
    assert!(!caller.tenant.owns_namespace("default"));
}

#[test]
fn text_in_another_format_is_not_a_token() {
    let (_, secret) = issue_token("any".parse().expect("label"), [], None, String::new());
    assert!(is_token(&secret));
    assert!(
        !is_token(&"mrt_0_1".into())
            && !is_token(&"secret".into())
            && !is_token(&Secret::default())
    );
}

/// Store that can be switched off.
struct SwitchableStore {
    store: EmbeddedBlobs,
    is_off: AtomicBool,
    is_full: AtomicBool,
    /// Notified when a call fails.
    failed: Notify,
    reads: AtomicUsize,
    lists: AtomicUsize,
}

impl SwitchableStore {
    async fn open() -> Arc<Self> {
        let database = Database::open_temporary().expect("a database in memory");
        let store = EmbeddedBlobs::open(database).await.expect("tables");
        Arc::new(Self {
            store,
            is_off: AtomicBool::new(false),
            is_full: AtomicBool::new(false),
            failed: Notify::new(),
            reads: 0.into(),
            lists: 0.into(),
        })
    }

    fn store(&self) -> Result<&EmbeddedBlobs, blobs::Error> {
        if self.is_off.load(Ordering::SeqCst) {
            self.failed.notify_one();
            return Err(blobs::Error::Unavailable("switched off".to_owned()));
        }
        Ok(&self.store)
    }
}

#[async_trait]
impl Blobs for SwitchableStore {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, blobs::Error> {
        self.store()?.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), blobs::Error> {
        if self.is_full.load(Ordering::SeqCst) {
            return Err(blobs::Error::Unavailable("full".to_owned()));
        }
        self.store()?.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, blobs::Error> {
        self.reads.fetch_add(1, Ordering::SeqCst);
        tokio::task::yield_now().await;
        self.store()?.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, blobs::Error> {
        self.lists.fetch_add(1, Ordering::SeqCst);
        self.store()?.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), blobs::Error> {
        self.store()?.delete(key).await
    }
}

/// Waits for a complete read that begins after now.
async fn wait_for_read(access: &Access) {
    let now = Instant::now();
    let complete_read = async {
        while !access.0.read_history.is_complete_since(now) {
            access.0.read_history.request_read();
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    await_within("a complete read", Duration::from_secs(30), complete_read).await;
}

#[tokio::test]
async fn tokens_stay_valid_and_revoked_ones_stay_refused_while_blob_storage_is_down() {
    let store = SwitchableStore::open().await;
    let records = Records::new(store.clone());
    let tenant = Tenant {
        name: "acme".parse().expect("label"),
        ..Tenant::local()
    };
    records.access().put_tenant(&tenant).await.expect("stored");
    let issued =
        [(); 2].map(|()| issue_token(tenant.name.clone(), [Scope::Ballots], None, String::new()));
    for (token, _) in &issued {
        records.access().put_token(token).await.expect("stored");
    }
    let [(_, unused), (revoked_token, revoked)] = &issued;
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let stop = CancellationToken::new();
    let following = tokio::spawn({
        let (access, stop) = (access.clone(), stop.clone());
        async move { access.follow_records(&stop).await }
    });
    assert!(access.authenticate(Some(&bearer(revoked))).await.is_ok());
    records
        .access()
        .delete_token(&revoked_token.id)
        .await
        .expect("deleted");
    wait_for_read(&access).await;
    store.is_off.store(true, Ordering::SeqCst);
    assert_eq!(
        access
            .authenticate(Some(&bearer(unused)))
            .await
            .expect("known")
            .tenant
            .name,
        tenant.name
    );
    assert!(matches!(
        access.authenticate(Some(&bearer(revoked))).await,
        Err(AccessError::Unknown)
    ));
    // Nobody can know whether this new token exists.
    let (_, new) = issue_token(tenant.name.clone(), [Scope::Ballots], None, String::new());
    assert!(matches!(
        access.authenticate(Some(&bearer(&new))).await,
        Err(AccessError::Records(_))
    ));
    // Values that this process has changed itself must be read again.
    access.refresh();
    assert!(matches!(
        access.authenticate(Some(&bearer(unused))).await,
        Err(AccessError::Records(_))
    ));
    store.is_off.store(false, Ordering::SeqCst);
    assert!(access.authenticate(Some(&bearer(unused))).await.is_ok());
    stop.cancel();
    following.await.expect("it ends");
}

#[tokio::test]
async fn a_followed_log_ends_when_its_token_is_revoked_but_not_in_an_outage() {
    let store = SwitchableStore::open().await;
    let records = Records::new(store.clone());
    let tenant = Tenant {
        name: "acme".parse().expect("label"),
        ..Tenant::local()
    };
    records.access().put_tenant(&tenant).await.expect("stored");
    let (token, secret) = issue_token(tenant.name, [Scope::Read], None, String::new());
    records.access().put_token(&token).await.expect("stored");
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let header = HeaderValue::try_from(bearer(&secret)).expect("text");
    store.is_off.store(true, Ordering::SeqCst);
    // The second check begins only if the first one did not end the log.
    let two_checks = async {
        store.failed.notified().await;
        store.failed.notified().await;
    };
    tokio::select! {
        () = access.wait_for_refusal(Some(&header), Scope::Read) => panic!("the outage ended the log"),
        () = two_checks => {}
    }
    store.is_off.store(false, Ordering::SeqCst);
    assert!(
        access
            .recheck_token(Some(&header), Scope::Read)
            .await
            .is_ok()
    );
    records
        .access()
        .delete_token(&token.id)
        .await
        .expect("deleted");
    access.refresh();
    let refusal = access.wait_for_refusal(Some(&header), Scope::Read);
    await_within("the refusal", Duration::from_secs(30), refusal).await;
}

#[tokio::test]
async fn an_invalid_record_does_not_prevent_a_complete_read() {
    let records = create_records().await;
    for key in ["_access/tokens/broken", "_access/tenants/broken"] {
        records
            .blobs()
            .put(key, Bytes::from_static(b"{}"))
            .await
            .expect("stored");
    }
    let access = Access::require_tokens(records, &Secret::default());
    let stop = CancellationToken::new();
    let reading = async {
        wait_for_read(&access).await;
        stop.cancel();
    };
    tokio::join!(access.follow_records(&stop), reading);
}

#[tokio::test]
async fn a_changed_tenant_takes_effect_after_the_next_read() {
    let (records, name) = records_with_tenant().await;
    let (token, secret) = issue_token(name.clone(), [Scope::Read], None, String::new());
    records.access().put_token(&token).await.expect("stored");
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let stop = CancellationToken::new();
    let following = access.follow_records(&stop);
    let changing = async {
        for namespace in ["one", "two", "three"] {
            let (name, namespaces) = (name.clone(), vec![namespace.into()]);
            let changed = Tenant {
                name,
                namespaces,
                every_namespace: false,
                ..Tenant::local()
            };
            records.access().put_tenant(&changed).await.expect("stored");
            wait_for_read(&access).await;
            let caller = access
                .authenticate(Some(&bearer(&secret)))
                .await
                .expect("known");
            assert!(caller.tenant.owns_namespace(namespace), "{namespace}");
        }
        stop.cancel();
    };
    tokio::join!(following, changing);
}

/// Returns a store with a tenant and its token, whose changes were announced long ago.
async fn open_store_with_token() -> (Arc<SwitchableStore>, Token, String) {
    let store = SwitchableStore::open().await;
    let records = Records::new(store.clone());
    let (token, secret) = issue_token(Tenant::local().name, [Scope::Ballots], None, String::new());
    records
        .access()
        .put_tenant(&Tenant::local())
        .await
        .expect("stored");
    records.access().put_token(&token).await.expect("stored");

    store
        .put(
            task_records::ACCESS_CHANGES.key,
            blobs::json::encode(&Timestamp::UNIX_EPOCH),
        )
        .await
        .expect("stored");
    store.reads.store(0, Ordering::SeqCst);
    (store, token, bearer(&secret))
}

#[tokio::test]
async fn concurrent_requests_share_the_reads_of_their_token_and_tenant() {
    let (store, _, header) = open_store_with_token().await;
    let access = Access::require_tokens(Records::new(store.clone()), &Secret::default());

    futures::future::try_join_all((0..20).map(|_| access.authenticate(Some(&header))))
        .await
        .expect("known");
    assert_eq!(store.reads.load(Ordering::SeqCst), 2);
}

/// Starts a follower, and waits until it expects no further change.
async fn start_idle_follower(records: &Records) -> Access {
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let follower = access.clone();
    tokio::spawn(async move { follower.follow_records(&CancellationToken::new()).await });

    wait_for_read(&access).await;
    tokio::time::pause();
    tokio::time::advance(blobs::ChangeMark::CHANGE_TIME).await;
    tokio::time::resume();
    wait_for_read(&access).await;
    access
}

#[tokio::test]
async fn an_idle_follower_lists_nothing_and_still_notices_a_revocation() {
    let (store, token, header) = open_store_with_token().await;
    let records = Records::new(store.clone());
    let access = start_idle_follower(&records).await;

    let lists = store.lists.load(Ordering::SeqCst);
    wait_for_read(&access).await;
    assert_eq!(store.lists.load(Ordering::SeqCst), lists);

    // Only values that the last check has confirmed are used from now on.
    access.refresh();
    wait_for_read(&access).await;
    store.is_off.store(true, Ordering::SeqCst);
    assert!(access.authenticate(Some(&header)).await.is_ok());
    store.is_off.store(false, Ordering::SeqCst);

    records
        .access()
        .delete_token(&token.id)
        .await
        .expect("deleted");
    wait_for_read(&access).await;
    assert!(matches!(
        access.authenticate(Some(&header)).await,
        Err(AccessError::Unknown)
    ));
}

#[tokio::test]
async fn every_revocation_takes_effect_while_the_store_is_full() {
    let (store, token, header) = open_store_with_token().await;
    let records = Records::new(store.clone());
    store.is_full.store(true, Ordering::SeqCst);
    records
        .access()
        .delete_token("earlier")
        .await
        .expect("deleted");
    let access = start_idle_follower(&records).await;
    assert!(access.authenticate(Some(&header)).await.is_ok());

    records
        .access()
        .delete_token(&token.id)
        .await
        .expect("deleted");
    wait_for_read(&access).await;
    assert!(matches!(
        access.authenticate(Some(&header)).await,
        Err(AccessError::Unknown)
    ));
}
