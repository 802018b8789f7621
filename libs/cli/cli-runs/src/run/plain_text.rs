//! Opens the text of `--chunks` so that any part of it can be read: a plain file in place, anything else as a copy.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read, Seek as _, Write as _},
    os::fd::AsRawFd as _,
    path::{Path, PathBuf},
};

use cli_base::failure::Failure;
use pieces::{IoContext as _, format::format_bytes};

use crate::runs::{StatusLine, open_local_runs};

/// Size of the buffers for copying.
const BUFFER_BYTES: usize = 256 << 10;
/// Logarithm of the largest window that `zstd --long` writes.
const MAX_WINDOW_LOG: u32 = 31;

#[derive(Clone, Copy)]
enum Compression {
    Gzip,
    Zstd,
}

impl Compression {
    fn recognize(beginning: &[u8]) -> Option<Self> {
        match beginning {
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            // The second is a frame without data, with which `pzstd` begins.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Self::Zstd),
            _ => None,
        }
    }

    fn unpack<'r>(self, packed: impl BufRead + 'r) -> io::Result<Box<dyn Read + 'r>> {
        Ok(match self {
            Self::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(packed)),
            Self::Zstd => {
                let mut decoder = zstd::Decoder::with_buffer(packed)?;
                decoder.window_log_max(MAX_WINDOW_LOG)?;
                Box::new(decoder)
            }
        })
    }
}

/// A plain text on a disk.
pub struct PlainText {
    pub file: File,
    /// Name of the file without `.gz` or `.zst`.
    pub name: PathBuf,
}

impl PlainText {
    /// Opens the file at `path`, whose content is `input`. `shown` is its name for messages.
    pub fn open(path: &Path, mut input: impl Read, shown: &str) -> Result<Self, Failure> {
        let mut beginning = vec![];
        input
            .by_ref()
            .take(4)
            .read_to_end(&mut beginning)
            .during(&format!("read {shown}"))?;

        let compression = Compression::recognize(&beginning);
        let is_packed_name = compression.is_some()
            && path
                .extension()
                .is_some_and(|end| end == "gz" || end == "zst");
        let name = if is_packed_name {
            path.file_stem()
        } else {
            path.file_name()
        };
        let name = PathBuf::from(name.filter(|name| *name != "-").unwrap_or("input".as_ref()));

        if compression.is_none()
            && path != "-"
            && path.is_file()
            && !path.starts_with("/dev/fd")
            && path != "/dev/stdin"
        {
            return Ok(Self {
                file: File::open(path).on_path("read", path)?,
                name,
            });
        }

        let input = BufReader::with_capacity(BUFFER_BYTES, beginning.chain(input));
        let text = match compression {
            Some(compression) => compression.unpack(input)?,
            None => Box::new(input),
        };
        Ok(Self {
            file: copy_text(text, shown)?,
            name,
        })
    }

    /// Returns a path under which this process can read the text. A copy has no other.
    pub fn locate(&self) -> PathBuf {
        format!("/dev/fd/{}", self.file.as_raw_fd()).into()
    }
}

/// Copies a text into a file that disappears with this process. It is in the state folder, because `/tmp` may be memory.
fn copy_text(mut text: impl Read, shown: &str) -> Result<File, Failure> {
    let runs = open_local_runs()?;
    runs.create()?;
    let mut file = tempfile::tempfile_in(runs.path()).on_path("write to", runs.path())?;
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut line = StatusLine::new();
    let mut bytes = 0;
    loop {
        let length = text
            .read(&mut buffer)
            .map_err(|error| explain_damage(&error, shown, bytes))?;
        if length == 0 {
            return Ok(file.rewind().map(|()| file)?);
        }
        file.write_all(&buffer[..length])
            .on_path(&format!("copy {shown} to"), runs.path())?;
        bytes += length as u64;
        line.show_bar(0, 0, || format!("reading {shown}: {}", format_bytes(bytes)));
    }
}

fn explain_damage(error: &io::Error, shown: &str, bytes: u64) -> Failure {
    let fault = match error.kind() {
        _ if error.raw_os_error().is_some() => {
            return Failure::usage(format!("cannot read {shown}: {error}"));
        }
        io::ErrorKind::UnexpectedEof => "is cut off".to_owned(),
        _ => format!("is damaged ({error})"),
    };
    Failure::usage(format!(
        "{shown} {fault} after {} of text, so nothing has run",
        format_bytes(bytes)
    ))
    .hint("copy or download it again")
}
