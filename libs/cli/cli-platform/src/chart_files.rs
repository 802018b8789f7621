//! Recognizes a chart, which is a folder or an archive, and opens archives.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use flate2::read::GzDecoder;

/// File that makes a folder a chart.
pub const FILE_NAME: &str = "Chart.yaml";
/// Helm's own limit for the content of an archive.
const MAX_ARCHIVE_BYTES: u64 = 100 << 20;

/// Returns true for a folder with `Chart.yaml`, and for an archive.
pub fn is_chart(path: &Path) -> bool {
    path.join(FILE_NAME).is_file() || (path.is_file() && is_archive(path))
}

/// Returns true if the path has the extension of a packaged chart.
pub fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
}

/// Returns the content of an archive without its compression.
pub fn open_archive(path: &Path) -> io::Result<impl io::Read> {
    File::open(path).map(decompress)
}

/// Decompresses an archive, up to the size that Helm accepts.
pub fn decompress(archive: impl io::Read) -> impl io::Read {
    GzDecoder::new(archive).take(MAX_ARCHIVE_BYTES)
}
