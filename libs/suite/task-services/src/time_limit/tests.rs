use std::future::pending;

use super::*;

#[tokio::test(start_paused = true)]
async fn the_error_names_a_server_that_does_not_answer() {
    let error = limit_time(TaskServer::Redis, pending::<Result<(), Error>>())
        .await
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "redis for tasks: not finished within 15 s"
    );
    assert_eq!(limit_time(TaskServer::Redis, async { Ok(1) }).await, Ok(1));
}
