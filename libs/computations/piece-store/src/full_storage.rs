//! Recognizes a storage that is full. `object_store` would repeat such a request for minutes, like any error 5xx.

use std::io;

use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpService, ReqwestConnector,
    },
};

/// Message of the error.
pub const STORAGE_FULL: &str =
    "the storage for tasks is full; delete computations, or ask an administrator to enlarge it";
/// Status of versitygw and MinIO.
const INSUFFICIENT_STORAGE: u16 = 507;
/// Code of Ceph, and of versitygw for a quota of its file system.
const QUOTA_CODE: &str = "<Code>QuotaExceeded</Code>";

#[derive(Debug)]
pub(crate) struct FullStorageConnector;

#[derive(Debug)]
struct FullStorageClient(HttpClient);

impl HttpConnector for FullStorageConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(FullStorageClient(
            ReqwestConnector::default().connect(options)?,
        )))
    }
}

#[async_trait::async_trait]
impl HttpService for FullStorageClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self.0.execute(request).await?;
        match response.status().as_u16() {
            INSUFFICIENT_STORAGE => Err(HttpError::new(
                HttpErrorKind::Unknown,
                io::Error::other(STORAGE_FULL),
            )),
            _ => Ok(response),
        }
    }
}

/// Converts the error of a write.
pub(crate) fn convert_write_error(error: object_store::Error) -> io::Error {
    let text = error.to_string();
    if text.contains(STORAGE_FULL) || text.contains(QUOTA_CODE) {
        io::Error::new(io::ErrorKind::StorageFull, STORAGE_FULL)
    } else {
        error.into()
    }
}

/// Returns true for an error of the storage for tasks that is full, and false for one of a local disk.
pub fn is_storage_full(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::StorageFull && error.raw_os_error().is_none()
}
