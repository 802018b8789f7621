//! Requests to the bucket.
//!
//! `object_store` refuses keys such as `folder//file`, which tasks may write and Marea must delete, and does not list
//! unfinished uploads.

use std::sync::Arc;

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::{Method, Request, StatusCode, header::CONTENT_TYPE};
use md5::{Digest, Md5};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Response;

use super::{
    failed,
    login::AccessKey,
    signed_client::SignedClient,
    xml::{self, Answer, DeleteResult, ListedObject, ObjectList, Upload, UploadList},
};
use crate::Error;

/// Characters that S3 expects to be escaped in a query.
const QUERY: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
const PATH: &AsciiSet = &QUERY.remove(b'/');
/// Maximum number of concurrent deletions of single objects.
const MAX_DELETIONS: usize = 32;
/// Maximum number of keys in a list and in a deletion.
const MAX_KEYS: &str = "1000";

#[derive(Clone)]
pub(super) struct Bucket {
    /// Address without a slash at the end.
    url: String,
    region: String,
    client: Arc<SignedClient>,
}

impl Bucket {
    pub fn new(url: String, region: String, client: Arc<SignedClient>) -> Self {
        Self {
            url,
            region,
            client,
        }
    }

    /// Returns the first thousand objects whose keys begin with `prefix`, sorted by key. With a `delimiter`, leaves out
    /// keys that contain it after the prefix.
    pub async fn list_objects(
        &self,
        prefix: &str,
        delimiter: Option<&str>,
    ) -> Result<Vec<ListedObject>, Error> {
        let mut query = vec![
            ("list-type", "2"),
            ("max-keys", MAX_KEYS),
            ("prefix", prefix),
        ];
        query.extend(delimiter.map(|delimiter| ("delimiter", delimiter)));
        let response = self.send(Method::GET, "", &query, Bytes::new()).await?;
        let body = Answer::read(response)
            .await?
            .accept(&[])?
            .unwrap_or_default();
        Ok(xml::parse::<ObjectList>(&body)?.objects)
    }

    /// Lists a folder with another key than Marea's, to find out whether that key works.
    pub async fn try_key(&self, key: &AccessKey, folder: &str) -> Result<(), Error> {
        let as_task = Self {
            client: Arc::new(self.client.with_key(key)),
            ..self.clone()
        };
        as_task.list_objects(folder, Some("/")).await.map(drop)
    }

    /// Writes a small object.
    pub async fn put_object(&self, key: &str, body: Bytes) -> Result<(), Error> {
        let response = self.send(Method::PUT, key, &[], body).await?;
        Answer::read(response).await?.accept(&[]).map(drop)
    }

    /// Deletes all objects whose keys begin with `prefix`.
    pub async fn delete_objects(&self, prefix: &str) -> Result<(), Error> {
        let mut last = vec![];
        loop {
            let objects = self.list_objects(prefix, None).await?;
            let keys: Vec<String> = objects.into_iter().map(|object| object.key).collect();
            if keys.is_empty() {
                return Ok(());
            }
            if keys == last {
                return Err(failed(format_args!(
                    "`{}` still exists after it was deleted",
                    keys[0]
                )));
            }
            self.delete_keys(&keys).await?;
            last = keys;
        }
    }

    async fn delete_keys(&self, keys: &[String]) -> Result<(), Error> {
        let response = self
            .send(
                Method::POST,
                "",
                &[("delete", "")],
                xml::encode_deletion(keys).into(),
            )
            .await?;

        // Google may refuse the request for many keys.
        if matches!(
            response.status(),
            StatusCode::BAD_REQUEST | StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED
        ) {
            return self.delete_each(keys).await;
        }

        let body = Answer::read(response)
            .await?
            .accept(&[])?
            .unwrap_or_default();
        match xml::parse::<DeleteResult>(&body)?.errors.into_iter().next() {
            Some(refusal) => Err(failed(format_args!("cannot delete a file: {refusal}"))),
            None => Ok(()),
        }
    }

    /// Deletes objects, each with a request of its own.
    pub async fn delete_each(&self, keys: &[String]) -> Result<(), Error> {
        for group in keys.chunks(MAX_DELETIONS) {
            futures::future::try_join_all(group.iter().map(|key| self.delete_object(key))).await?;
        }
        Ok(())
    }

    /// Deletes one object. A missing object is no error.
    async fn delete_object(&self, key: &str) -> Result<Option<String>, Error> {
        let response = self.send(Method::DELETE, key, &[], Bytes::new()).await?;
        Answer::read(response).await?.accept(&["NoSuchKey"])
    }

    /// Deletes the parts of unfinished uploads to keys that begin with `prefix`.
    pub async fn abort_uploads(&self, prefix: &str) -> Result<(), Error> {
        let mut last = vec![];
        loop {
            let uploads = self.list_uploads(prefix).await?;
            if uploads.is_empty() {
                return Ok(());
            }
            if uploads == last {
                return Err(failed(format_args!(
                    "an upload to `{}` cannot be aborted",
                    uploads[0].key
                )));
            }

            for upload in &uploads {
                let query = [("uploadId", upload.upload_id.as_str())];
                let response = self
                    .send(Method::DELETE, &upload.key, &query, Bytes::new())
                    .await?;
                Answer::read(response).await?.accept(&["NoSuchUpload"])?;
            }
            last = uploads;
        }
    }

    async fn list_uploads(&self, prefix: &str) -> Result<Vec<Upload>, Error> {
        let response = self
            .send(
                Method::GET,
                "",
                &[("prefix", prefix), ("uploads", "")],
                Bytes::new(),
            )
            .await?;
        // Stores without multipart uploads do not know the request.
        let body = Answer::read(response).await?.accept(&["NotImplemented"])?;
        body.map_or_else(
            || Ok(vec![]),
            |body| Ok(xml::parse::<UploadList>(&body)?.uploads),
        )
    }

    /// Opens an object; `None` if it does not exist.
    pub async fn get_object(&self, key: &str) -> Result<Option<Response>, Error> {
        let response = self.send(Method::GET, key, &[], Bytes::new()).await?;
        match response.status() {
            StatusCode::NOT_FOUND => Ok(None),
            status if status.is_success() => Ok(Some(response)),
            _ => Answer::read(response).await?.accept(&[]).map(|_| None),
        }
    }

    async fn send(
        &self,
        method: Method,
        key: &str,
        query: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Response, Error> {
        let mut request = Request::builder()
            .method(method)
            .uri(self.resource(key, query));
        if !body.is_empty() {
            // Some stores accept `DeleteObjects` only with this digest.
            let digest = STANDARD.encode(Md5::digest(&body));
            request = request
                .header(CONTENT_TYPE, "application/xml")
                .header("content-md5", digest);
        }

        self.client
            .send("s3", &self.region, request.body(body).map_err(failed)?)
            .await
    }

    /// Returns the URL of an object, or of the bucket if `key` is empty.
    fn resource(&self, key: &str, query: &[(&str, &str)]) -> String {
        let mut url = self.url.clone();
        if !key.is_empty() {
            url.push('/');
            url.extend(utf8_percent_encode(key, PATH));
        }
        for (index, (name, value)) in query.iter().enumerate() {
            url.push(if index == 0 { '?' } else { '&' });
            url.push_str(name);
            url.push('=');
            url.extend(utf8_percent_encode(value, QUERY));
        }
        url
    }
}
