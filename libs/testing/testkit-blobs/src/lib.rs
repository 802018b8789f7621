//! Opens empty stores of each kind.

mod recorded;

use std::{collections::BTreeMap, sync::Arc};

use blobs::{
    Blobs,
    embedded::EmbeddedBlobs,
    object::{ObjectBlobs, Options},
};
use embedded::Database;
pub use recorded::RecordedBlobs;
use tempfile::TempDir;
use testkit::S3;

/// Kind of store.
pub enum Kind {
    /// The embedded database.
    Embedded,
    /// A folder.
    Folder,
    /// A bucket on an S3 server.
    S3,
}

/// An empty store.
pub struct Store {
    /// The store.
    pub blobs: Arc<dyn Blobs>,
    _folder: Option<TempDir>,
}

impl Store {
    /// Opens an empty store. Returns `None`, and reports a skipped test, if the server is not installed.
    pub async fn open(kind: Kind) -> Option<Self> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let blobs: Arc<dyn Blobs> = match kind {
            Kind::Embedded => {
                let database = Database::open(folder.path()).expect("the database opens");
                Arc::new(
                    EmbeddedBlobs::open(database)
                        .await
                        .expect("the table is created"),
                )
            }
            Kind::Folder => {
                let path = folder.path().join("records");
                let url = format!("file://{}", path.display());
                Arc::new(ObjectBlobs::open(&url, &Options::default()).expect("the folder opens"))
            }
            Kind::S3 => {
                let server = S3::shared().await?;
                // Keys in the bucket begin with this prefix, which lists must not return.
                let url = format!(
                    "{}/a/prefix",
                    server.create_bucket(&uuid::Uuid::now_v7().to_string())
                );
                Arc::new(ObjectBlobs::open(&url, &options(server)).expect("the options are valid"))
            }
        };

        Some(Self {
            blobs,
            _folder: Some(folder),
        })
    }
}

/// Returns the options for a test server.
pub fn options(server: &S3) -> Options {
    let settings = [
        ("aws_endpoint", server.url()),
        ("aws_region", server.region()),
        ("aws_access_key_id", server.key()),
        ("aws_secret_access_key", server.secret()),
        ("aws_allow_http", "true"),
    ];
    let settings: BTreeMap<_, _> = settings.map(|(k, v)| (k.to_owned(), v.to_owned())).into();
    Options {
        settings,
        ..Options::default()
    }
}

/// Turns each function into one test per kind of store, which passes an empty store to the function.
#[macro_export]
#[expect(clippy::crate_in_macro_def, reason = "the functions are the caller's")]
macro_rules! contract {
    ($($module:ident: $($name:ident),+ $(,)?;)+) => {
        $crate::contract!(@on embedded Embedded false $($module: $($name),+;)+);
        $crate::contract!(@on folder Folder false $($module: $($name),+;)+);
        $crate::contract!(@on s3 S3 true $($module: $($name),+;)+);
    };
    (@on $kind:ident $variant:ident $has_server:tt $($module:ident: $($name:ident),+;)+) => {
        mod $kind {
            $($(
                #[tokio::test(flavor = "multi_thread")]
                #[cfg_attr($has_server, ignore = "servers")]
                async fn $name() {
                    if let Some(store) = $crate::Store::open($crate::Kind::$variant).await {
                        crate::$module::$name(store.blobs.clone()).await;
                    }
                }
            )+)+
        }
    };
}
