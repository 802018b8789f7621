//! Users with access to one folder, through an AWS-compatible IAM API: AWS itself, Ceph, or `versitygw iam`.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, header::CONTENT_TYPE};
use serde::Deserialize;
use url::{Url, form_urlencoded::Serializer};

use super::{
    failed,
    login::AccessKey,
    signed_client::SignedClient,
    xml::{self, Answer},
};
use crate::{
    Error,
    settings::{SettingsError, parse_url},
};

/// IAM has no regions; requests are signed for this one.
const REGION: &str = "us-east-1";
const API_VERSION: &str = "2010-05-08";
/// Name of the user's only policy.
const POLICY: &str = "folder";

pub(super) struct Iam {
    url: Url,
    /// Policy that caps the permissions of every user.
    boundary: Option<String>,
    client: Arc<SignedClient>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedKey {
    access_key_id: String,
    /// Only in the answer to the creation.
    #[serde(default)]
    secret_access_key: String,
}

#[derive(Deserialize)]
struct CreateAccessKeyResponse {
    #[serde(rename = "CreateAccessKeyResult")]
    result: CreateAccessKeyResult,
}

#[derive(Deserialize)]
struct CreateAccessKeyResult {
    #[serde(rename = "AccessKey")]
    key: ListedKey,
}

#[derive(Deserialize)]
struct ListAccessKeysResponse {
    #[serde(rename = "ListAccessKeysResult")]
    result: ListAccessKeysResult,
}

#[derive(Deserialize)]
struct ListAccessKeysResult {
    #[serde(rename = "AccessKeyMetadata", default)]
    keys: AccessKeyList,
}

#[derive(Default, Deserialize)]
struct AccessKeyList {
    #[serde(rename = "member", default)]
    members: Vec<ListedKey>,
}

impl Iam {
    pub fn new(
        url: &str,
        boundary: Option<String>,
        client: Arc<SignedClient>,
    ) -> Result<Self, SettingsError> {
        Ok(Self {
            url: parse_url("task_storage_iam", url, &["http", "https"])?,
            boundary,
            client,
        })
    }

    /// Creates the user, or replaces its policy.
    pub async fn create_user(&self, name: &str, policy: &str) -> Result<(), Error> {
        let boundary = self
            .boundary
            .as_deref()
            .map(|policy| ("PermissionsBoundary", policy));
        self.call(
            "CreateUser",
            name,
            boundary.as_slice(),
            &["EntityAlreadyExists"],
        )
        .await?;

        self.call(
            "PutUserPolicy",
            name,
            &[("PolicyName", POLICY), ("PolicyDocument", policy)],
            &[],
        )
        .await
        .map(drop)
    }

    /// Deletes the user with its keys and policy. Succeeds if there is no such user.
    pub async fn delete_user(&self, name: &str) -> Result<(), Error> {
        let ids = self.list_keys(name).await?;
        self.delete_keys(name, &ids, None).await?;
        self.call(
            "DeleteUserPolicy",
            name,
            &[("PolicyName", POLICY)],
            &["NoSuchEntity"],
        )
        .await?;
        self.call("DeleteUser", name, &[], &["NoSuchEntity"])
            .await
            .map(drop)
    }

    /// Creates a key, which the storage may not know yet.
    pub async fn create_key(&self, name: &str) -> Result<AccessKey, Error> {
        let body = self
            .call("CreateAccessKey", name, &[], &[])
            .await?
            .unwrap_or_default();
        let key = xml::parse::<CreateAccessKeyResponse>(&body)?.result.key;
        Ok(AccessKey {
            id: key.access_key_id,
            secret: key.secret_access_key,
        })
    }

    /// Returns the ids of the user's keys; AWS allows two.
    pub async fn list_keys(&self, name: &str) -> Result<Vec<String>, Error> {
        let Some(body) = self
            .call("ListAccessKeys", name, &[], &["NoSuchEntity"])
            .await?
        else {
            return Ok(vec![]);
        };
        let keys = xml::parse::<ListAccessKeysResponse>(&body)?.result.keys;
        Ok(keys
            .members
            .into_iter()
            .map(|key| key.access_key_id)
            .collect())
    }

    /// Deletes the keys with these ids, except `kept`.
    pub async fn delete_keys(
        &self,
        name: &str,
        ids: &[String],
        kept: Option<&AccessKey>,
    ) -> Result<(), Error> {
        for id in ids {
            if kept.is_none_or(|key| key.id != *id) {
                self.call(
                    "DeleteAccessKey",
                    name,
                    &[("AccessKeyId", id)],
                    &["NoSuchEntity"],
                )
                .await?;
            }
        }
        Ok(())
    }

    /// Runs an action on a user. Returns `None` if it was refused with one of the `accepted` codes.
    async fn call(
        &self,
        action: &str,
        user: &str,
        parameters: &[(&str, &str)],
        accepted: &[&str],
    ) -> Result<Option<String>, Error> {
        let request = Request::post(self.url.as_str())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let request = request
            .body(Bytes::from(encode_form(action, user, parameters)))
            .map_err(failed)?;
        Answer::read(self.client.send("iam", REGION, request).await?)
            .await?
            .accept(accepted)
    }
}

fn encode_form(action: &str, user: &str, parameters: &[(&str, &str)]) -> String {
    let mut form = Serializer::new(String::new());
    form.append_pair("Action", action)
        .append_pair("Version", API_VERSION)
        .append_pair("UserName", user);
    form.extend_pairs(parameters).finish()
}
