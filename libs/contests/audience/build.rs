//! Lists the files in `texts`, so that a new language needs no code.

use std::{env, fs, io, path::Path};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=texts");
    let mut files = fs::read_dir("texts")?
        .map(|entry| fs::canonicalize(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    files.retain(|file| {
        file.extension()
            .is_some_and(|extension| extension == "json")
    });
    files.sort();
    let list: Vec<String> = files
        .iter()
        .map(|file| format!("include_str!({file:?})"))
        .collect();
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("Cargo sets OUT_DIR"))?;
    fs::write(
        Path::new(&out).join("texts.rs"),
        format!("&[{}]", list.join(", ")),
    )
}
