//! Marea's own login to the storage for tasks: a key from the settings, or a role.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use object_store::{
    RetryConfig, StaticCredentialProvider,
    aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, AwsCredentialProvider},
};

use crate::{StorageSettings, settings::SettingsError};

#[cfg(test)]
mod tests;

pub(super) const OPTIONS: &str = "task_storage_options";

/// Options of which each names a role: web identity, a task of ECS, Pod Identity of EKS, and an instance. That of an
/// instance must be named, or a forgotten key would look like an outage of the metadata service.
const ROLE_SOURCES: [AmazonS3ConfigKey; 4] = [
    AmazonS3ConfigKey::WebIdentityTokenFile,
    AmazonS3ConfigKey::ContainerCredentialsRelativeUri,
    AmazonS3ConfigKey::ContainerCredentialsFullUri,
    AmazonS3ConfigKey::MetadataEndpoint,
];
/// Options that complete one of these.
const ROLE_DETAILS: [AmazonS3ConfigKey; 4] = [
    AmazonS3ConfigKey::RoleArn,
    AmazonS3ConfigKey::RoleSessionName,
    AmazonS3ConfigKey::StsEndpoint,
    AmazonS3ConfigKey::ContainerAuthorizationTokenFile,
];
/// Time for which a request for the credentials of a role is repeated. The callers of Marea repeat theirs, too.
const RETRY_TIME: Duration = Duration::from_secs(3);

/// Access key with its secret.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct AccessKey {
    pub id: String,
    pub secret: String,
}

impl AccessKey {
    pub fn to_credentials(&self) -> AwsCredentialProvider {
        Arc::new(StaticCredentialProvider::new(AwsCredential {
            key_id: self.id.clone(),
            secret_key: self.secret.clone(),
            token: None,
        }))
    }
}

/// Options of the storage. Without a key among them, the variables `AWS_*` count as well.
pub(super) struct StorageOptions {
    /// Earlier layers win.
    layers: Vec<BTreeMap<String, String>>,
}

impl StorageSettings {
    /// Returns true if the options have both the id and the secret of a key.
    pub fn has_key(&self) -> bool {
        StorageOptions::new(self).find_key().is_some()
    }

    /// Returns true if Marea uses a role, which the options or the variables of this process name.
    pub fn has_role(&self) -> bool {
        StorageOptions::new(self).has_role()
    }
}

impl StorageOptions {
    pub fn new(settings: &StorageSettings) -> Self {
        let variables = std::env::vars_os();
        Self::with_variables(
            settings,
            variables.filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok())),
        )
    }

    fn with_variables(
        settings: &StorageSettings,
        variables: impl Iterator<Item = (String, String)>,
    ) -> Self {
        let mut options = Self {
            layers: vec![settings.options.clone()],
        };
        if options
            .find(&[
                AmazonS3ConfigKey::AccessKeyId,
                AmazonS3ConfigKey::SecretAccessKey,
            ])
            .is_some()
        {
            return options;
        }

        // A key in the variables is that of Marea's records, and tasks must never get it.
        let mut layer = BTreeMap::new();
        for (name, value) in variables.filter(|(name, _)| name.starts_with("AWS_")) {
            let name = name.to_ascii_lowercase();
            if !matches!(
                name.parse(),
                Ok(AmazonS3ConfigKey::AccessKeyId | AmazonS3ConfigKey::SecretAccessKey)
            ) {
                layer.insert(name, value);
            }
        }
        options.layers.push(layer);
        options
    }

    /// Returns the first of these options that is set. Each has several names.
    pub fn find(&self, keys: &[AmazonS3ConfigKey]) -> Option<String> {
        for layer in &self.layers {
            for key in keys {
                let found = layer.iter().find(|(name, value)| {
                    name.parse::<AmazonS3ConfigKey>()
                        .is_ok_and(|named| named == *key)
                        && !value.is_empty()
                });
                if let Some((_, value)) = found {
                    return Some(value.clone());
                }
            }
        }
        None
    }

    /// Returns the key in the settings. It is the only login that tasks may share.
    pub fn find_key(&self) -> Option<AccessKey> {
        let id = self.find(&[AmazonS3ConfigKey::AccessKeyId])?;
        Some(AccessKey {
            id,
            secret: self.find(&[AmazonS3ConfigKey::SecretAccessKey])?,
        })
    }

    fn has_role(&self) -> bool {
        let has_part_of_key = self
            .find(&[
                AmazonS3ConfigKey::AccessKeyId,
                AmazonS3ConfigKey::SecretAccessKey,
            ])
            .is_some();
        !has_part_of_key && self.find(&ROLE_SOURCES).is_some()
    }

    /// Returns the source of Marea's own credentials. Those of a role are renewed before they expire.
    pub fn open_credentials(&self, region: &str) -> Result<AwsCredentialProvider, SettingsError> {
        if let Some(key) = self.find_key() {
            return Ok(key.to_credentials());
        }
        self.check_role()?;

        // object_store offers its providers only as part of a store.
        let retry = RetryConfig {
            retry_timeout: RETRY_TIME,
            ..RetryConfig::default()
        };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name("unused")
            .with_region(region)
            .with_retry(retry);
        for key in ROLE_SOURCES.into_iter().chain(ROLE_DETAILS) {
            if let Some(value) = self.find(&[key]) {
                builder = builder.with_config(key, value);
            }
        }

        tls::install_tls();
        let store = builder
            .build()
            .map_err(|error| SettingsError::new(OPTIONS, error.to_string()))?;
        Ok(store.credentials().clone())
    }

    /// Checks that a role is named completely. Otherwise object_store would fall back to that of the instance.
    fn check_role(&self) -> Result<(), SettingsError> {
        if !self.has_role() {
            let reason = "expected `aws_access_key_id` and `aws_secret_access_key`, or a role";
            return Err(SettingsError::new(OPTIONS, reason));
        }

        for (source, detail) in [
            (
                AmazonS3ConfigKey::WebIdentityTokenFile,
                AmazonS3ConfigKey::RoleArn,
            ),
            (
                AmazonS3ConfigKey::ContainerCredentialsFullUri,
                AmazonS3ConfigKey::ContainerAuthorizationTokenFile,
            ),
        ] {
            if self.find(&[source]).is_some() && self.find(&[detail]).is_none() {
                let reason = format!(
                    "`{}` is required with `{}`",
                    detail.as_ref(),
                    source.as_ref()
                );
                return Err(SettingsError::new(OPTIONS, reason));
            }
        }
        Ok(())
    }
}
