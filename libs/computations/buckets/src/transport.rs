//! Sends the requests of `object_store`, and handles three cases for it: slow uploads, odd keys, and Google's
//! decompression.

use std::time::Duration;

use object_store::{
    ClientOptions, HeaderValue,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpService, ReqwestConnector,
    },
};

use crate::{
    attempts::MAX_SILENCE,
    listing::{ListRequest, take_odd_keys},
};

/// Bytes per second that an upload has to reach. The store is silent during it, and buffers hide its progress. TCP
/// notices a dead line much sooner.
const MIN_UPLOAD_RATE: u64 = 2 << 10;

#[derive(Debug)]
pub(crate) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let connect = |options: &ClientOptions| ReqwestConnector::default().connect(options);
        let reader = connect(&options.clone().with_read_timeout(MAX_SILENCE))?;
        Ok(HttpClient::new(Transport {
            reader,
            writer: connect(options)?,
        }))
    }
}

#[derive(Debug)]
struct Transport {
    reader: HttpClient,
    /// Has no time limit, because that of `reader` also runs while a body is sent.
    writer: HttpClient,
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.method() == "PUT" {
            let limit = MAX_SILENCE
                + Duration::from_secs(request.body().content_length() as u64 / MIN_UPLOAD_RATE);
            let sent = async { read_whole(self.writer.execute(request).await?).await };
            let response = tokio::time::timeout(limit, sent).await.map_err(|_| {
                HttpError::new(
                    HttpErrorKind::Timeout,
                    std::io::Error::from(std::io::ErrorKind::TimedOut),
                )
            })??;
            return Ok(response.map(Into::into));
        }

        let response = self.reader.execute(request.clone()).await?;
        if request.extensions().get::<ListRequest>().is_some() && response.status().is_success() {
            let (mut head, page) = read_whole(response).await?.into_parts();
            let (page, odd_keys) = take_odd_keys(&page);
            head.extensions.insert(odd_keys);
            return Ok(HttpResponse::from_parts(head, page.into()));
        }

        // Google unpacks such an object unless it is asked not to. It would then differ from its listing.
        let is_stored_packed = response
            .headers()
            .get("x-goog-stored-content-encoding")
            .is_some_and(|name| name == "gzip");
        if is_stored_packed && !response.headers().contains_key("content-encoding") {
            let mut request = request;
            request
                .headers_mut()
                .insert("accept-encoding", HeaderValue::from_static("gzip"));
            return self.reader.execute(request).await;
        }

        Ok(response)
    }
}

async fn read_whole(response: HttpResponse) -> Result<http::Response<String>, HttpError> {
    let (head, body) = response.into_parts();
    Ok(http::Response::from_parts(
        head,
        String::from_utf8_lossy(&body.bytes().await?).into_owned(),
    ))
}
