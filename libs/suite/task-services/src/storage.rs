//! Folders in object storage, each with credentials of its own.

mod bucket;
mod iam;
mod location;
mod login;
mod new_keys;
mod result;
mod signed_client;
mod xml;

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc, time::Duration};

use object_store::{
    ClientOptions,
    aws::{AmazonS3Builder, AwsCredentialProvider},
};
use piece_store::StoreFolder;
use task_model::{Problem, TaskServer};

pub use self::result::TaskResult;
use self::{
    bucket::Bucket,
    iam::Iam,
    location::Location,
    login::{AccessKey, StorageOptions},
    new_keys::NewKeys,
    signed_client::SignedClient,
};
use crate::{Error, ServerAccess, StorageSettings, settings::SettingsError};

/// Variables with the credentials. The next call of [`Storage::provide`] needs them.
const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
/// Folder with one folder of uploads per tenant.
pub(crate) const UPLOADS_FOLDER: &str = "marea-uploads";
/// Time for which a request about uploads or outputs is repeated. The callers of Marea repeat theirs, too.
const RETRY_TIME: Duration = Duration::from_secs(5);
/// Shorter than [`RETRY_TIME`], so that a lost packet, such as an answer of DNS, leaves time for another attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const _: () = assert!(
    2 * CONNECT_TIMEOUT.as_millis() < RETRY_TIME.as_millis(),
    "a second attempt must fit"
);

/// Object storage for tasks.
pub(crate) struct Storage {
    location: Location,
    bucket: Bucket,
    task_keys: TaskKeys,
    new_keys: NewKeys,
    /// True if all tasks get the same key, and tenants do not trust each other.
    pub is_for_one_tenant: bool,
    /// Folder of all tasks, for the files of computations.
    pub folder: StoreFolder,
}

/// Source of the keys that tasks get. The credentials of Marea's role are never among them.
enum TaskKeys {
    /// Each task is a user of its own.
    Separate(Iam),
    /// All tasks get the key in the settings.
    Shared(AccessKey),
}

pub(crate) fn failed(reason: impl std::fmt::Display) -> Error {
    Error::failed(TaskServer::Storage, reason)
}

impl Storage {
    /// Creates the clients. `secret` encrypts new keys while they wait.
    pub fn new(settings: &StorageSettings, secret: &str) -> Result<Self, SettingsError> {
        let options = StorageOptions::new(settings);
        let location = location::read_location(&settings.url, &options)?;
        let credentials = options.open_credentials(&location.region)?;
        let client = Arc::new(SignedClient::new(credentials.clone())?);

        let task_keys = match (
            settings.iam.as_ref().filter(|url| !url.is_empty()),
            options.find_key(),
        ) {
            (Some(url), _) => TaskKeys::Separate(Iam::new(
                url,
                settings.iam_boundary.clone(),
                client.clone(),
            )?),
            (None, Some(key)) => TaskKeys::Shared(key),
            (None, None) => {
                return Err(SettingsError::new(
                    "task_storage_iam",
                    "it is required with a role",
                ));
            }
        };

        let bucket = Bucket::new(location.bucket_url(), location.region.clone(), client);
        let folder = open_folder(&location, credentials)
            .map_err(|error| SettingsError::new("task_storage", error.to_string()))?;
        Ok(Self {
            new_keys: NewKeys::new(bucket.clone(), location.folder(new_keys::FOLDER), secret),
            is_for_one_tenant: matches!(task_keys, TaskKeys::Shared(_)) && !settings.is_shared,
            location,
            bucket,
            task_keys,
            folder,
        })
    }

    /// Creates the user of the folder, and returns the variables for the pods of the task. Keeps the key in `known` if
    /// it is still valid. The user may also read the folders in `readable`, each of which has a variable.
    pub async fn provide(
        &self,
        name: &str,
        readable: &[(&str, String)],
        known: &BTreeMap<String, String>,
    ) -> Result<ServerAccess, Error> {
        let mut access = self.create_user(name, readable, known).await?;
        let folders = readable
            .iter()
            .map(|(variable, folder)| ((*variable).to_owned(), self.location.folder(folder)));
        access.variables.extend(folders);
        Ok(access)
    }

    async fn create_user(
        &self,
        name: &str,
        readable: &[(&str, String)],
        known: &BTreeMap<String, String>,
    ) -> Result<ServerAccess, Error> {
        let TaskKeys::Separate(iam) = &self.task_keys else {
            let message = "the credentials for the storage are also valid for the files of other tasks, because this \
                           installation has no service for separate ones (`task_storage_iam`)";
            let warnings = vec![Problem::warning("shared_storage_credentials", message)];
            return Ok(ServerAccess {
                variables: self.list_shared_variables(name),
                warnings,
            });
        };

        let known = known.get(KEY_ID).zip(known.get(SECRET_KEY));
        let known = known.map(|(id, secret)| AccessKey {
            id: id.clone(),
            secret: secret.clone(),
        });
        let policy = self
            .location
            .encode_policy(name, readable.iter().map(|(_, folder)| folder.as_str()));
        iam.create_user(name, &policy).await?;
        let key = self.provide_key(iam, name, known).await?;

        Ok(ServerAccess {
            variables: self.list_variables(name, &key),
            warnings: vec![],
        })
    }

    /// Returns the `known` key if it is still valid, or else a new one that works. Deletes all other keys of the user,
    /// because IAM shows the secret of a key only once.
    async fn provide_key(
        &self,
        iam: &Iam,
        name: &str,
        known: Option<AccessKey>,
    ) -> Result<AccessKey, Error> {
        let ids = iam.list_keys(name).await?;
        if let Some(known) = known.filter(|key| ids.contains(&key.id)) {
            iam.delete_keys(name, &ids, Some(&known)).await?;
            return Ok(known);
        }

        let waiting = if ids.is_empty() {
            None
        } else {
            self.new_keys.read_key(name).await?
        };
        let waiting = waiting.filter(|key| ids.contains(&key.id));
        iam.delete_keys(name, &ids, waiting.as_ref()).await?;

        let folder = self.location.folder(name);
        let key = match waiting {
            Some(key) => key,
            None => {
                let key = iam.create_key(name).await?;
                if self.bucket.try_key(&key, &folder).await.is_ok() {
                    return Ok(key);
                }
                self.new_keys.store_key(name, &key).await?;
                key
            }
        };
        self.new_keys.wait_until_accepted(&key, &folder).await?;
        self.new_keys.delete_key(name).await?;
        Ok(key)
    }

    /// Deletes the user and the folder.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        // First, so that nothing writes to the folder any more.
        if let TaskKeys::Separate(iam) = &self.task_keys {
            iam.delete_user(name).await?;
            self.new_keys.delete_key(name).await?;
        }
        let folder = self.location.folder(name);
        self.bucket.abort_uploads(&folder).await?;
        self.bucket.delete_objects(&folder).await
    }

    /// Opens the newest file in the folder whose name begins with `result`. Considers the first thousand such files.
    pub async fn open_result(&self, name: &str) -> Result<Option<TaskResult>, Error> {
        let folder = self.location.folder(name);
        // The delimiter leaves out files in subfolders, for example `results/1`.
        let objects = self
            .bucket
            .list_objects(&format!("{folder}result"), Some("/"))
            .await?;

        // An earlier run may have stored its result under another name. Of files with the same time, the first one by
        // name is opened.
        let newest = objects
            .into_iter()
            .min_by_key(|object| Reverse(object.modified_at()));
        let Some(key) = newest.map(|object| object.key) else {
            return Ok(None);
        };

        let Some(response) = self.bucket.get_object(&key).await? else {
            return Ok(None);
        };
        Ok(Some(TaskResult::new(
            key.strip_prefix(&folder).unwrap_or(&key),
            response,
        )))
    }

    /// Returns the variables with the key that all tasks share; none if each has its own.
    pub fn list_shared_variables(&self, name: &str) -> BTreeMap<String, String> {
        match &self.task_keys {
            TaskKeys::Shared(key) => self.list_variables(name, key),
            TaskKeys::Separate(_) => BTreeMap::new(),
        }
    }

    fn list_variables(&self, name: &str, key: &AccessKey) -> BTreeMap<String, String> {
        let Location {
            bucket,
            region,
            endpoint,
            ..
        } = &self.location;
        let folder = self.location.folder(name);
        let variables = [
            (KEY_ID, key.id.clone()),
            (SECRET_KEY, key.secret.clone()),
            ("AWS_REGION", region.clone()),
            ("AWS_DEFAULT_REGION", region.clone()),
            (
                "STORAGE_URL",
                format!("s3://{bucket}/{}", folder.trim_end_matches('/')),
            ),
            ("STORAGE_BUCKET", bucket.clone()),
            ("STORAGE_PREFIX", folder),
        ];

        // AWS's libraries, such as boto3 since 1.36, add checksums that Google's storage and others refuse.
        let endpoint = endpoint.iter().flat_map(|endpoint| {
            [
                ("AWS_ENDPOINT_URL", endpoint.clone()),
                (
                    "AWS_REQUEST_CHECKSUM_CALCULATION",
                    "when_required".to_owned(),
                ),
                (
                    "AWS_RESPONSE_CHECKSUM_VALIDATION",
                    "when_required".to_owned(),
                ),
            ]
        });

        variables
            .into_iter()
            .chain(endpoint)
            .map(|(variable, value)| (variable.to_owned(), value))
            .collect()
    }
}

fn open_folder(
    location: &Location,
    credentials: AwsCredentialProvider,
) -> std::io::Result<StoreFolder> {
    let mut builder = AmazonS3Builder::new()
        .with_bucket_name(&location.bucket)
        .with_region(&location.region)
        .with_credentials(credentials);
    if let Some(endpoint) = &location.endpoint {
        builder = builder.with_endpoint(endpoint);
    }
    let client = ClientOptions::new().with_connect_timeout(CONNECT_TIMEOUT);
    StoreFolder::open_s3(builder, client, &location.prefix, RETRY_TIME)
}
