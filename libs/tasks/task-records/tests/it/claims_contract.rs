//! Tests of claims of names, idempotency keys and namespaces that every store has to pass.

use std::sync::Arc;

use blobs::Blobs;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use task_model::{TaskId, Tenant, TenantName};
use task_records::{CLAIM_TAKEOVER_AGE, IdempotencyClaim, NameClaim, NamespaceClaim, Records};

use crate::records_contract::{name, tenant};

type Store = Arc<dyn Blobs>;

pub async fn a_name_has_one_holder(store: Store) {
    let (records, [a, b]) = (Records::new(store), [TaskId::new(), TaskId::new()]);
    let claim = |id| records.claim_name_of("demo", id);
    assert_eq!(claim(a).await, NameClaim::Claimed);
    assert_eq!(claim(a).await, NameClaim::Claimed);
    assert_eq!(claim(b).await, NameClaim::Taken(a));
    assert_eq!(records.claim_name_of("demo-2", b).await, NameClaim::Claimed);
    assert_eq!(
        records
            .names()
            .find_name_holder(&tenant(), &name("demo"))
            .await
            .expect("a read"),
        Some(a)
    );
}

/// Shorter versions of the calls in these tests.
trait Claims {
    async fn claim_name_of(&self, text: &str, id: TaskId) -> NameClaim;
    async fn take_over_from(&self, from: TaskId, id: TaskId) -> NameClaim;
}

impl Claims for Records {
    async fn claim_name_of(&self, text: &str, id: TaskId) -> NameClaim {
        self.names()
            .claim_name(&tenant(), &name(text), id)
            .await
            .expect("an answer")
    }

    async fn take_over_from(&self, from: TaskId, id: TaskId) -> NameClaim {
        self.names()
            .take_over_name(&tenant(), &name("demo"), from, id)
            .await
            .expect("an answer")
    }
}

pub async fn a_name_can_only_be_taken_over_from_its_last_holder(store: Store) {
    let (records, [a, b, c]) = (
        Records::new(store),
        [TaskId::new(), TaskId::new(), TaskId::new()],
    );
    records.claim_name_of("demo", a).await;
    assert_eq!(records.take_over_from(a, b).await, NameClaim::Claimed);
    assert_eq!(records.take_over_from(a, c).await, NameClaim::Taken(b));
    assert_eq!(records.claim_name_of("demo", a).await, NameClaim::Taken(b));
    assert_eq!(records.take_over_from(b, a).await, NameClaim::Claimed);
    // A claim can be taken over only if there is no newer one.
    let last = records
        .names()
        .find_last_claim(&tenant(), &name("demo"))
        .await
        .expect("a read")
        .expect("claimed")
        .0;
    assert!(
        !records
            .names()
            .take_over_claim(&tenant(), &name("demo"), last - 1, b)
            .await
            .expect("an answer")
    );
    assert!(
        records
            .names()
            .take_over_claim(&tenant(), &name("demo"), last, c)
            .await
            .expect("an answer")
    );
    assert_eq!(records.claim_name_of("demo", b).await, NameClaim::Taken(c));
}

pub async fn one_of_many_concurrent_claims_gets_the_name(store: Store) {
    let records = Records::new(store);
    let first = TaskId::new();
    records.claim_name_of("demo", first).await;
    let ids: Vec<_> = (0..6).map(|_| TaskId::new()).collect();
    let claims = join_all(ids.iter().map(|id| records.take_over_from(first, *id))).await;
    let holder = records
        .names()
        .find_name_holder(&tenant(), &name("demo"))
        .await
        .expect("a read")
        .expect("a holder");
    for (id, claim) in ids.iter().zip(claims) {
        let expected = if *id == holder {
            NameClaim::Claimed
        } else {
            NameClaim::Taken(holder)
        };
        assert_eq!(claim, expected);
    }
}

pub async fn an_idempotency_key_identifies_its_request(store: Store) {
    let (records, [a, b]) = (Records::new(store), [TaskId::new(), TaskId::new()]);
    let ask = |key: &'static str, body: &'static str, id, n| {
        let records = records.clone();
        async move {
            records
                .idempotency()
                .claim_key(&tenant(), key, body, id, n)
                .await
                .expect("an answer")
        }
    };
    assert_eq!(ask("aa", "b0", a, 3).await, IdempotencyClaim::New);
    assert_eq!(
        ask("aa", "b0", b, 1).await,
        IdempotencyClaim::Same { id: a, revision: 3 }
    );
    assert_eq!(ask("aa", "b1", b, 1).await, IdempotencyClaim::OtherRequest);
    assert_eq!(ask("ab", "b1", b, 1).await, IdempotencyClaim::New);
}

pub async fn an_expired_idempotency_key_is_free_for_one_of_many_requests(store: Store) {
    let (records, tenant, old) = (Records::new(store.clone()), tenant(), TaskId::new());
    let claim = |id| records.idempotency().claim_key(&tenant, "aa", "b0", id, 1);
    let earlier = IdempotencyClaim::Same {
        id: old,
        revision: 1,
    };
    // Records of earlier versions have no time.
    let mut record = json!({ "body": "b0", "task": old, "revision": 1 });
    for age in [None, Some(SignedDuration::from_hours(23))] {
        if let Some(age) = age {
            record["created"] = json!(Timestamp::now() - age);
        }
        store
            .put("acme/idempotency/aa", record.to_string().into())
            .await
            .expect("a put");
        assert_eq!(claim(TaskId::new()).await.expect("an answer"), earlier);
    }
    record["created"] = json!(Timestamp::now() - SignedDuration::from_hours(25));
    store
        .put("acme/idempotency/aa", record.to_string().into())
        .await
        .expect("a put");
    let ids: Vec<_> = (0..6).map(|_| TaskId::new()).collect();
    let claims = join_all(ids.iter().map(|id| claim(*id))).await;
    let claims: Vec<_> = claims
        .into_iter()
        .map(|claim| claim.expect("an answer"))
        .collect();
    let first = ids[claims
        .iter()
        .position(|claim| *claim == IdempotencyClaim::New)
        .expect("a first request")];
    for (id, claim) in ids.iter().zip(claims) {
        let expected = if *id == first {
            IdempotencyClaim::New
        } else {
            IdempotencyClaim::Same {
                id: first,
                revision: 1,
            }
        };
        assert_eq!(claim, expected);
    }
}

fn tenant_with(name: &str, namespaces: &[&str]) -> Tenant {
    let namespaces = namespaces.iter().map(|n| (*n).to_owned()).collect();
    Tenant {
        name: name.parse().expect("a label"),
        namespaces,
        every_namespace: false,
        ..Tenant::local()
    }
}

pub async fn a_namespace_has_one_tenant(store: Store) {
    let (records, now) = (Records::new(store), Timestamp::now());
    let (a, b) = (tenant_with("a", &["shared"]), tenant_with("b", &[]));
    let claim = |tenant: &TenantName| {
        let (records, tenant) = (records.clone(), tenant.clone());
        async move {
            records
                .namespaces()
                .claim_namespace("shared", &tenant, now)
                .await
                .expect("an answer")
        }
    };
    assert_eq!(claim(&a.name).await, NamespaceClaim::Claimed);
    assert_eq!(claim(&a.name).await, NamespaceClaim::Kept);
    assert_eq!(
        claim(&b.name).await,
        NamespaceClaim::BeingClaimed(a.name.clone())
    );
    records.access().put_tenant(&a).await.expect("a put");
    assert_eq!(claim(&b.name).await, NamespaceClaim::Taken(a.name.clone()));
    records
        .namespaces()
        .release_namespace("shared", &b.name)
        .await
        .expect("done");
    assert_eq!(
        records
            .namespaces()
            .find_namespace_holder("shared")
            .await
            .expect("a read"),
        Some(a.name.clone())
    );
    records
        .namespaces()
        .release_namespace("shared", &a.name)
        .await
        .expect("done");
    assert_eq!(claim(&b.name).await, NamespaceClaim::Claimed);
}

pub async fn a_claim_without_a_tenants_record_can_be_taken_over(store: Store) {
    let (records, now) = (Records::new(store), Timestamp::now());
    let (a, b) = (tenant_with("a", &["shared"]), tenant_with("b", &["shared"]));
    records
        .namespaces()
        .claim_namespace("shared", &a.name, now)
        .await
        .expect("an answer");
    let later = now + CLAIM_TAKEOVER_AGE + CLAIM_TAKEOVER_AGE;
    let claim = records
        .namespaces()
        .claim_namespace("shared", &b.name, later)
        .await
        .expect("an answer");
    assert_eq!(claim, NamespaceClaim::Claimed);
    records.access().put_tenant(&b).await.expect("a put");
    // Claims with a tenant's record do not expire.
    let claim = records
        .namespaces()
        .claim_namespace("shared", &a.name, later + CLAIM_TAKEOVER_AGE * 9)
        .await
        .expect("an answer");
    assert_eq!(claim, NamespaceClaim::Taken(b.name));
}

pub async fn one_of_many_concurrent_claims_gets_the_namespace(store: Store) {
    let (records, now) = (Records::new(store), Timestamp::now());
    let names: Vec<TenantName> = (0..8)
        .map(|n| format!("t{n}").parse().expect("a label"))
        .collect();
    let claims = join_all(
        names
            .iter()
            .map(|name| records.namespaces().claim_namespace("shared", name, now)),
    )
    .await;
    let won = claims
        .into_iter()
        .filter(|c| matches!(c, Ok(NamespaceClaim::Claimed)))
        .count();
    assert_eq!(won, 1);
}

pub async fn the_only_key_of_a_storage_stays_with_its_first_tenant(store: Store) {
    let records = Records::new(store);
    let mut answers = Vec::new();
    for name in ["first", "second", "first"] {
        let tenant = name.parse().expect("a label");
        answers.push(
            records
                .shared_storage()
                .claim(&tenant)
                .await
                .expect("an answer"),
        );
    }
    assert_eq!(answers, [true, false, true]);
}
