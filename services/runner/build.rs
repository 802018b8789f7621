//! Links the runner statically, so that it starts in any Linux image.
//!
//! The usual way, `-C target-feature=+crt-static`, applies to a whole build, and so would compile all dependencies a
//! second time. This script instead makes the linker find the C library's archives under the names of its shared
//! libraries, for this program only.

use std::{env, fs, io, path::Path, process::Command};

/// Linker scripts, by the name of the shared library that each replaces.
const STAND_INS: [(&str, &str); 7] = [
    ("libc.so", "GROUP(-l:libc.a -l:libgcc_eh.a -l:libgcc.a)"),
    ("libgcc_s.so", "GROUP(-l:libgcc_eh.a -l:libgcc.a)"),
    ("libm.so", "INPUT(-l:libm.a)"),
    ("libdl.so", "INPUT(-l:libdl.a)"),
    ("libpthread.so", "INPUT(-l:libpthread.a)"),
    ("librt.so", "INPUT(-l:librt.a)"),
    ("libutil.so", "INPUT(-l:libutil.a)"),
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let variable = |name| env::var(name).unwrap_or_default();
    if !variable("TARGET").ends_with("-linux-gnu") {
        return Ok(());
    }

    let found = Command::new("cc")
        .arg("-print-file-name=libc.a")
        .output()?
        .stdout;
    if !found.starts_with(b"/") {
        println!(
            "cargo::warning=libc.a is not installed, so the runner is linked dynamically and fails in most images"
        );
        return Ok(());
    }

    let folder = Path::new(&variable("OUT_DIR")).join("static");
    fs::create_dir_all(&folder)?;
    STAND_INS
        .iter()
        .try_for_each(|(name, script)| fs::write(folder.join(name), script))?;

    println!("cargo::rustc-link-arg-bins=-L{}", folder.display());
    println!("cargo::rustc-link-arg-bins=-static-pie");

    println!("cargo::rerun-if-changed=name_lookup.c");
    // As an object, because the linker would drop a library that nothing refers to.
    for object in cc::Build::new()
        .file("name_lookup.c")
        .cargo_metadata(false)
        .compile_intermediates()
    {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
    println!("cargo::rustc-link-arg-bins=-l:libc.a");
    Ok(())
}
