//! The gRPC code in `src/generated`.

use testkit::manual::check_file;

#[test]
fn the_grpc_code_matches_the_proto_file() {
    let generated = testkit_grpc::generate("services/ingest", "ingest");
    check_file(
        "services/ingest/src/generated/marea.ingest.v1.rs",
        generated.code.as_bytes(),
    );
    check_file(
        "services/ingest/src/generated/ingest.bin",
        &generated.descriptors,
    );
}
