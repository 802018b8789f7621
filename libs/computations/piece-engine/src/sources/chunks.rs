//! `--chunks`: cuts one text at the ends of records. A record is a line, a row of a table, or a group of lines.
//!
//! The cuts depend only on the text before them, so appending to it changes only the last chunk.

#[cfg(test)]
mod tests;

use std::io::Read;

use memchr::{memchr_iter, memchr2_iter, memrchr};
use pieces::{
    Chunk, Error, IoContext as _, Piece, PieceInput, PieceKind, PieceList, Result,
    format::{format_bytes, format_count, format_number},
    sources::ChunkRules,
};
use xxhash_rust::xxh3::Xxh3Default;

/// Longest record. It is in memory until its end is found.
const MAX_RECORD_BYTES: usize = 64 << 20;
/// Longest heading.
pub(crate) const MAX_HEADING_BYTES: usize = 1 << 20;
/// Bytes that are read at once. They stay in the processor's cache until they are hashed.
const BLOCK_BYTES: usize = 256 << 10;
/// Number of line ends at which a jump is tried. After that, each quote is looked at.
const MAX_SKIP_ATTEMPTS: usize = 16;
/// Beginnings of files that have no lines to cut at, and what they are.
const OTHER_FORMATS: [(&[u8], &str); 7] = [
    (b"\x1f\x8b", "compressed with gzip"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"\xfd7zXZ\0", "compressed with xz"),
    (b"PK\x03\x04", "a ZIP archive or a workbook"),
    (b"PAR1\x15", "a Parquet file"),
    (b"\xff\xfe", "UTF-16"),
    (b"\xfe\xff", "UTF-16"),
];

/// Position in the text.
#[derive(Debug, Clone, Copy, Default)]
struct TextPosition {
    offset: u64,
    /// Number of line ends before it.
    lines: u64,
}

struct Cutter<'c> {
    rules: ChunkRules,
    name: &'c str,
    list: PieceList,
    /// The text from `buffer_offset` on: the unfinished record, and the last block.
    buffer: Vec<u8>,
    buffer_offset: u64,
    scanned: TextPosition,
    record_end: TextPosition,
    chunk_start: TextPosition,
    /// Position up to which `hash` covers the chunk.
    hashed: u64,
    hash: Xxh3Default,
    /// `None` until it is read.
    heading: Option<Vec<u8>>,
    follows_quotes: bool,
    is_quoted: bool,
    /// Position after the last quote that closed a cell. Another quote there is a doubled one.
    closed: u64,
    /// Number of records that exceed the size, and the first and last line of the first.
    oversized: Option<(u32, u64, u64)>,
}

/// Lists one piece per chunk of a text. `name` is that of its file.
pub fn list_chunks(mut text: impl Read, rules: ChunkRules, name: &str, limit: u32) -> Result<PieceList> {
    let mut cutter = Cutter::new(rules, name, PieceList::new(PieceKind::Chunks, limit)?);
    loop {
        let mut block = text.by_ref().take(BLOCK_BYTES as u64);
        cutter.buffer.reserve(BLOCK_BYTES);
        let is_end = block.read_to_end(&mut cutter.buffer).during(&format!("read {name}"))? == 0;
        cutter.check_format()?;
        cutter.scan()?;
        cutter.drop_records();
        if cutter.is_quoted && (is_end || cutter.buffer.len() > MAX_RECORD_BYTES) {
            cutter.ignore_quotes()?;
        } else if cutter.buffer.len() > MAX_RECORD_BYTES {
            let message =
                format!("{}: this line is longer than {}", cutter.locate(), format_bytes(MAX_RECORD_BYTES as u64));
            return Err(Error::invalid(message, "--chunks needs a text whose lines end with \\n or \\r\\n"));
        } else if is_end {
            return cutter.finish();
        }
    }
}

impl<'c> Cutter<'c> {
    fn new(rules: ChunkRules, name: &'c str, list: PieceList) -> Self {
        Self {
            rules,
            name,
            list,
            buffer: vec![],
            buffer_offset: 0,
            scanned: TextPosition::default(),
            record_end: TextPosition::default(),
            chunk_start: TextPosition::default(),
            hashed: 0,
            hash: Xxh3Default::new(),
            heading: (!rules.has_heading).then(Vec::new),
            follows_quotes: rules.group_lines == 1,
            is_quoted: false,
            closed: 0,
            oversized: None,
        }
    }

    /// Returns the file and the line of the unfinished record.
    fn locate(&self) -> String {
        format!("{}:{}", self.name, self.record_end.lines + 1)
    }

    fn check_format(&self) -> Result<()> {
        let other = OTHER_FORMATS.iter().find(|(mark, _)| self.scanned.offset == 0 && self.buffer.starts_with(mark));
        let is_bzip2 =
            self.scanned.offset == 0 && matches!(self.buffer[..], [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..]);
        other.map(|(_, format)| *format).or(is_bzip2.then_some("compressed with bzip2")).map_or(Ok(()), |format| {
            let hint = "convert it to plain text such as UTF-8, and pipe that into --chunks -";
            Err(Error::invalid(format!("{} is {format}, so it cannot be cut at line ends", self.name), hint))
        })
    }

    /// Finds the ends of records in the new bytes.
    fn scan(&mut self) -> Result<()> {
        let buffer = std::mem::take(&mut self.buffer);
        while self.scanned.offset < self.buffer_offset + buffer.len() as u64 {
            self.skip_records(&buffer);
            self.scan_to_cut(&buffer)?;
        }
        self.buffer = buffer;
        Ok(())
    }

    /// Jumps to one of the last ends of a record that fit into the chunk, if that is one whatever precedes it. A quote
    /// that neither begins a cell nor follows a quote leaves the text unquoted, as the end of a cell or as a character.
    fn skip_records(&mut self, buffer: &[u8]) {
        let from = (self.scanned.offset - self.buffer_offset) as usize;
        let limit = (self.chunk_start.offset + self.rules.bytes).saturating_sub(self.buffer_offset);
        let mut end =
            if self.rules.group_lines == 1 && self.heading.is_some() { buffer.len().min(limit as usize) } else { 0 };
        for _ in 0..MAX_SKIP_ATTEMPTS {
            let Some(line_end) = buffer.get(from..end).and_then(|bytes| memrchr(b'\n', bytes)) else { return };
            let skipped = &buffer[from..=from + line_end];
            match self.follows_quotes.then(|| memrchr(b'"', skipped)).flatten().map(|at| from + at) {
                None if self.is_quoted => return,
                Some(at) if begins_cell(&buffer[..at]) || buffer[at - 1] == b'"' => end = at,
                _ => {
                    self.is_quoted = false;
                    self.scanned.offset += skipped.len() as u64;
                    self.scanned.lines += memchr_iter(b'\n', skipped).count() as u64;
                    self.record_end = self.scanned;
                    return;
                }
            }
        }
    }

    /// Looks at each quote and line end, up to the next cut or the end of the buffer.
    fn scan_to_cut(&mut self, buffer: &[u8]) -> Result<()> {
        let from = (self.scanned.offset - self.buffer_offset) as usize;
        let chunk_start = self.chunk_start.offset;
        let quote = if self.follows_quotes { b'"' } else { b'\n' };
        for at in memchr2_iter(b'\n', quote, &buffer[from..]).map(|at| from + at) {
            let after = self.buffer_offset + at as u64 + 1;
            if buffer[at] == b'\n' {
                self.scanned.lines += 1;
                let is_end = self.rules.group_lines == 1
                    || self.heading.is_none()
                    || self.scanned.lines - self.record_end.lines == u64::from(self.rules.group_lines);
                if is_end && !self.is_quoted {
                    self.end_record(TextPosition { offset: after, lines: self.scanned.lines }, buffer)?;
                    if self.chunk_start.offset != chunk_start {
                        self.scanned.offset = after;
                        return Ok(());
                    }
                }
            } else if self.is_quoted {
                self.is_quoted = false;
                self.closed = after;
            } else {
                self.is_quoted = begins_cell(&buffer[..at]) || self.closed + 1 == after;
            }
        }
        self.scanned.offset = self.buffer_offset + buffer.len() as u64;
        Ok(())
    }

    #[inline]
    fn end_record(&mut self, end: TextPosition, buffer: &[u8]) -> Result<()> {
        if self.heading.is_none() {
            return self.end_heading(end, buffer);
        }
        if end.offset - self.chunk_start.offset > self.rules.bytes {
            self.end_chunk(buffer)?;
            if end.offset - self.chunk_start.offset > self.rules.bytes {
                self.oversized.get_or_insert((0, self.record_end.lines + 1, end.lines)).0 += 1;
            }
        }
        self.record_end = end;
        Ok(())
    }

    fn end_heading(&mut self, end: TextPosition, buffer: &[u8]) -> Result<()> {
        if end.offset > MAX_HEADING_BYTES as u64 {
            let message = format!("the first line of {} exceeds {}", self.name, format_bytes(MAX_HEADING_BYTES as u64));
            return Err(Error::invalid(message, "leave out --heading"));
        }
        let heading = &buffer[..end.offset as usize];
        self.hash.update(heading);
        self.heading = Some(heading.to_vec());
        self.record_end = end;
        self.chunk_start = end;
        self.hashed = end.offset;
        Ok(())
    }

    fn hash_records(&mut self, buffer: &[u8]) {
        let place = |offset: u64| (offset - self.buffer_offset) as usize;
        self.hash.update(&buffer[place(self.hashed)..place(self.record_end.offset)]);
        self.hashed = self.record_end.offset;
    }

    /// Lists the finished records since the last cut, if there are any.
    fn end_chunk(&mut self, buffer: &[u8]) -> Result<()> {
        let start = self.chunk_start;
        let end = self.record_end;
        if end.offset == start.offset {
            return Ok(());
        }
        self.hash_records(buffer);
        let heading = self.heading.as_deref().unwrap_or_default();
        let chunk = Chunk {
            offset: start.offset,
            bytes: end.offset - start.offset,
            heading_bytes: heading.len() as u64,
            hash: self.hash.digest(),
        };
        self.hash.reset();
        self.hash.update(heading);
        self.chunk_start = end;
        let value = format!("lines {}-{}", start.lines + 1, end.lines);
        self.list.push_with_input(&Piece(vec![value.as_str().into()]), Some(&PieceInput::Chunk(chunk)))
    }

    /// Keeps only the unfinished record in memory.
    fn drop_records(&mut self) {
        let mut buffer = std::mem::take(&mut self.buffer);
        self.hash_records(&buffer);
        buffer.drain(..(self.record_end.offset - self.buffer_offset) as usize);
        self.buffer_offset = self.record_end.offset;
        self.buffer = buffer;
    }

    /// Goes back to a quote that is never closed. In a text that is no table, it is a character like any other.
    fn ignore_quotes(&mut self) -> Result<()> {
        if self.name.to_ascii_lowercase().split('.').skip(1).any(|extension| extension == "csv") {
            return Err(Error::invalid(
                format!("{}: a quote opens a cell in this row, and is never closed", self.locate()),
                "the file may be cut off; to ignore quotes, pipe it into --chunks -",
            ));
        }
        self.follows_quotes = false;
        self.is_quoted = false;
        self.scanned = self.record_end;
        Ok(())
    }

    fn finish(mut self) -> Result<PieceList> {
        let buffer = std::mem::take(&mut self.buffer);
        if !buffer.is_empty() {
            let end = TextPosition { lines: self.scanned.lines + u64::from(!buffer.ends_with(b"\n")), ..self.scanned };
            self.check_last_record(&buffer, end.lines - self.record_end.lines)?;
            self.end_record(end, &buffer)?;
        }
        self.end_chunk(&buffer)?;
        self.list.notes.extend(self.oversized.map(|(count, line, last)| {
            let what = match self.rules.group_lines {
                1 if last > line => format!("row, whose quotes reach to line {last},"),
                1 => "line".to_owned(),
                _ => "group of lines".to_owned(),
            };
            format!(
                "{}:{line}: this {what} is larger than the --chunk-size of {}, so it is a chunk of its own ({} in all)",
                self.name,
                format_bytes(self.rules.bytes),
                format_number(count)
            )
        }));
        Ok(self.list)
    }

    /// Checks the text after the last complete record, which has this many lines.
    fn check_last_record(&self, rest: &[u8], lines: u64) -> Result<()> {
        let has_bare_return = rest.trim_ascii_end().windows(2).any(|pair| pair[0] == b'\r' && pair[1] != b'\n');
        if self.record_end.offset == 0 && has_bare_return {
            let message = format!("the lines of {} end with \\r, as on old Macs", self.name);
            return Err(Error::invalid(message, "convert it: tr '\\r' '\\n' < FILE | marea run … --chunks -"));
        }
        let group = u64::from(self.rules.group_lines);
        if lines < group && self.heading.is_some() && !rest.trim_ascii().is_empty() {
            let message =
                format!("{}: the last group has {} instead of {group}", self.locate(), format_count(lines, "line"));
            return Err(Error::invalid(message, "the file may be cut off; otherwise check --chunk-group"));
        }
        Ok(())
    }
}

/// Returns true if a quote after this text opens a cell. Within a cell, as in `5" disk`, it is a character.
#[inline]
fn begins_cell(before: &[u8]) -> bool {
    matches!(before, [] | [0xef, 0xbb, 0xbf] | [.., b'\n' | b',' | b';' | b'\t' | b'|'] | [.., b',' | b';', b' '])
}
