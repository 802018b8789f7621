//! The computation that this pod belongs to, and its servers.

use std::{env, time::Duration};

use anyhow::{Context as _, Result, bail};
use buckets::{Bucket, ENDPOINT_VARIABLES, REGION_VARIABLES};
use computation::{FileUpload, RunSpec, SECRET_PREFIX, SIZE_VARIABLE, SPEC_VARIABLE};
use object_store::{ClientOptions, aws::AmazonS3Builder};
use piece_store::{RunStore, StoreFolder, UploadError, UploadStore};
use pieces::{RunDescription, hash_value, sources::BucketAddress};
use tls::Certificates;
use tokio::signal::unix::{SignalKind, signal};

/// Time for which a request to the storage is repeated. That also covers the moment in which a network policy does not
/// know a new pod yet. A signature is valid for five minutes at least.
const STORAGE_RETRY_TIME: Duration = Duration::from_secs(240);

/// File whose content Kubernetes shows in the status of an ended container.
pub const TERMINATION_LOG: &str = "/dev/termination-log";

/// A computation with its servers.
#[derive(Clone)]
pub struct Task {
    pub spec: RunSpec,
    /// Name of this pod.
    pub pod: String,
    /// Size of this worker, from 0.
    pub size: u8,
    pub amqp_url: String,
    pub amqp_certificates: Certificates,
    pub store: RunStore,
    pub uploads: UploadStore,
    /// The computation of `--from`, which this one may only read.
    pub earlier: Option<RunStore>,
}

impl Task {
    pub fn from_environment() -> Result<Self> {
        tls::install_tls();
        let spec: RunSpec = serde_json::from_str(&read_variable(SPEC_VARIABLE)?)
            .context("this runner does not know the computation's fields")?;

        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(read_variable("STORAGE_BUCKET")?)
            .with_region(read_variable("AWS_REGION")?)
            .with_access_key_id(read_variable("AWS_ACCESS_KEY_ID")?)
            .with_secret_access_key(read_variable("AWS_SECRET_ACCESS_KEY")?);
        if let Ok(endpoint) = env::var("AWS_ENDPOINT_URL") {
            builder = builder.with_endpoint(endpoint);
        }

        let bucket = StoreFolder::open_s3(builder, ClientOptions::new(), "", STORAGE_RETRY_TIME)?;
        let folder =
            |name| read_variable(name).map(|prefix| bucket.join(prefix.trim_end_matches('/')));
        let store = RunStore::new(&folder("STORAGE_PREFIX")?);
        let uploads = UploadStore::new(folder("STORAGE_UPLOADS")?.without_listing());
        let earlier = spec
            .earlier_task
            .map(|_| folder("STORAGE_FROM"))
            .transpose()?;
        let earlier = earlier.map(|folder| RunStore::open(folder.without_listing()));

        let amqp_certificates = Certificates {
            authorities: env::var("RABBITMQ_TLS_CA").ok(),
            certificate: env::var("RABBITMQ_TLS_CERT").ok(),
            key: env::var("RABBITMQ_TLS_KEY").ok(),
        };

        let pod = read_variable("HOSTNAME")?;
        let amqp_url = read_variable("AMQP_URL")?;
        let size = env::var(SIZE_VARIABLE)
            .ok()
            .and_then(|size| size.parse().ok())
            .unwrap_or_default();

        Ok(Self {
            spec,
            pod,
            size,
            amqp_url,
            amqp_certificates,
            store,
            uploads,
            earlier,
        })
    }

    /// Returns what the computation does.
    pub fn describe(&self, upload: &FileUpload) -> RunDescription {
        self.spec.run.describe(upload.find_source())
    }

    /// Returns a variable that the user has given to the commands. Never one of the runner's own.
    pub fn read_user_variable(&self, name: &str) -> Option<String> {
        let options = &self.spec.run.options;
        if options.secret.iter().any(|secret| secret == name) {
            env::var(format!("{SECRET_PREFIX}{name}")).ok()
        } else {
            options
                .set
                .iter()
                .find(|(set, _)| set == name)
                .map(|(_, value)| value.clone())
        }
    }

    /// Opens a bucket of the user, with the user's key.
    pub fn open_bucket(&self, address: &BucketAddress) -> pieces::Result<Bucket> {
        let run = &self.spec.run;
        let defaults = [
            (ENDPOINT_VARIABLES[1], &run.options.s3_endpoint),
            (REGION_VARIABLES[1], &run.options.s3_region),
        ];
        Bucket::open(address, |name| {
            self.read_user_variable(name)
                .or_else(|| defaults.iter().find(|(known, _)| *known == name)?.1.clone())
        })
    }

    /// Returns the number under which the versions of the packages are stored, if the computation has any.
    pub async fn identify_packages(&self, upload: &FileUpload) -> Result<Option<u64>> {
        let Some(file) = upload.find_requirements() else {
            return Ok(None);
        };
        Ok(Some(hash_value(&(&file.parts, self.read_digest().await?))))
    }

    /// Returns the digest of the image. That of a tag is known once a worker of this start is admitted.
    pub async fn read_digest(&self) -> Result<String> {
        if let Some(digest) = self.spec.run.find_digest() {
            return Ok(digest.to_owned());
        }
        match self.store.read_image().await? {
            Some(image) if image.start == self.spec.start => Ok(image.digest),
            _ => bail!("the digest of the image is missing"),
        }
    }

    /// Reads the list of the computation's files.
    pub async fn read_upload(&self) -> Result<FileUpload, UploadError> {
        self.uploads
            .read_list(self.spec.run.options.upload.as_deref().unwrap_or_default())
            .await
    }
}

fn read_variable(name: &str) -> Result<String> {
    env::var(name).with_context(|| format!("the variable {name} is not set"))
}

/// Returns a future that ends at SIGTERM. The first process of a container ignores signals that it does not handle.
pub fn listen_for_termination() -> Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move { terminate.recv().await.unwrap_or_default() })
}
