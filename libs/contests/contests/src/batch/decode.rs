//! Decodes batches. Input is untrusted: anybody with access to the queue can write to it.

use std::borrow::Cow;

use jiff::Timestamp;
use uuid::Uuid;

use super::{
    BallotId, Batch, BatchHeader, DecodedBallot, FieldHeader, MAX_BYTES, MAX_NUMBER,
    encode::{LAST, OWN_ID, SCORES, SINGLE, VERSION, VOTER},
    wire::{Cursor, DecodeError},
};
use crate::{
    ballot::{FieldValue, is_ballot_id},
    definition::{ContestKind, ContestRevision, MAX_FIELDS},
    round::parse_log_name,
};

impl<'a> Batch<'a> {
    /// Decodes a body.
    ///
    /// # Errors
    /// If the body is not a valid batch.
    pub fn decode(body: &'a [u8]) -> Result<Self, DecodeError> {
        if body.len() > MAX_BYTES {
            return Err(DecodeError::Long);
        }
        Self::decode_logged(body)
    }

    /// Decodes only the header of a body.
    ///
    /// # Errors
    /// If the body begins with no valid header.
    pub fn decode_header(body: &[u8]) -> Result<BatchHeader, DecodeError> {
        read_header(&mut Cursor(body))
    }

    /// Returns a body with the same ballots and number, but another id. That derives from the old one.
    ///
    /// # Errors
    /// If the body begins with no valid header.
    pub fn renew_id(body: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let mut cursor = Cursor(body);
        let mut header = read_header(&mut cursor)?;
        let renewed = super::renew_batch_id(header.batch);
        // An extracted part stays its own producer.
        if header.producer == header.batch {
            header.producer = renewed;
        }
        header.batch = renewed;
        Ok(header.encode(cursor.0))
    }

    /// Decodes a body from the log, which may have outgrown [`MAX_BYTES`] when a voter was forgotten.
    ///
    /// # Errors
    /// If the body is not a valid batch.
    pub fn decode_logged(body: &'a [u8]) -> Result<Self, DecodeError> {
        let mut cursor = Cursor(body);
        let header = read_header(&mut cursor)?;
        let mut batch = Self {
            header,
            ballots: Vec::new(),
            values: Vec::new(),
        };

        if batch.header.ballots as usize > cursor.0.len() {
            return Err(DecodeError::Count);
        }

        // Each value takes at least one byte.
        let max_ballots = cursor.0.len() / batch.header.fields.len().max(1);
        batch
            .ballots
            .reserve_exact(max_ballots.min(batch.header.ballots as usize));
        batch
            .values
            .reserve_exact(batch.ballots.capacity() * batch.header.fields.len());

        while !cursor.0.is_empty() {
            batch.read_segment(&mut cursor)?;
        }
        if batch.ballots.len() == batch.header.ballots as usize {
            Ok(batch)
        } else {
            Err(DecodeError::Count)
        }
    }

    fn read_segment(&mut self, cursor: &mut Cursor<'a>) -> Result<(), DecodeError> {
        let flags = cursor.read_number()?;
        let tenant = cursor.read_text()?;
        if flags & SINGLE != 0 {
            let request = if flags & OWN_ID == 0 {
                cursor.read_uuid()?
            } else {
                Uuid::nil()
            };
            return self.read_ballot(cursor, tenant, flags & !SINGLE, BallotId::Request(request));
        }

        if flags != 0 {
            return Err(DecodeError::Invalid("segment"));
        }

        let request = cursor.read_uuid()?;
        let mut next = 0_u32;
        for _ in 0..cursor.read_number()? {
            let tag = cursor.read_number()?;
            let skipped = u32::try_from(tag >> 2).map_err(|_| DecodeError::Number)?;
            let index = next.checked_add(skipped).ok_or(DecodeError::Number)?;
            self.read_ballot(cursor, tenant, tag & 3, BallotId::Indexed(request, index))?;
            next = index.checked_add(1).ok_or(DecodeError::Number)?;
        }
        Ok(())
    }

    fn read_ballot(
        &mut self,
        cursor: &mut Cursor<'a>,
        tenant: &'a str,
        flags: u64,
        id: BallotId<'a>,
    ) -> Result<(), DecodeError> {
        if flags & !(OWN_ID | VOTER) != 0 || self.header.fields.is_empty() {
            return Err(DecodeError::Invalid("segment"));
        }
        if self.ballots.len() == self.header.ballots as usize {
            return Err(DecodeError::Count);
        }

        let id = if flags & OWN_ID == 0 {
            id
        } else {
            BallotId::Client(read_client_id(cursor)?)
        };
        let voter = if flags & VOTER == 0 {
            None
        } else {
            Some(cursor.read_text()?)
        };

        let first_value = self.values.len();
        for field in &self.header.fields {
            self.values.push(read_value(cursor, field.integer)?);
        }

        self.ballots.push(DecodedBallot {
            tenant,
            id,
            voter,
            first_value,
        });
        Ok(())
    }
}

fn read_client_id<'a>(cursor: &mut Cursor<'a>) -> Result<&'a str, DecodeError> {
    let id = cursor.read_text()?;
    if is_ballot_id(id) {
        Ok(id)
    } else {
        Err(DecodeError::Invalid("ballot id"))
    }
}

fn read_value<'a>(cursor: &mut Cursor<'a>, integer: bool) -> Result<FieldValue<'a>, DecodeError> {
    if integer {
        return Ok(cursor
            .read_integer()?
            .map_or(FieldValue::Missing, FieldValue::Integer));
    }
    let text = cursor.read_text()?;
    Ok(if text.is_empty() {
        FieldValue::Missing
    } else {
        FieldValue::Text(Cow::Borrowed(text))
    })
}

fn read_header(cursor: &mut Cursor<'_>) -> Result<BatchHeader, DecodeError> {
    let version = cursor.read_byte()?;
    if version != VERSION {
        return Err(DecodeError::Version(version));
    }

    let flags = cursor.read_byte()?;
    if flags & !(SCORES | LAST) != 0 {
        return Err(DecodeError::Invalid("flags"));
    }

    Ok(BatchHeader {
        batch: cursor.read_uuid()?,
        producer: cursor.read_uuid()?,
        revision: read_revision(cursor)?,
        kind: if flags & SCORES == 0 {
            ContestKind::Votes
        } else {
            ContestKind::Scores
        },
        last: flags & LAST != 0,
        number: read_batch_number(cursor)?,
        ballots: cursor.read_small_number()?,
        cumulative: cursor.read_number()?,
        confirmed: cursor.read_number()?,
        time: read_time(cursor)?,
        contest: read_contest(cursor)?,
        words: read_words(cursor)?,
        fields: read_fields(cursor)?,
    })
}

fn read_batch_number(cursor: &mut Cursor<'_>) -> Result<u64, DecodeError> {
    let _unused = cursor.read_number()?;
    let number = cursor.read_number()?;
    if (1..=MAX_NUMBER).contains(&number) {
        Ok(number)
    } else {
        Err(DecodeError::Number)
    }
}

fn read_revision(cursor: &mut Cursor<'_>) -> Result<ContestRevision, DecodeError> {
    let bytes = cursor
        .read_bytes(8)?
        .first_chunk()
        .copied()
        .ok_or(DecodeError::Short)?;
    Ok(ContestRevision(u64::from_be_bytes(bytes)))
}

fn read_time(cursor: &mut Cursor<'_>) -> Result<Timestamp, DecodeError> {
    Timestamp::from_millisecond(cursor.read_small_number()?)
        .map_err(|_| DecodeError::Invalid("time"))
}

fn read_contest(cursor: &mut Cursor<'_>) -> Result<String, DecodeError> {
    let name = cursor.read_text()?;
    if parse_log_name(name).is_some() {
        Ok(name.to_owned())
    } else {
        Err(DecodeError::Invalid("contest"))
    }
}

fn read_words(cursor: &mut Cursor<'_>) -> Result<Vec<String>, DecodeError> {
    let count: usize = cursor.read_small_number()?;
    if count > MAX_FIELDS {
        return Err(DecodeError::Invalid("route"));
    }
    (0..count)
        .map(|_| cursor.read_text().map(str::to_owned))
        .collect()
}

fn read_fields(cursor: &mut Cursor<'_>) -> Result<Vec<FieldHeader>, DecodeError> {
    let count: usize = cursor.read_small_number()?;
    if count > MAX_FIELDS {
        return Err(DecodeError::Invalid("fields"));
    }
    (0..count).map(|_| read_field(cursor)).collect()
}

fn read_field(cursor: &mut Cursor<'_>) -> Result<FieldHeader, DecodeError> {
    let integer = match cursor.read_byte()? {
        0 => false,
        1 => true,
        _ => return Err(DecodeError::Invalid("fields")),
    };
    Ok(FieldHeader {
        name: cursor.read_text()?.to_owned(),
        integer,
    })
}
