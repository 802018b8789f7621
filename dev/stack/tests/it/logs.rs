//! Indexes the services' logs in OpenSearch, with the mappings that an installation gives to Elasticsearch. Logstash
//! does not run: this module moves the fields that its configuration names.
//!
//! The index needs each field to have one type in all lines, and no field to be the parent of another.

use std::{collections::BTreeSet, path::Path};

use reqwest::Method;
use serde_json::{Value, json};
use stack::SERVICES;
use testkit::{OpenSearch, http, workspace};

/// Lines per request, few enough for the server's small heap.
const BULK_SIZE: usize = 1_000;

/// A line of a log, and its service.
pub type LogLine = (&'static str, Value);

/// Reads the logs of all pods that have run. Each line must be JSON.
pub fn read_lines(folder: &Path) -> Vec<LogLine> {
    let mut lines = vec![];
    for file in std::fs::read_dir(folder)
        .expect("the folder of the logs")
        .flatten()
    {
        let name = file.file_name().into_string().expect("the name of a pod");
        if !name.ends_with(".log") {
            continue;
        }

        let service = SERVICES
            .into_iter()
            .find(|service| name.starts_with(service))
            .expect("the pod of a service");
        let text = std::fs::read_to_string(file.path()).expect("a log is text");
        // The service may be writing the last line.
        for line in text
            .split_inclusive('\n')
            .filter(|line| line.ends_with('\n'))
        {
            lines.push((
                service,
                serde_json::from_str(line).unwrap_or_else(|e| panic!("{name}: {e}: {line}")),
            ));
        }
    }
    lines
}

/// Checks that no line is refused, and that the ids of a task that is done and of a rejected one find their lines.
pub async fn check_in_opensearch(lines: &[LogLine], done: &str, rejected: &str) {
    let Some(server) = OpenSearch::start().await else {
        return;
    };
    server.send(Method::PUT, "/logs", Some(read_index())).await;

    let renames = read_renames();
    for chunk in lines.chunks(BULK_SIZE) {
        let documents: Vec<Value> = chunk
            .iter()
            .map(|line| convert_line(line, &renames))
            .collect();
        index_documents(&server, &documents).await;
    }
    assert_eq!(
        server.send(Method::GET, "/logs/_count", None).await["count"],
        lines.len()
    );
    println!("OpenSearch has all {} lines", lines.len());

    let found = search(&server, "marea.task.id", done).await;
    let services: BTreeSet<_> = found
        .iter()
        .filter_map(|line| line["service.name"].as_str())
        .collect();
    assert_eq!(
        services,
        [
            "cluster-applier",
            "entrypoint",
            "status-worker",
            "yaml-manager"
        ]
        .into()
    );

    let found = search(&server, "marea.task.id", rejected).await;
    let rejection = found
        .iter()
        .find(|line| line["marea"]["state"] == "REJECTED")
        .expect("a line of the rejection");
    assert!(
        rejection["marea"]["cause"].is_string() && rejection["trace.id"].is_string(),
        "{rejection}"
    );

    let found = search(&server, "marea.contest", "bands").await;
    assert!(
        found.iter().any(|line| line["marea"]["state"] == "closed"),
        "{found:#?}"
    );
}

/// Returns the mappings of the template, in OpenSearch's terms.
fn read_index() -> Value {
    let text = std::fs::read_to_string(workspace().join("k8s/resources/base/logs/template.json"))
        .expect("the template");
    let template: Value =
        serde_json::from_str(&text.replace("\"flattened\"", "\"flat_object\"")).expect("JSON");

    let mut mappings = template["template"]["mappings"].clone();
    // Elasticsearch takes this constant from the first document.
    mappings["properties"]["data_stream"]["properties"]["namespace"]["value"] = "stack".into();
    let limit = "index.mapping.total_fields.limit";
    json!({"mappings": mappings, "settings": {limit: template["template"]["settings"][limit]}})
}

/// Returns the fields that Logstash takes out of a line, with their new names.
fn read_renames() -> Vec<(String, String)> {
    let text = std::fs::read_to_string(workspace().join("k8s/resources/base/logstash.yaml"))
        .expect("its settings");
    let mut renames = vec![("timestamp".to_owned(), "@timestamp".to_owned())];
    for (from, to) in text
        .lines()
        .filter_map(|line| line.trim().strip_prefix("\"[app][")?.split_once("]\" => "))
    {
        renames.push((
            from.to_owned(),
            to.trim_matches(['"', '[', ']']).replace("][", "."),
        ));
    }

    assert!(
        renames.iter().any(|(from, _)| from == "message"),
        "{renames:?}"
    );
    renames
}

fn convert_line((service, line): &LogLine, renames: &[(String, String)]) -> Value {
    let mut rest = line.as_object().expect("a line is an object").clone();
    let mut document = json!({"service.name": service});
    for (from, to) in renames {
        if let Some(value) = rest.remove(from) {
            document[to] = value;
        }
    }

    document["marea"] = rest.into();
    document
}

async fn index_documents(server: &OpenSearch, documents: &[Value]) {
    let body: String = documents
        .iter()
        .map(|document| format!("{{\"create\": {{}}}}\n{document}\n"))
        .collect();
    let request = http().post(format!("{}/logs/_bulk?refresh=true", server.url()));
    let answer = request
        .header("content-type", "application/x-ndjson")
        .body(body)
        .send()
        .await;
    let answer: Value = answer
        .expect("OpenSearch answers")
        .json()
        .await
        .expect("JSON");

    for (document, item) in documents.iter().zip(
        answer["items"]
            .as_array()
            .unwrap_or_else(|| panic!("{answer}")),
    ) {
        assert_eq!(item["create"]["status"], 201, "{item}\n{document}");
    }
}

async fn search(server: &OpenSearch, field: &str, value: &str) -> Vec<Value> {
    let query = json!({"query": {"term": {field: value}}, "size": 1_000});
    let answer = server
        .send(Method::POST, "/logs/_search", Some(query))
        .await;
    answer["hits"]["hits"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|hit| hit["_source"].clone())
        .collect()
}
