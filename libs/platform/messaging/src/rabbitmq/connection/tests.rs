use super::*;

#[tokio::test(start_paused = true)]
async fn consumers_still_wait_for_the_broker_after_an_outage_of_a_day() {
    let (_supervisor, state) = watch::channel(ConnectionState::Down("refused".into()));
    let (broken, _reports) = mpsc::channel(1);
    let supervised = SupervisedConnection {
        state,
        broken,
        _stop: CancellationToken::new().drop_guard(),
    };
    assert!(
        timeout(
            Duration::from_secs(24 * 3600),
            supervised.wait_for_connection()
        )
        .await
        .is_err()
    );
}
