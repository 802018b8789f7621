//! Behavior that the sandbox and the real API server have in common: one suite for both, without controllers.

mod apply;
mod defaults;
mod delete;
mod refusals;
mod scale;

use std::panic::AssertUnwindSafe;

use futures::{FutureExt, future::BoxFuture};
use kube::Client;

use crate::caller::Caller;

/// Checks one behavior, and panics if it is missing.
type Behavior<'a> = BoxFuture<'a, ()>;

/// Checks all behaviors in one namespace. Panics only at the end, so that every missing one is reported.
pub async fn check_all(client: Client, namespace: &str) {
    let caller = Caller::new(client, namespace).await;
    let mut failed = 0;
    for part in [
        apply::list_behaviors,
        defaults::list_behaviors,
        refusals::list_behaviors,
        scale::list_behaviors,
        delete::list_behaviors,
    ] {
        for behavior in part(&caller) {
            failed += usize::from(AssertUnwindSafe(behavior).catch_unwind().await.is_err());
        }
    }
    assert_eq!(failed, 0, "missing behaviors; see the panics above");
}
