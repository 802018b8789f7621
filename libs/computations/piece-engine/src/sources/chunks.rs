//! `--chunks`: cuts one text at the ends of records. A record is a line, a row of a table, a sequence, or a
//! group of lines.
//!
//! The cuts depend only on the text before them, so appending to it changes only the last chunk.

mod layout;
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

use self::layout::{FastqPart, Layout};
use super::{
    heading::{MAX_HEADING_BYTES, find_heading, has_number, is_sam_header, needs_more_text},
    rows::describe_escapes,
};

/// Longest record, except in FASTA. It is in memory until its end is found.
const MAX_RECORD_BYTES: usize = 64 << 20;
/// Bytes that are read at once. They stay in the processor's cache until they are hashed.
const BLOCK_BYTES: usize = 256 << 10;
/// Number of line ends at which a jump is tried. After that, each quote is looked at.
const MAX_SKIP_ATTEMPTS: usize = 16;
/// First bytes and descriptions of formats that cannot be cut into lines.
const OTHER_FORMATS: [(&[u8], &str); 10] = [
    (b"\x1f\x8b", "compressed with gzip"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"\xfd7zXZ\0", "compressed with xz"),
    (b"PK\x03\x04", "a ZIP archive or a workbook"),
    (b"PAR1\x15", "a Parquet file"),
    (b"BAM\x01", "a BAM file"),
    (b"BCF\x02", "a BCF file"),
    (b"CRAM\x03", "a CRAM file"),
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
    layout: Layout,
    name: &'c str,
    list: PieceList,
    /// The text from `buffer_offset` on: the unfinished record, and the last block.
    buffer: Vec<u8>,
    buffer_offset: u64,
    scanned: TextPosition,
    /// Position after the last line end.
    line_start: u64,
    record_end: TextPosition,
    chunk_start: TextPosition,
    /// Position up to which `hash` covers the chunk.
    hashed: u64,
    hash: Xxh3Default,
    /// `None` until it is read.
    heading: Option<Vec<u8>>,
    /// Position of the last line of the heading. The comments before it have no cells.
    names_start: u64,
    follows_quotes: bool,
    /// The first line with `\"` within a cell. From there on, backslashes are escapes.
    first_escape: Option<u64>,
    is_quoted: bool,
    /// Position after the last quote that closed a cell. Another quote there is a doubled one.
    closed: u64,
    /// Number of records that exceed the size, and the first and last line of the first.
    oversized: Option<(u32, u64, u64)>,
}

/// Lists one piece per chunk of a text. `name` is that of its file.
pub fn list_chunks(
    mut text: impl Read,
    rules: ChunkRules,
    name: &str,
    limit: u32,
) -> Result<PieceList> {
    let action = format!("read {name}");
    let mut read_block = |buffer: &mut Vec<u8>| {
        buffer.reserve(BLOCK_BYTES);
        text.by_ref()
            .take(BLOCK_BYTES as u64)
            .read_to_end(buffer)
            .map(|length| length == 0)
            .during(&action)
    };

    let mut beginning = vec![];
    let mut is_end = read_block(&mut beginning)?;
    check_format(&beginning, name)?;
    while rules.has_heading && !is_end && needs_more_text(&beginning) {
        is_end = read_block(&mut beginning)?;
    }

    let mut cutter = Cutter::new(
        rules,
        name,
        PieceList::new(PieceKind::Chunks, limit)?,
        beginning,
    );

    loop {
        cutter.scan(is_end)?;
        cutter.drop_records()?;
        let is_too_long = cutter.buffer.len() > MAX_RECORD_BYTES && cutter.layout != Layout::Fasta;
        if cutter.is_quoted && (is_end || is_too_long) {
            cutter.ignore_quotes()?;
        } else if is_too_long {
            let message = format!(
                "{}: this line is longer than {}",
                cutter.locate(),
                format_bytes(MAX_RECORD_BYTES as u64)
            );
            return Err(Error::invalid(
                message,
                "--chunks needs a text whose lines end with \\n or \\r\\n",
            ));
        } else if is_end {
            return cutter.finish();
        }
        is_end = read_block(&mut cutter.buffer)?;
    }
}

fn check_format(beginning: &[u8], name: &str) -> Result<()> {
    let other = OTHER_FORMATS
        .iter()
        .find(|(mark, _)| beginning.starts_with(mark));
    let is_bzip2 = matches!(beginning, [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..]);
    other
        .map(|(_, format)| *format)
        .or(is_bzip2.then_some("compressed with bzip2"))
        .map_or(Ok(()), |format| {
            let hint = "convert it to plain text such as UTF-8, and pipe that into --chunks -";
            Err(Error::invalid(
                format!("{name} is {format}, so it cannot be cut at line ends"),
                hint,
            ))
        })
}

impl<'c> Cutter<'c> {
    fn new(rules: ChunkRules, name: &'c str, mut list: PieceList, beginning: Vec<u8>) -> Self {
        let heading = if rules.has_heading {
            find_heading(&beginning)
        } else {
            None
        };
        let layout = Layout::recognize(
            &beginning[heading.map_or(0, |heading| heading.end)..],
            rules.group_lines,
        );

        if let Some(heading) = heading.filter(|heading| heading.names > 0) {
            let lines = memchr_iter(b'\n', &beginning[..heading.end]).count();
            let names = &beginning[heading.names..heading.end];
            let may_be_row = !names.starts_with(b"#") && !is_sam_header(names) && has_number(names);
            let note = if may_be_row {
                format!(
                    "warning: {name}: each chunk begins with lines 1-{lines}, although line {lines} has numbers; if it is \
                     a row, leave out --heading"
                )
            } else {
                format!("{name}: the heading with its comments is lines 1-{lines}")
            };
            list.notes.push(note);
        } else if !rules.has_heading && beginning.starts_with(b"##fileformat=VCF") {
            list.notes.push(format!(
                "warning: {name} is VCF, and only its first chunk has the header; add --heading"
            ));
        }

        Self {
            rules,
            layout,
            name,
            list,
            buffer: beginning,
            buffer_offset: 0,
            scanned: TextPosition::default(),
            line_start: 0,
            record_end: TextPosition::default(),
            chunk_start: TextPosition::default(),
            hashed: 0,
            hash: Xxh3Default::new(),
            heading: (!rules.has_heading).then(Vec::new),
            names_start: heading.map_or(0, |heading| heading.names as u64),
            follows_quotes: layout == Layout::Rows,
            first_escape: None,
            is_quoted: false,
            closed: 0,
            oversized: None,
        }
    }

    /// Returns the file and the line of the unfinished record.
    fn locate(&self) -> String {
        format!("{}:{}", self.name, self.record_end.lines + 1)
    }

    /// Finds the ends of records in the new bytes. The last one waits for the next block, because its meaning may depend
    /// on the byte after it.
    fn scan(&mut self, is_end: bool) -> Result<()> {
        let buffer = std::mem::take(&mut self.buffer);
        let length = buffer.len().saturating_sub(usize::from(!is_end));
        while self.scanned.offset < self.buffer_offset + length as u64 {
            self.skip_records(&buffer[..length]);
            self.scan_to_cut(&buffer, length)?;
        }
        self.buffer = buffer;
        Ok(())
    }

    /// Jumps to one of the last ends of a record that fit into the chunk, if that is one whatever precedes it. A quote
    /// that neither begins a cell nor follows a quote leaves the text unquoted, as the end of a cell or as a character.
    fn skip_records(&mut self, buffer: &[u8]) {
        let from = (self.scanned.offset - self.buffer_offset) as usize;
        let limit = (self.chunk_start.offset + self.rules.bytes).saturating_sub(self.buffer_offset);
        let mut end = if self.layout == Layout::Rows && self.heading.is_some() {
            buffer.len().min(limit as usize)
        } else {
            0
        };

        for _ in 0..MAX_SKIP_ATTEMPTS {
            let Some(line_end) = buffer
                .get(from..end)
                .and_then(|bytes| memrchr(b'\n', bytes))
            else {
                return;
            };

            let skipped = &buffer[from..=from + line_end];
            match self
                .follows_quotes
                .then(|| memrchr(b'"', skipped))
                .flatten()
                .map(|at| from + at)
            {
                None if self.is_quoted => return,
                Some(at)
                    if begins_cell(&buffer[..at]) || matches!(buffer[at - 1], b'"' | b'\\') =>
                {
                    end = at
                }
                _ => {
                    self.is_quoted = false;
                    self.scanned.offset += skipped.len() as u64;
                    self.scanned.lines += memchr_iter(b'\n', skipped).count() as u64;
                    self.record_end = self.scanned;
                    self.line_start = self.scanned.offset;
                    return;
                }
            }
        }
    }

    /// Looks at each quote and line end, up to the next cut or `length`.
    fn scan_to_cut(&mut self, buffer: &[u8], length: usize) -> Result<()> {
        let from = (self.scanned.offset - self.buffer_offset) as usize;
        let chunk_start = self.chunk_start.offset;
        let quote = if self.follows_quotes { b'"' } else { b'\n' };

        for at in memchr2_iter(b'\n', quote, &buffer[from..length]).map(|at| from + at) {
            let after = self.buffer_offset + at as u64 + 1;
            if buffer[at] == b'\n' {
                self.scanned.lines += 1;
                if self.end_line(buffer, at)? {
                    self.end_record(
                        TextPosition {
                            offset: after,
                            lines: self.scanned.lines,
                        },
                        buffer,
                    )?;
                    if self.chunk_start.offset != chunk_start {
                        self.scanned.offset = after;
                        return Ok(());
                    }
                }
            } else if !self.is_quoted {
                self.is_quoted = after > self.names_start
                    && (begins_cell(&buffer[..at]) || self.closed + 1 == after);
            } else if !self.is_escaped(buffer, at) {
                self.is_quoted = false;
                self.closed = after;
            }
        }

        self.scanned.offset = self.buffer_offset + length as u64;
        Ok(())
    }

    /// Returns true if the line break at a position ends a record or the heading.
    fn end_line(&mut self, buffer: &[u8], at: usize) -> Result<bool> {
        let after = self.buffer_offset + at as u64 + 1;
        let line = &buffer[std::mem::replace(&mut self.line_start, after)
            .saturating_sub(self.buffer_offset) as usize..at];
        if self.heading.is_none() {
            return Ok(after > self.names_start && !self.is_quoted);
        }
        let count = self.scanned.lines - self.record_end.lines;
        let ends = self
            .layout
            .ends_record(line, count, buffer.get(at + 1).copied())
            .map_err(|fault| {
                Error::invalid(
                    format!("{}: {fault}", self.locate()),
                    "to cut at any line end, add --chunk-group 1",
                )
            })?;
        Ok(ends && !self.is_quoted)
    }

    /// Returns true if a backslash keeps the quote at a position from ending its cell. In `"C:\data\",` it does not.
    fn is_escaped(&mut self, buffer: &[u8], at: usize) -> bool {
        let has_backslash = buffer[..at]
            .iter()
            .rev()
            .take_while(|byte| **byte == b'\\')
            .count()
            % 2
            == 1;
        let continues = buffer
            .get(at + 1)
            .is_some_and(|next| !b"\",;\t|\r\n".contains(next));
        if has_backslash && self.first_escape.is_none() && continues {
            self.first_escape = Some(self.scanned.lines + 1);
        }
        has_backslash && self.first_escape.is_some()
    }

    #[inline]
    fn end_record(&mut self, end: TextPosition, buffer: &[u8]) -> Result<()> {
        if self.heading.is_none() {
            return self.end_heading(end, buffer);
        }
        if end.offset - self.chunk_start.offset > self.rules.bytes {
            self.end_chunk(buffer)?;
            if end.offset - self.chunk_start.offset > self.rules.bytes {
                self.oversized
                    .get_or_insert((0, self.record_end.lines + 1, end.lines))
                    .0 += 1;
            }
        }
        self.record_end = end;
        Ok(())
    }

    fn end_heading(&mut self, end: TextPosition, buffer: &[u8]) -> Result<()> {
        if end.offset > MAX_HEADING_BYTES as u64 {
            let message = format!(
                "the heading of {} exceeds {}",
                self.name,
                format_bytes(MAX_HEADING_BYTES as u64)
            );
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

    fn hash_until(&mut self, end: u64, buffer: &[u8]) {
        let place = |offset: u64| (offset - self.buffer_offset) as usize;
        self.hash.update(&buffer[place(self.hashed)..place(end)]);
        self.hashed = end;
    }

    /// Lists the finished records since the last cut, if there are any.
    fn end_chunk(&mut self, buffer: &[u8]) -> Result<()> {
        let start = self.chunk_start;
        let end = self.record_end;
        if end.offset == start.offset {
            return Ok(());
        }

        self.hash_until(end.offset, buffer);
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
        self.list.push_with_input(
            &Piece(vec![value.as_str().into()]),
            Some(&PieceInput::Chunk(chunk)),
        )
    }

    /// Keeps only the unfinished record in memory. A sequence that exceeds a chunk is one of its own, and need not stay.
    fn drop_records(&mut self) -> Result<()> {
        let mut buffer = std::mem::take(&mut self.buffer);
        let mut end = self.record_end.offset;
        if self.layout == Layout::Fasta
            && self.heading.is_some()
            && self.scanned.offset - end > self.rules.bytes
        {
            self.end_chunk(&buffer)?;
            end = self.scanned.offset;
        }
        self.hash_until(end, &buffer);
        buffer.drain(..(end - self.buffer_offset) as usize);
        self.buffer_offset = end;
        self.buffer = buffer;
        Ok(())
    }

    /// Goes back to a quote that is never closed. In a text that is no table, it is a character like any other.
    fn ignore_quotes(&mut self) -> Result<()> {
        if self
            .name
            .to_ascii_lowercase()
            .split('.')
            .skip(1)
            .any(|extension| extension == "csv")
        {
            return Err(Error::invalid(
                format!(
                    "{}: a quote opens a cell in this row, and is never closed",
                    self.locate()
                ),
                "the file may be cut off; to ignore quotes, pipe it into --chunks -",
            ));
        }

        self.follows_quotes = false;
        self.is_quoted = false;
        self.first_escape = None;
        self.scanned = self.record_end;
        self.line_start = self.record_end.offset;
        Ok(())
    }

    fn finish(mut self) -> Result<PieceList> {
        let buffer = std::mem::take(&mut self.buffer);
        if self.scanned.offset > self.record_end.offset {
            let lacks_end = self.line_start < self.scanned.offset;
            let end = TextPosition {
                lines: self.scanned.lines + u64::from(lacks_end),
                ..self.scanned
            };
            self.check_last_record(&buffer, end.lines - self.record_end.lines)?;
            self.end_record(end, &buffer)?;
        }
        self.end_chunk(&buffer)?;

        self.list.notes.extend(self.oversized.map(|(count, line, last)| {
            let what = match self.layout {
                Layout::Rows if last > line => format!("row, whose quotes reach to line {last},"),
                Layout::Rows => "line".to_owned(),
                Layout::Groups(_) => "group of lines".to_owned(),
                Layout::Fasta | Layout::Fastq(_) => "record".to_owned(),
            };
            format!(
                "{}:{line}: this {what} is larger than the --chunk-size of {}, so it is a chunk of its own ({} in all)",
                self.name,
                format_bytes(self.rules.bytes),
                format_number(count)
            )
        }));
        self.list.notes.extend(
            self.first_escape
                .map(|line| describe_escapes(self.name, line)),
        );
        Ok(self.list)
    }

    /// Checks the text after the last complete record, which has this many lines.
    fn check_last_record(&mut self, rest: &[u8], lines: u64) -> Result<()> {
        let has_bare_return = rest
            .trim_ascii_end()
            .windows(2)
            .any(|pair| pair[0] == b'\r' && pair[1] != b'\n');
        if self.record_end.offset == 0 && has_bare_return {
            let message = format!("the lines of {} end with \\r, as on old Macs", self.name);
            return Err(Error::invalid(
                message,
                "convert it: tr '\\r' '\\n' < FILE | marea run … --chunks -",
            ));
        }

        if matches!(self.layout, Layout::Fastq(_)) {
            let last_line = rest
                .rsplit(|byte| *byte == b'\n')
                .next()
                .unwrap_or_default();
            if self.layout.ends_record(last_line, lines, None).is_err()
                || self.layout != Layout::Fastq(FastqPart::Name)
            {
                let message = format!("{}: the last record of FASTQ is incomplete", self.locate());
                return Err(Error::invalid(
                    message,
                    "the file may be cut off; copy or download it again",
                ));
            }
        }

        let group = if let Layout::Groups(lines) = self.layout {
            lines.into()
        } else {
            1
        };
        if lines < group && self.heading.is_some() && !rest.trim_ascii().is_empty() {
            let message = format!(
                "{}: the last group has {} instead of {group}",
                self.locate(),
                format_count(lines, "line")
            );
            return Err(Error::invalid(
                message,
                "the file may be cut off; otherwise check --chunk-group",
            ));
        }
        Ok(())
    }
}

/// Returns true if a quote after this text opens a cell. Within a cell, as in `5" disk`, it is a character.
#[inline]
fn begins_cell(before: &[u8]) -> bool {
    matches!(
        before,
        [] | [0xef, 0xbb, 0xbf]
            | [.., b'\n' | b',' | b';' | b'\t' | b'|']
            | [.., b',' | b';', b' ']
    )
}
