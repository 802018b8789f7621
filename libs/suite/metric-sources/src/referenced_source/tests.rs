use std::{collections::BTreeMap, path::Path, time::Duration};

use scaling::{CredentialRef, MissingReason, SourceDefinition};
use testkit::Folder;

use super::*;
use crate::{Connections, SourceOwner, http_json};

/// Source that answers with the port of its URL.
struct Port(f64);

#[async_trait]
impl Source for Port {
    async fn measure(&self, _query: &Query) -> Result<Measurement, SourceError> {
        Ok(Measurement::of(self.0))
    }
}

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(Port(
        settings.url(URL_KEY)?.port().map_or(0.0, f64::from),
    )))
}

/// Opens a source whose URL is in a file.
fn open(file: &Path) -> ReferencedSource {
    let credentials = BTreeMap::from([(
        URL_KEY.to_owned(),
        CredentialRef::File(file.display().to_string()),
    )]);
    let (name, settings, shared_with) = Default::default();
    let definition = SourceDefinition {
        name,
        source_type: "http",
        settings,
        credentials,
        shared_with,
    };
    let settings = SourceSettings::new(
        definition,
        SourceOwner::Administrator,
        &Connections::new(None, "marea"),
    );
    ReferencedSource::new(
        SourceFactory {
            create,
            ..http_json::FACTORY
        },
        settings,
    )
}

async fn measure(source: &ReferencedSource) -> Result<Measurement, SourceError> {
    source
        .measure(&Query {
            source: String::new(),
            settings: BTreeMap::new(),
            workload: None,
        })
        .await
}

#[tokio::test(start_paused = true)]
async fn another_url_is_used_within_thirty_seconds() {
    let folder = Folder::new("url");
    let source = open(&folder.write("url", "http://first:1001\n"));
    assert_eq!(measure(&source).await, Ok(Measurement::Value(1001.0)));
    folder.write("url", "http://second:1002");
    tokio::time::advance(Duration::from_secs(30)).await;
    assert_eq!(measure(&source).await, Ok(Measurement::Value(1002.0)));
}

#[tokio::test]
async fn a_referenced_url_must_be_one_that_a_rule_file_may_contain() {
    let folder = Folder::new("url");
    for (url, expected) in [
        ("hunter2", "`url`: expected a URL such as http://host:1234"),
        (
            "redis://hunter2",
            "`url`: expected a URL such as http://host:1234",
        ),
        (
            "http://me:hunter2@host",
            "`url`: expected a URL without a password; refer to the password in its own setting",
        ),
    ] {
        let error = measure(&open(&folder.write("url", url))).await.unwrap_err();
        assert_eq!(error.to_string(), expected);
    }
}

#[tokio::test]
async fn a_server_that_cannot_exist_is_simulated() {
    let folder = Folder::new("url");
    let source = open(&folder.write("url", "http://rabbitmq.invalid:15672"));
    assert_eq!(
        measure(&source).await,
        Ok(Measurement::Missing(MissingReason::Simulated))
    );
    let source = open(&folder.write("url", "http://invalid.example:15672"));
    assert_eq!(measure(&source).await, Ok(Measurement::Value(15672.0)));
}
