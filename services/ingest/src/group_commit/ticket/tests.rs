use std::time::Duration;

use super::*;

#[tokio::test]
async fn all_requests_get_the_first_result() {
    let ticket = Arc::new(BatchTicket::default());
    let waiting: Vec<_> = (0..100)
        .map(|_| tokio::spawn(ticket.clone().wait()))
        .collect();
    tokio::task::yield_now().await;
    ticket.resolve(BatchOutcome::Unknown);
    ticket.resolve(BatchOutcome::Confirmed);
    for request in waiting {
        assert_eq!(request.await.unwrap(), BatchOutcome::Unknown);
    }
    assert_eq!(ticket.wait().await, BatchOutcome::Unknown);
}

#[tokio::test]
async fn polling_again_does_not_register_twice() {
    let ticket = Arc::new(BatchTicket::default());
    let mut wait = ticket.clone().wait();
    for _ in 0..10 {
        let polled = tokio::time::timeout(Duration::from_millis(1), &mut wait).await;
        assert!(polled.is_err());
    }
    assert_eq!(ticket.waiting.lock().len(), 1);
    ticket.resolve(BatchOutcome::Confirmed);
    assert_eq!(wait.await, BatchOutcome::Confirmed);
}
