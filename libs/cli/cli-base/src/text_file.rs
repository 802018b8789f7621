//! Reads files as UTF-8 text, whatever their encoding, byte-order mark and line ends.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read, Write as _},
    path::{Path, PathBuf},
};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, WINDOWS_1252};
use ring::digest::{Context, SHA256};
use tempfile::{NamedTempFile, TempPath};

use crate::{failure::Failure, shell::quote_path, ui::escape_controls};

#[cfg(test)]
mod tests;

/// Number of bytes that are read and decoded at a time.
const CHUNK_BYTES: usize = 1 << 14;
/// Maximum characters of a line in a message.
const MAX_SHOWN_CHARACTERS: usize = 60;
/// First bytes of a ZIP archive, the format of spreadsheet workbooks.
const ZIP: &[u8] = b"PK\x03\x04";
/// First bytes of a gzip file.
const GZIP: &[u8] = b"\x1f\x8b";

/// File that was decoded once from beginning to end.
pub struct TextFile {
    path: PathBuf,
    /// Temporary file that is read instead of `path`.
    copy: Option<TempPath>,
    encoding: &'static Encoding,
    /// True if lines end with `\r` alone, as on old Macs.
    old_mac: bool,
    /// SHA-256 of the bytes, in hexadecimal. Generated ids begin with its first digits.
    pub digest: String,
    /// SHA-256 of the text, in hexadecimal, which decides whether a file has changed: the same for every encoding,
    /// byte-order mark and kind of line end. Equals `digest` for plain UTF-8 with one `\n` after each line.
    pub text_digest: String,
    /// Length in bytes.
    pub bytes: u64,
}

impl TextFile {
    /// Reads the whole file. `encoding` applies to a file without a byte-order mark; the default is UTF-8.
    /// `participle` names the failed action in messages, such as `cast`.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or has bytes that are invalid in its encoding.
    pub fn examine(
        path: &Path,
        encoding: Option<&'static Encoding>,
        participle: &str,
    ) -> Result<Self, Failure> {
        let failed = |e: io::Error| unreadable(path, &e);
        let assumed = encoding.unwrap_or(UTF_8);
        let mut pieces = ChunkDecoder::open(path, assumed).map_err(failed)?;
        let mut bytes = Context::new(&SHA256);
        let mut text = TextDigest::default();
        let mut length = 0;

        loop {
            let more = pieces.advance().map_err(failed)?;
            if length == 0 {
                refuse_archive(path, &pieces.raw)?;
            }
            text.update(&pieces.text);
            if pieces.malformed {
                return Err(invalid_encoding(path, text.line, assumed, participle));
            }
            if !more {
                break;
            }

            bytes.update(&pieces.raw);
            length += pieces.raw.len() as u64;
        }

        let is_code_page = assumed != UTF_8
            && assumed.is_ascii_compatible()
            && pieces.decoder.encoding() == assumed;
        if is_code_page && Utf8Lines::count(path).map_err(failed)?.are_majority() {
            let message = format!(
                "{} is UTF-8, and would be misread as {}",
                path.display(),
                assumed.name()
            );
            return Err(Failure::usage(message).hint("leave out --encoding"));
        }

        Ok(Self {
            path: path.to_owned(),
            copy: None,
            encoding: assumed,
            old_mac: text.returns && !text.newlines,
            digest: hex::encode(bytes.finish()),
            text_digest: text.finish(),
            bytes: length,
        })
    }

    /// Stores a text that was extracted from another kind of file. `path` only names it.
    pub fn from_text(path: PathBuf, text: &str, participle: &str) -> Result<Self, Failure> {
        let failed = |e: io::Error| Failure::failed(format!("cannot write a temporary file: {e}"));
        let mut copy = NamedTempFile::new().map_err(failed)?;
        copy.write_all(text.as_bytes()).map_err(failed)?;
        let copy = copy.into_temp_path();
        let examined = Self::examine(&copy, None, participle)?;
        Ok(Self {
            path,
            copy: Some(copy),
            ..examined
        })
    }

    /// Returns the path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the file from the beginning. Its lines end with `\n` or `\r\n`.
    pub fn open(&self) -> io::Result<BufReader<TextReader>> {
        let pieces = ChunkDecoder::open(
            self.copy.as_deref().unwrap_or(self.path.as_path()),
            self.encoding,
        )?;
        Ok(BufReader::with_capacity(
            CHUNK_BYTES,
            TextReader {
                pieces,
                given: 0,
                old_mac: self.old_mac,
                read: 0,
            },
        ))
    }
}

/// Reads a file chunk by chunk, and decodes each chunk.
struct ChunkDecoder {
    file: File,
    decoder: Decoder,
    raw: Vec<u8>,
    text: Vec<u8>,
    /// True if the text stops before bytes that are invalid in the encoding.
    malformed: bool,
    ended: bool,
}

impl ChunkDecoder {
    fn open(path: &Path, encoding: &'static Encoding) -> io::Result<Self> {
        let file = File::open(path)?;
        Ok(Self {
            file,
            decoder: encoding.new_decoder(),
            raw: vec![],
            text: vec![],
            malformed: false,
            ended: false,
        })
    }

    /// Reads the next chunk. Returns `false` at the end, when the text may still have a last character.
    fn advance(&mut self) -> io::Result<bool> {
        self.raw.clear();
        self.text.clear();
        if self.ended {
            return Ok(false);
        }

        (&self.file)
            .take(CHUNK_BYTES as u64)
            .read_to_end(&mut self.raw)?;
        self.ended = self.raw.is_empty();

        let room = self
            .decoder
            .max_utf8_buffer_length_without_replacement(self.raw.len());
        self.text.resize(room.unwrap_or(CHUNK_BYTES * 4), 0);
        let (result, _, written) =
            self.decoder
                .decode_to_utf8_without_replacement(&self.raw, &mut self.text, self.ended);
        self.text.truncate(written);
        self.malformed = matches!(result, DecoderResult::Malformed(..));
        Ok(!self.ended)
    }
}

/// Reads the text of a file as UTF-8.
pub struct TextReader {
    pieces: ChunkDecoder,
    /// Number of bytes of the current chunk that the caller has read.
    given: usize,
    old_mac: bool,
    /// Number of bytes of the file read so far.
    pub read: u64,
}

impl Read for TextReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.given == self.pieces.text.len() {
            if self.pieces.malformed {
                return Err(io::Error::other("it changed while it was read"));
            }
            let more = self.pieces.advance()?;
            (self.given, self.read) = (0, self.read + self.pieces.raw.len() as u64);
            if !more && self.pieces.text.is_empty() {
                return Ok(0);
            }
        }

        let rest = self.pieces.text.get(self.given..).unwrap_or_default();
        let count = rest.len().min(buffer.len());
        let (Some(target), Some(source)) = (buffer.get_mut(..count), rest.get(..count)) else {
            return Ok(0);
        };

        target.copy_from_slice(source);
        if self.old_mac {
            target
                .iter_mut()
                .filter(|byte| **byte == b'\r')
                .for_each(|byte| *byte = b'\n');
        }

        self.given += count;
        Ok(count)
    }
}

/// Digests text. Every kind of line end counts as `\n`, and blank lines at the end are ignored.
struct TextDigest {
    hash: Context,
    /// Number of line ends that no text has followed yet.
    pending: usize,
    after_return: bool,
    returns: bool,
    newlines: bool,
    /// Current line, from 1.
    line: u64,
}

impl Default for TextDigest {
    fn default() -> Self {
        Self {
            hash: Context::new(&SHA256),
            pending: 0,
            after_return: false,
            returns: false,
            newlines: false,
            line: 1,
        }
    }
}

impl TextDigest {
    fn update(&mut self, mut text: &[u8]) {
        while let Some(at) = text.iter().position(|byte| matches!(byte, b'\r' | b'\n')) {
            let (line, rest) = text.split_at(at);
            self.add(line);
            let is_return = rest.first() == Some(&b'\r');
            // The second half of `\r\n` does not end another line.
            if is_return || !self.after_return {
                self.pending += 1;
                self.line += 1;
            }
            (self.returns, self.newlines) =
                (self.returns || is_return, self.newlines || !is_return);
            self.after_return = is_return;
            text = rest.get(1..).unwrap_or_default();
        }
        self.add(text);
    }

    fn add(&mut self, line: &[u8]) {
        if !line.is_empty() {
            (0..std::mem::take(&mut self.pending)).for_each(|_| self.hash.update(b"\n"));
            self.hash.update(line);
            self.after_return = false;
        }
    }

    fn finish(mut self) -> String {
        self.hash.update(b"\n");
        hex::encode(self.hash.finish())
    }
}

/// Counts the lines with characters beyond ASCII that are valid UTF-8. Text in another encoding hardly ever is.
#[derive(Default)]
struct Utf8Lines {
    valid: u64,
    invalid: u64,
}

impl Utf8Lines {
    fn count(path: &Path) -> io::Result<Self> {
        let mut lines = Self::default();
        for line in BufReader::new(File::open(path)?).split(b'\n') {
            let line = line?;
            if !line.is_ascii() {
                let count = if std::str::from_utf8(&line).is_ok() {
                    &mut lines.valid
                } else {
                    &mut lines.invalid
                };
                *count += 1;
            }
        }
        Ok(lines)
    }

    /// Returns true if the file is UTF-8, apart from a few broken lines.
    fn are_majority(&self) -> bool {
        self.valid > self.invalid
    }
}

fn refuse_archive(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    let shown = path.display();
    if bytes.starts_with(ZIP) {
        return Err(Failure::usage(format!(
            "{shown} is a workbook or another archive, not a text file"
        ))
        .hint("in the spreadsheet, save it as `CSV UTF-8`, and use that file"));
    }
    if bytes.starts_with(GZIP) {
        // Unlike `gunzip FILE`, this also works if the name does not end with `.gz`.
        let command = format!("gunzip < {} > NEW", quote_path(path));
        return Err(
            Failure::usage(format!("{shown} is compressed")).hint(format_args!(
                "unpack it to a new file, and use that one: {command}"
            )),
        );
    }
    Ok(())
}

/// Reports the line whose bytes are invalid in the encoding, and how to solve it. A byte-order mark overrides the
/// `assumed` encoding.
fn invalid_encoding(
    path: &Path,
    line: u64,
    assumed: &'static Encoding,
    participle: &str,
) -> Failure {
    let shown = path.display();
    let marked = read_marked_encoding(path);
    let name = marked.unwrap_or(assumed).name();
    let failure = Failure::usage(format!(
        "{shown}:{line}: this line is not {name}; nothing was {participle}"
    ));

    if marked.unwrap_or(assumed) == UTF_8
        && Utf8Lines::count(path).is_ok_and(|lines| lines.are_majority())
    {
        return failure
            .hint("most other lines are UTF-8: correct this one, and save the file as UTF-8");
    }
    if marked.is_some() {
        return failure.hint(format_args!(
            "the file is damaged, because its byte-order mark says that it is {name}: save or copy it again"
        ));
    }
    if assumed != UTF_8 {
        return failure.hint("name the encoding that the file was saved in: --encoding NAME");
    }

    let guess = read_raw_line(path, line).map(|bytes| {
        WINDOWS_1252
            .decode_without_bom_handling(&bytes)
            .0
            .into_owned()
    });
    let guess: String = guess
        .unwrap_or_default()
        .trim()
        .chars()
        .take(MAX_SHOWN_CHARACTERS)
        .collect();
    failure.hint(format_args!(
        "save the file as UTF-8 (in Excel: `CSV UTF-8`), or name its encoding: with --encoding windows-1252 the line reads `{}`",
        escape_controls(&guess)
    ))
}

/// Returns the encoding that the byte-order mark of a file names.
fn read_marked_encoding(path: &Path) -> Option<&'static Encoding> {
    let mut start = Vec::new();
    File::open(path)
        .ok()?
        .take(3)
        .read_to_end(&mut start)
        .ok()?;
    Encoding::for_bom(&start).map(|(encoding, _)| encoding)
}

fn read_raw_line(path: &Path, line: u64) -> Option<Vec<u8>> {
    let skipped = usize::try_from(line.checked_sub(1)?).ok()?;
    let reader = BufReader::new(File::open(path).ok()?);
    reader.split(b'\n').nth(skipped)?.ok()
}

/// Reports a file that cannot be read.
pub fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}
