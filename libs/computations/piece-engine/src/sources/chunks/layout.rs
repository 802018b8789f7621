//! Recognizes by its beginning where the records of a text end.

use document::csv::skip_byte_order_mark;

/// Where the records end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// At each line end outside of quotes.
    Rows,
    /// After this many lines.
    Groups(u32),
    /// Before each line that begins with `>`.
    Fasta,
    /// After as many qualities as there were bases. Both may be wrapped, and a quality may be `@` or `+`.
    Fastq(FastqPart),
}

/// What the next line of a FASTQ record is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FastqPart {
    Name,
    /// With the number of bases so far.
    Bases(usize),
    /// With the number that is missing.
    Qualities(usize),
}

impl Layout {
    /// Chooses the layout of a text, unless the user has set the lines of a group.
    pub fn recognize(beginning: &[u8], group_lines: Option<u32>) -> Self {
        let beginning = skip_byte_order_mark(beginning);
        let lines = beginning
            .split(|byte| *byte == b'\n')
            .map(<[u8]>::trim_ascii_end);
        let mut lines = lines.skip_while(|line| matches!(line.first(), None | Some(b';' | b'#')));
        let mark = lines.next().and_then(|line| line.first());

        match (
            group_lines,
            mark,
            lines
                .find(|line| !is_sequence(line))
                .and_then(|line| line.first()),
        ) {
            (Some(1), ..) => Self::Rows,
            (Some(lines), ..) => Self::Groups(lines),
            (None, Some(b'>'), None | Some(b'>' | b';')) => Self::Fasta,
            // A long read may fill the whole beginning.
            (None, Some(b'@'), after)
                if beginning[0] == b'@'
                    && after.map_or(is_long(beginning), |mark| *mark == b'+') =>
            {
                Self::Fastq(FastqPart::Name)
            }
            _ => Self::Rows,
        }
    }

    /// Takes the next line, which is the `count`th of its record, and returns true if the record ends with it. `next` is
    /// the byte after it. Fails if the line does not fit the format.
    pub fn ends_record(
        &mut self,
        line: &[u8],
        count: u64,
        next: Option<u8>,
    ) -> Result<bool, &'static str> {
        let part = match self {
            Self::Rows => return Ok(true),
            Self::Groups(lines) => return Ok(count == u64::from(*lines)),
            Self::Fasta => {
                return Ok(next == Some(b'>') && !matches!(line.first(), Some(b';' | b'#')));
            }
            Self::Fastq(part) => part,
        };

        let line = line.trim_ascii_end();
        *part = match (*part, line.first()) {
            (FastqPart::Name, None) => return Ok(false),
            (FastqPart::Name, Some(b'@')) => FastqPart::Bases(0),
            (FastqPart::Name, _) => return Err("a record of FASTQ must begin with @"),
            (FastqPart::Bases(bases), Some(b'+')) => FastqPart::Qualities(bases),
            (FastqPart::Bases(bases), _) => FastqPart::Bases(bases + line.len()),
            (FastqPart::Qualities(missing), _) => match missing.checked_sub(line.len()) {
                None => {
                    return Err("this record of FASTQ has other numbers of bases and qualities");
                }
                Some(0) => FastqPart::Name,
                Some(missing) => FastqPart::Qualities(missing),
            },
        };
        Ok(*part == FastqPart::Name)
    }
}

fn is_sequence(line: &[u8]) -> bool {
    line.iter()
        .all(|byte| byte.is_ascii_alphabetic() || b"*-.".contains(byte))
}

fn is_long(beginning: &[u8]) -> bool {
    beginning.len() >= super::BLOCK_BYTES && memchr::memchr_iter(b'\n', beginning).nth(1).is_none()
}
