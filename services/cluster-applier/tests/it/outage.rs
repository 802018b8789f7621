//! Outages of a cluster.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};
use std::time::Duration;

use apply_engine::{Engine, Limits};
use cluster_applier::Clusters;
use http::{Request, Response, StatusCode};
use kube::{Client, client::Body};
use task_model::State;

use crate::world::{World, job, short_deadline};

/// Replaces the cluster by one that answers 503 while the returned flag is set.
fn make_cluster_unreliable(world: &mut World) -> Arc<AtomicBool> {
    let (away, client) = (Arc::<AtomicBool>::default(), world.client.clone());
    let is_away = Arc::clone(&away);
    let service = tower::service_fn(move |request: Request<Body>| {
        let (client, is_away) = (client.clone(), is_away.load(Relaxed));
        async move {
            if is_away {
                let mut answer = Response::new(Body::empty());
                *answer.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
                return Ok(answer);
            }
            client.send(request).await
        }
    });
    world.clusters = Clusters::single(Engine::new(
        Client::new(service, "default"),
        Limits::default(),
    ));
    away
}

#[tokio::test]
async fn an_outage_does_not_fail_a_job_that_runs_longer_than_the_deadline() {
    let mut world = World::without_service().await;
    let away = make_cluster_unreliable(&mut world);
    world.start_replica();
    world
        .submit_revision(1, short_deadline(), &[job("long", "24s")])
        .await;
    world
        .wait_for_status(|status| {
            status
                .objects
                .iter()
                .any(|object| object.message.ends_with("running"))
        })
        .await;
    away.store(true, Relaxed);
    // The outage lasts longer than the deadline (5 s), and longer than a step retries (12 s).
    tokio::time::sleep(Duration::from_secs(14)).await;
    away.store(false, Relaxed);
    world.wait_for_state(1, State::Done).await;
}
