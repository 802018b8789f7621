//! Computes the fingerprints of files. A file is read only if its inode, size or times have changed.

use std::{
    fs::{self, File, Metadata},
    io::{self, Read as _},
    os::unix::fs::FileExt as _,
    path::Path,
    time::Duration,
};

use observer::FileStat;
use pieces::{Fingerprint, WRITE_BITS};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use crate::clock::read_clock;

/// Files up to this size are compared by content. Reading a larger one could take longer than its piece.
pub(crate) const MAX_COMPARED_BYTES: u64 = 64 << 20;
/// The same for each file of a set whose files exceed [`MAX_SET_BYTES`] together.
const MAX_MEMBER_BYTES: u64 = 1 << 20;
const MAX_SET_BYTES: u64 = 1 << 30;
/// Number and size of the samples of a larger file.
const SAMPLES: u64 = 16;
const SAMPLE_BYTES: u64 = 4 << 10;
/// Size of the buffer for reading.
const BUFFER_BYTES: u64 = 256 << 10;

/// Returns the time of the last change of a file's content or attributes, in microseconds since 1970.
pub(crate) fn read_change_time(stat: FileStat) -> u64 {
    (stat.changed.0 * 1_000_000 + stat.changed.1 / 1_000).unsigned_abs()
}

/// Returns by how much the timestamps of a file may lag behind the clock.
pub(crate) fn find_clock_tick(stat: FileStat) -> Duration {
    // FAT counts in steps of two seconds. Linux updates its coarse clock every 10 ms or more often.
    if stat.changed.1 == 0 {
        Duration::from_secs(2)
    } else {
        Duration::from_millis(12)
    }
}

fn is_recent(stat: FileStat) -> bool {
    read_clock().abs_diff(read_change_time(stat)) < find_clock_tick(stat).as_micros() as u64
}

fn hash_numbers<const N: usize>(numbers: [i64; N]) -> u64 {
    xxh3_64(numbers.map(i64::to_le_bytes).as_flattened())
}

pub(crate) fn stamp_file(stat: impl Into<FileStat>) -> u64 {
    let FileStat {
        inode,
        bytes,
        modified,
        changed,
        ..
    } = stat.into();
    let write = hash_numbers([inode as i64, bytes as i64, modified.0, modified.1]);
    join_stamps(write, hash_numbers([write as i64, changed.0, changed.1]))
}

fn join_stamps(write: u64, all: u64) -> u64 {
    (write & WRITE_BITS) | (all & !WRITE_BITS)
}

/// Returns a fingerprint without reading the file. It differs from the file's as soon as the stamp does.
pub(crate) fn describe_attributes(stat: FileStat) -> Fingerprint {
    let modified = hash_numbers(stat.modified.into());
    Fingerprint {
        content: stat.bytes,
        modified,
        bytes: stat.bytes,
        stamp: stamp_file(stat),
        is_recent: false,
    }
}

/// Returns the fingerprint of a regular file; `None` for anything else.
pub(crate) fn read_path(path: &Path, known: Option<Fingerprint>) -> Option<Fingerprint> {
    let about = fs::metadata(path).ok().filter(Metadata::is_file)?;
    Some(read_file(path, &about, known, MAX_COMPARED_BYTES))
}

/// Returns the fingerprint of a file. Takes only samples if it has more than `limit` bytes.
pub(crate) fn read_file(
    path: &Path,
    stat: impl Into<FileStat>,
    known: Option<Fingerprint>,
    limit: u64,
) -> Fingerprint {
    let stat = stat.into();
    let stamp = stamp_file(stat);
    if let Some(known) = known.filter(|known| known.stamp == stamp && !known.is_recent) {
        return known;
    }

    // Asked first: a write during the reading must not be overlooked.
    let is_recent = is_recent(stat);
    let bytes = stat.bytes;
    let content = if bytes <= limit {
        hash_content(path, bytes)
    } else {
        hash_samples(path, bytes)
    };
    let modified = if bytes <= limit && content.is_ok() {
        0
    } else {
        hash_numbers(stat.modified.into())
    };

    Fingerprint {
        content: content.unwrap_or(bytes),
        modified,
        bytes,
        stamp,
        is_recent,
    }
}

fn hash_content(path: &Path, bytes: u64) -> io::Result<u64> {
    hash_bytes(File::open(path)?, bytes)
}

/// Returns the content of the fingerprint that a file with these bytes has.
pub(crate) fn hash_bytes(content: impl io::Read, bytes: u64) -> io::Result<u64> {
    let mut file = content.take(bytes);
    let mut buffer = vec![0; bytes.min(BUFFER_BYTES) as usize];
    let mut hash = Xxh3Default::new();
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hash.digest()),
            read => hash.update(&buffer[..read]),
        }
    }
}

fn hash_samples(path: &Path, bytes: u64) -> io::Result<u64> {
    let file = File::open(path)?;
    let mut sample = [0; SAMPLE_BYTES as usize];
    let mut hash = Xxh3Default::new();
    hash.update(&bytes.to_le_bytes());
    for number in 0..SAMPLES {
        file.read_exact_at(&mut sample, (bytes - SAMPLE_BYTES) * number / (SAMPLES - 1))?;
        hash.update(&sample);
    }
    Ok(hash.digest())
}

/// Returns the size up to which each file of a set is compared by content.
pub(crate) fn choose_limit(total_bytes: u64) -> u64 {
    if total_bytes <= MAX_SET_BYTES {
        MAX_COMPARED_BYTES
    } else {
        MAX_MEMBER_BYTES
    }
}

/// Returns one fingerprint for the names below `root` and the contents of sorted files.
pub(super) fn read_files<'p>(
    paths: impl Iterator<Item = &'p Path> + Clone,
    root: &Path,
    known: Option<Fingerprint>,
) -> Fingerprint {
    let files = || {
        paths
            .clone()
            .filter_map(|path| Some((path, fs::metadata(path).ok()?)))
    };
    let add = |hash: &mut Xxh3Default, path: &Path, number: u64| {
        hash.update(
            path.strip_prefix(root)
                .unwrap_or(path)
                .as_os_str()
                .as_encoded_bytes(),
        );
        hash.update(&number.to_le_bytes());
    };

    let mut whole = Fingerprint::default();
    let mut writes = Xxh3Default::new();
    let mut stamps = Xxh3Default::new();
    for (path, about) in files() {
        let stamp = stamp_file(&about);
        add(&mut writes, path, stamp & WRITE_BITS);
        add(&mut stamps, path, stamp);
        whole.bytes += about.len();
        whole.is_recent |= is_recent(FileStat::from(&about));
    }
    whole.stamp = join_stamps(writes.digest(), stamps.digest());

    if let Some(known) = known.filter(|known| known.stamp == whole.stamp && !known.is_recent) {
        return known;
    }

    let mut contents = Xxh3Default::new();
    for (path, about) in files() {
        let file = read_file(path, &about, None, choose_limit(whole.bytes));
        add(&mut contents, path, file.content);
        whole.modified = whole.modified.rotate_left(1).wrapping_add(file.modified);
    }
    Fingerprint {
        content: contents.digest(),
        ..whole
    }
}
