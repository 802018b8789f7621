//! The gRPC interface.

use std::{collections::BTreeSet, fs};

use testkit::check_released_names;

/// Returns every declaration of a protobuf file, with the names of the blocks that contain it.
fn list_declarations(file: &str) -> BTreeSet<String> {
    let (mut declarations, mut blocks) = (BTreeSet::new(), Vec::new());
    for line in file
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default().trim())
    {
        if let Some(block) = line.strip_suffix('{') {
            blocks.push(block.trim());
        } else if line == "}" {
            blocks.pop();
        } else if !line.is_empty() {
            let path: String = blocks.iter().map(|block| format!("{block} ")).collect();
            declarations.insert(format!("{path}{}", line.trim_end_matches(';')));
        }
    }
    declarations
}

#[test]
fn the_grpc_interface_keeps_working() {
    let file = testkit::workspace().join("services/ingest/proto/ingest.proto");
    let file = fs::read_to_string(file).expect("the interface of ingest");
    check_released_names("grpc", &list_declarations(&file));
}
