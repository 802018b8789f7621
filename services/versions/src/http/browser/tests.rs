use axum::{http::Request, response::IntoResponse as _};

use super::*;

/// Returns the address that a request is redirected to. `None` if the API answers it.
async fn find_target(path: &str, accept: &str) -> Option<String> {
    let request = Request::get(path)
        .header("accept", accept)
        .body(())
        .unwrap();
    let refused = ProgramRequest::from_request_parts(&mut request.into_parts().0, &())
        .await
        .err()?;
    Some(
        refused.into_response().headers()["location"]
            .to_str()
            .unwrap()
            .to_owned(),
    )
}

#[tokio::test]
async fn browsers_see_the_web_page_and_programs_the_data() {
    let browser = "text/html,application/xhtml+xml,*/*;q=0.8";
    assert_eq!(
        find_target("/versions", browser).await.as_deref(),
        Some("/releases")
    );
    assert_eq!(
        find_target("/versions?drift=true", browser)
            .await
            .as_deref(),
        Some("/releases?drift=true")
    );
    assert_eq!(find_target("/versions?format=csv", browser).await, None);
    assert_eq!(find_target("/versions", "*/*").await, None);
}
