//! Compiles SQLite with options for small durable writes and lookups, on which `marea up` spends most of its time.
//!
//! `libsqlite3-sys` takes options only from the environment, which `cargo install --git` does not get from the
//! repository. So this script compiles that crate's source again. The linker takes the whole result, and then needs
//! nothing of the other copy.
//!
//! `fdatasync` skips timestamps, but commits still survive power loss. Memory statistics are off, because they take a
//! process-wide lock at every allocation. Leaving out the shared cache and unused extensions saves a quarter of the
//! compile time. The other options follow SQLite's recommendations.
//!
//! Not used: `SQLITE_THREADSAFE=0`, because several threads use connections; `DEFAULT_WAL_SYNCHRONOUS=1`, which can
//! lose commits; and memory-mapped reads, where a disk error would kill the process.

use std::{env, path::Path};

/// Options that `libsqlite3-sys` sets, without the extensions that Marea does not use.
const USUAL_OPTIONS: [&str; 11] = [
    "-DSQLITE_CORE",
    "-DSQLITE_DEFAULT_FOREIGN_KEYS=1",
    "-DSQLITE_ENABLE_API_ARMOR",
    "-DSQLITE_ENABLE_COLUMN_METADATA",
    "-DSQLITE_ENABLE_LOAD_EXTENSION=1",
    "-DSQLITE_THREADSAFE=1",
    "-DSQLITE_USE_URI",
    "-DHAVE_USLEEP=1",
    "-DHAVE_ISNAN",
    "-DHAVE_LOCALTIME_R",
    "-D_POSIX_THREAD_SAFE_FUNCTIONS",
];
const OWN_OPTIONS: [&str; 5] = [
    "-DHAVE_FDATASYNC=1",
    "-DSQLITE_DEFAULT_MEMSTATUS=0",
    "-DSQLITE_LIKE_DOESNT_MATCH_BLOBS",
    "-DSQLITE_OMIT_SHARED_CACHE",
    "-DSQLITE_USE_ALLOCA",
];

fn main() -> Result<(), env::VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    let mut build = cc::Build::new();
    build.file(Path::new(&env::var("DEP_SQLITE3_INCLUDE")?).join("sqlite3.c"));
    build
        .flags(USUAL_OPTIONS)
        .flags(OWN_OPTIONS)
        .warnings(false)
        .debug(false);
    // The tests and `make up` spend much of their time in SQLite.
    if env::var("OPT_LEVEL")? == "0" {
        build.opt_level(1);
    }
    build
        .link_lib_modifier("+whole-archive")
        .compile("marea_sqlite3");
    Ok(())
}
