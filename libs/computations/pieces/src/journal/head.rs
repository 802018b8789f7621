//! Reads the first fields of a record, which are all that an index needs. The rest takes most of the time.

use std::{fmt, io};

use serde::de::{Deserializer as _, IgnoredAny, MapAccess, Visitor};

use crate::{Ending, PieceId, Record, plan::EditionId};

#[derive(Default)]
pub(super) struct RecordHead {
    pub id: PieceId,
    pub edition: EditionId,
    pub is_success: bool,
}

impl From<Record> for RecordHead {
    fn from(record: Record) -> Self {
        Self {
            id: record.id,
            edition: record.edition,
            is_success: record.is_success(),
        }
    }
}

impl RecordHead {
    /// Reads a record of format 2 up to its field `attempts`, which every record has.
    pub fn read(bytes: &[u8]) -> io::Result<Self> {
        let mut head = None;
        let read =
            rmp_serde::Deserializer::from_read_ref(bytes).deserialize_map(HeadVisitor(&mut head));
        // The decoder takes the unread fields for an error.
        head.ok_or_else(|| {
            read.err()
                .map_or(io::ErrorKind::InvalidData.into(), io::Error::other)
        })
    }
}

struct HeadVisitor<'h>(&'h mut Option<RecordHead>);

impl<'de> Visitor<'de> for HeadVisitor<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a record")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let mut head = RecordHead {
            is_success: true,
            ..RecordHead::default()
        };
        while let Some(name) = fields
            .next_key::<&str>()?
            .filter(|name| *name != "attempts")
        {
            match name {
                "id" => head.id = fields.next_value()?,
                "edition" => head.edition = fields.next_value()?,
                "ending" => head.is_success = fields.next_value::<Ending>()? == Ending::Success,
                _ => _ = fields.next_value::<IgnoredAny>()?,
            }
        }
        *self.0 = Some(head);
        Ok(())
    }
}
