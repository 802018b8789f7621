//! Generates the gRPC code of services, without needing protoc. Tests compare it with the copy in each service. This is
//! a crate of its own, because the generators take long to compile and no other test needs them.

use std::fs;

use protox::prost::Message;
use testkit::{Folder, workspace};

/// Generated code and descriptors of a gRPC interface.
pub struct Generated {
    /// Messages, client and server.
    pub code: String,
    /// Descriptors for gRPC reflection.
    pub descriptors: Vec<u8>,
}

/// Generates the code of `<folder>/proto/<interface>.proto`. `folder` is that of a package in the workspace.
///
/// # Panics
/// If that file is invalid.
pub fn generate(folder: &str, interface: &str) -> Generated {
    let name = folder.rsplit('/').next().unwrap_or(folder);
    let file = format!("{interface}.proto");
    let files = protox::compile([&file], [workspace().join(folder).join("proto")]);
    let files = files.expect("the .proto file is valid");
    let descriptors = files.encode_to_vec();
    // Imported files precede the file that imports them.
    let package = files
        .file
        .last()
        .expect("the set contains the compiled file")
        .package()
        .to_owned();

    let folder = Folder::new("grpc");
    let generator = tonic_prost_build::configure()
        .build_transport(false)
        .out_dir(folder.path());
    generator
        .compile_fds(files)
        .expect("a folder of our own is writable");
    let code = fs::read_to_string(folder.path().join(format!("{package}.rs")))
        .expect("one file per package");
    let command = format!("BLESS=1 cargo test --package {name} generated_code");
    Generated {
        code: format!("// Generated from proto/{file}. To renew it: {command}\n{code}"),
        descriptors,
    }
}
