//! Bundles: files with the outputs of many pieces, one after the other.

use std::{
    fs::File,
    io::{self, Read, Seek as _, SeekFrom, Write as _},
    os::unix::fs::{FileExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use walkdir::{WalkDir, os::unix::PermissionsExt as _};
use xxhash_rust::xxh3::Xxh3Default;

use crate::{
    Extent, IoContext as _, Masker, OutputFile, OutputFolder, RawText, Record, Result,
    format::format_number, frames::FileCursor, hash_value,
};

/// Maximum number of files in one `{out}` folder. Their names are in one record.
const MAX_FILES: usize = 100_000;

/// Size of the buffer for hashing outputs.
const BUFFER_BYTES: u64 = 128 << 10;

/// Permissions that are kept: not those that change the user or the group of a program.
pub(crate) const PERMISSION_BITS: u32 = 0o777;

/// Stored bytes, on a disk or in object storage.
pub trait Bundles: Sync {
    /// Opens bytes of a bundle. The reader may end early if the bundle is damaged, and may continue after the extent.
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>>;
}

/// A file is the only bundle for its chunks.
impl Bundles for File {
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(FileCursor {
            file: self,
            offset: extent.offset,
        }))
    }
}

/// Reads exactly this many bytes, or fails.
pub(crate) struct WholeReader<'r>(pub io::Take<Box<dyn Read + 'r>>);

impl Read for WholeReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 if self.0.limit() > 0 && !buffer.is_empty() => Err(io::Error::other(
                "a stored output is incomplete; run the command with --again",
            )),
            read => Ok(read),
        }
    }
}

/// Opens bytes of a bundle. The reader fails if some are missing.
pub fn open_whole(data: &dyn Bundles, extent: Extent) -> io::Result<impl Read + '_> {
    let reader = if extent.bytes == 0 {
        Box::new(io::empty())
    } else {
        data.open_extent(extent)?
    };
    Ok(WholeReader(reader.take(extent.bytes)))
}

/// Appends the outputs of one worker's pieces to a bundle.
pub struct BundleWriter {
    number: u64,
    path: PathBuf,
    file: File,
    length: u64,
}

impl BundleWriter {
    /// Creates a bundle, or empties it.
    pub fn create(path: &Path, number: u64) -> Result<Self> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path);
        Ok(Self {
            number,
            path: path.to_owned(),
            file: file.on_path("write", path)?,
            length: 0,
        })
    }

    /// Returns the file.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Returns the empty extent at the end.
    pub fn end(&self) -> Extent {
        Extent {
            bundle: self.number,
            offset: self.length,
            bytes: 0,
        }
    }

    /// Appends bytes.
    pub fn append(&mut self, bytes: &[u8]) -> Result<()> {
        self.file.write_all(bytes).on_path("write", &self.path)?;
        self.length += bytes.len() as u64;
        Ok(())
    }

    /// Ends the text from `offset` on with a line break, unless it is empty or has one.
    pub fn end_line(&mut self, offset: u64) -> Result<()> {
        let mut last = *b"\n";
        if self.length > offset {
            self.file
                .read_exact_at(&mut last, self.length - 1)
                .on_path("read", &self.path)?;
        }
        if last == *b"\n" {
            Ok(())
        } else {
            self.append(b"\n")
        }
    }

    /// Appends what a reader has.
    pub fn append_from(&mut self, mut reader: impl Read) -> Result<()> {
        self.length += io::copy(&mut reader, &mut self.file).on_path("write", &self.path)?;
        Ok(())
    }

    /// Removes everything from `offset` on.
    pub fn truncate(&mut self, offset: u64) -> Result<()> {
        self.length = offset;
        self.file
            .set_len(offset)
            .and_then(|()| self.file.seek(SeekFrom::Start(offset)))
            .on_path("write", &self.path)?;
        Ok(())
    }

    /// Returns a hash of the outputs of a record, which must be the last ones in the bundle. It is never 0.
    pub fn hash_outputs(&self, record: &Record) -> Result<u64> {
        let mut hash = Xxh3Default::new();
        let mut offset = record.stdout.offset;
        let mut buffer = vec![0; (self.length - offset).min(BUFFER_BYTES) as usize];
        while offset < self.length {
            let part = &mut buffer[..(self.length - offset).min(BUFFER_BYTES) as usize];
            self.file
                .read_exact_at(part, offset)
                .on_path("read", &self.path)?;
            hash.update(part);
            offset += part.len() as u64;
        }

        if !record.files.is_empty() || !record.folders.is_empty() {
            let files = Vec::from_iter(
                record
                    .files
                    .iter()
                    .map(|file| (&file.path, file.bytes, file.mode)),
            );
            hash.update(&hash_value(&(files, &record.folders)).to_le_bytes());
        }
        Ok(hash.digest().max(1))
    }

    /// Of everything from `offset` on, keeps only the last `bytes`, without secrets. Returns them.
    pub fn keep_end(&mut self, offset: u64, bytes: u64, masker: &Masker) -> Result<Vec<u8>> {
        // More, because a secret may begin before these bytes.
        let mut end = vec![0; (2 * bytes).min(self.length - offset) as usize];
        let from = self.length - end.len() as u64;
        self.file
            .read_exact_at(&mut end, from)
            .on_path("read", &self.path)?;
        masker.mask(&mut end);
        end.drain(..end.len().saturating_sub(bytes as usize));

        self.truncate(offset)?;
        self.append(&end)?;
        Ok(end)
    }

    /// Appends the files in a folder, sorted by name, and lists them in the record. The inner error says why the folder
    /// is no valid output.
    pub fn append_folder(
        &mut self,
        folder: &Path,
        record: &mut Record,
    ) -> Result<Result<(), String>> {
        let mut files = vec![];
        let mut folders = vec![];
        let usual_mode = folder
            .metadata()
            .map(|about| about.permissions().mode() & PERMISSION_BITS)
            .ok();

        for entry in WalkDir::new(folder)
            .follow_root_links(false)
            .sort_by_file_name()
        {
            let entry = match entry {
                Ok(entry) if entry.depth() == 0 && entry.file_type().is_dir() => continue,
                Ok(entry) => entry,
                Err(error) => {
                    return Ok(Err(format!(
                        "{{out}} cannot be read: {}",
                        io::Error::from(error).kind()
                    )));
                }
            };

            let path = RawText::from(entry.path().strip_prefix(folder).unwrap_or(entry.path()));
            if files.len() + folders.len() == MAX_FILES {
                return Ok(Err(format!(
                    "{{out}} has more than {} files",
                    format_number(MAX_FILES as u64)
                )));
            }

            if entry.file_type().is_dir() {
                let mode = entry
                    .metadata()
                    .map_or(0o755, |about| about.permissions().mode() & PERMISSION_BITS);
                if Some(mode) != usual_mode
                    || entry
                        .path()
                        .read_dir()
                        .is_ok_and(|mut entries| entries.next().is_none())
                {
                    folders.push(OutputFolder { path, mode });
                }
                continue;
            }

            if !entry.file_type().is_file() || path.0.is_empty() {
                return Ok(Err(format!(
                    "{{out}}/{path} is a link or a device; only files and folders are kept"
                )));
            }

            let (file, about) =
                match File::open(entry.path()).and_then(|file| Ok((file.metadata()?, file))) {
                    Ok((about, file)) => (file, about),
                    Err(error) => {
                        return Ok(Err(format!(
                            "{{out}}/{path} cannot be read: {}",
                            error.kind()
                        )));
                    }
                };

            let begin = self.length;
            self.append_from(file.take(about.len()))?;
            let bytes = self.length - begin;
            let mode = about.permissions().mode() & PERMISSION_BITS;
            files.push(OutputFile {
                path,
                bytes,
                executable: mode & 0o100 != 0,
                mode: Some(mode),
            });
        }

        record.files = files;
        record.folders = folders;
        Ok(Ok(()))
    }
}

/// Leaves out each heading that repeats the one before it.
#[derive(Default)]
pub struct OutputJoiner {
    /// [Hash](Record::heading_hash) of the last heading.
    heading: Option<u64>,
}

impl OutputJoiner {
    /// Returns the part of the next output that belongs to the result.
    pub fn select(&mut self, record: &Record) -> Extent {
        let Record {
            stdout,
            heading_bytes,
            heading_hash,
            ..
        } = *record;

        let before = if heading_bytes > 0 {
            self.heading.replace(heading_hash)
        } else {
            None
        };
        let is_repeated =
            before.is_some_and(|before| before == heading_hash || before == 0 || heading_hash == 0);
        let skipped = if is_repeated {
            heading_bytes.min(stdout.bytes)
        } else {
            0
        };

        Extent {
            offset: stdout.offset + skipped,
            bytes: stdout.bytes - skipped,
            ..stdout
        }
    }
}
