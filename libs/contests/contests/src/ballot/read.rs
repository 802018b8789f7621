//! Parses one ballot straight from JSON: builds no tree, and borrows texts without escapes.
//!
//! A wrong value becomes a [`BallotFault`] and parsing continues; only broken JSON stops it. After the last fault that is
//! wanted, the rest of the ballot is skipped, so a ballot with any number of fields costs little more than reading it.

use std::{borrow::Cow, fmt};

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{
    Ballot, BallotFault, FieldValue, check, input, is_ballot_id,
    scalar::{ScalarReader, ScalarValue},
};
use crate::{
    api::MAX_REPORTED_PROBLEMS,
    definition::{BallotField, Definition, MAX_TITLE_LENGTH},
    spelling::limit_spelling,
};

/// Maximum number of faults reported per ballot.
const MAX_FAULTS: usize = 16;
/// Maximum number of characters of an unknown field's name that a fault repeats.
const MAX_REPEATED_NAME: usize = 40;

/// How much is said about an invalid ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultDetail {
    /// Up to 16 faults, with suggestions for misspelled names.
    Full,
    /// Only the first fault, for a ballot that is counted but not described.
    Brief,
}

impl FaultDetail {
    /// Returns the detail that a ballot needs after this number of faults in its request.
    pub fn after(faults: usize) -> Self {
        if faults < MAX_REPORTED_PROBLEMS {
            Self::Full
        } else {
            Self::Brief
        }
    }
}

/// Parses one ballot; `voter` applies if the ballot names none.
#[derive(Clone, Copy)]
pub(super) struct BallotReader<'d, 'v> {
    pub(super) definition: &'d Definition,
    pub(super) voter: Option<&'v str>,
    pub(super) detail: FaultDetail,
}

impl<'de: 'v, 'v> DeserializeSeed<'de> for BallotReader<'_, 'v> {
    type Value = Result<Ballot<'v>, Vec<BallotFault>>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de: 'v, 'v> Visitor<'de> for BallotReader<'_, 'v> {
    type Value = Result<Ballot<'v>, Vec<BallotFault>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a ballot")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut draft = BallotDraft::new(self.definition, self.detail);
        while let Some(key) = map.next_key_seed(KeyReader(self.definition))? {
            draft.read_entry(key, &mut map)?;
            if draft.has_enough_faults() {
                while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
                return Ok(Err(draft.faults));
            }
        }
        Ok(draft.finish(self.voter))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
        while seq.next_element::<IgnoredAny>()?.is_some() {}
        Ok(not_an_object("a list"))
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(not_an_object("null"))
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self::Value, E> {
        Ok(not_an_object("true or false"))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self::Value, E> {
        Ok(not_an_object("a number"))
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self::Value, E> {
        Ok(not_an_object("a number"))
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self::Value, E> {
        Ok(not_an_object("a number"))
    }

    fn visit_str<E>(self, _: &str) -> Result<Self::Value, E> {
        Ok(not_an_object("a text"))
    }
}

fn not_an_object<'v>(found: &str) -> Result<Ballot<'v>, Vec<BallotFault>> {
    Err(vec![BallotFault::new(
        "",
        "not_an_object",
        format!("expected a JSON object, found {found}"),
    )])
}

/// Ballot while it is parsed.
struct BallotDraft<'d, 'v> {
    definition: &'d Definition,
    ballot: Ballot<'v>,
    /// One bit per field that was present, and one each for id and voter.
    present: u32,
    /// One bit per field that was present but invalid, so that it is not reported as missing too.
    invalid: u32,
    faults: Vec<BallotFault>,
    detail: FaultDetail,
}

impl<'d, 'v> BallotDraft<'d, 'v> {
    fn new(definition: &'d Definition, detail: FaultDetail) -> Self {
        let values = vec![FieldValue::Missing; definition.fields.len()];
        Self {
            definition,
            ballot: Ballot {
                id: None,
                voter: None,
                values,
            },
            present: 0,
            invalid: 0,
            faults: vec![],
            detail,
        }
    }

    fn read_entry<'de: 'v, A: MapAccess<'de>>(
        &mut self,
        key: BallotKey,
        map: &mut A,
    ) -> Result<(), A::Error> {
        match key {
            BallotKey::Field(i) => self.read_field(i, map),
            BallotKey::Id => self.read_id(map),
            BallotKey::Voter => self.read_voter(map),
            BallotKey::Unknown(name) => {
                map.next_value::<IgnoredAny>()?;
                let known = self
                    .definition
                    .fields
                    .iter()
                    .map(|field| field.name.as_str())
                    .chain(["id", "voter"]);
                let suggestion = match self.detail {
                    FaultDetail::Full => document::format_suggestion(&name, known),
                    FaultDetail::Brief => String::new(),
                };
                let message = format!("`{name}` is not a field of this contest{suggestion}");
                self.add_fault(BallotFault::new(&name, "unknown_field", message));
                Ok(())
            }
        }
    }

    fn read_field<'de: 'v, A: MapAccess<'de>>(
        &mut self,
        i: usize,
        map: &mut A,
    ) -> Result<(), A::Error> {
        let Some(field) = self.definition.fields.get(i) else {
            return Ok(());
        };

        let scalar = map.next_value_seed(ScalarReader)?;
        self.mark_present(1 << i, &field.name);

        match check_scalar(field, scalar) {
            Ok(value) => {
                if let Some(slot) = self.ballot.values.get_mut(i) {
                    *slot = value;
                }
            }
            Err(fault) => {
                self.invalid |= 1 << i;
                self.add_fault(fault);
            }
        }
        Ok(())
    }

    fn read_id<'de: 'v, A: MapAccess<'de>>(&mut self, map: &mut A) -> Result<(), A::Error> {
        let found = map.next_value_seed(ScalarReader)?.into_name();
        self.mark_present(ID_BIT, "id");
        match found {
            ScalarValue::Text(text) if is_ballot_id(&text) => self.ballot.id = Some(text),
            ScalarValue::Null => {}
            _ => self.add_fault(BallotFault::new(
                "id",
                "not_an_id",
                "expected a text of 1 to 64 printable ASCII characters without spaces",
            )),
        }
        Ok(())
    }

    fn read_voter<'de: 'v, A: MapAccess<'de>>(&mut self, map: &mut A) -> Result<(), A::Error> {
        let found = map.next_value_seed(ScalarReader)?.into_name();
        self.mark_present(VOTER_BIT, "voter");
        match found {
            ScalarValue::Text(text) => {
                let line = input::trim_text(input::join_short_lines(text));
                match super::parse_voter(&line) {
                    Ok(name) => self.ballot.voter = name.is_some().then_some(line),
                    Err(fault) => self.add_fault(fault),
                }
            }
            ScalarValue::Null => {}
            other => self.add_fault(BallotFault::new(
                "voter",
                "wrong_type",
                format!("expected a text, found {}", other.describe_type()),
            )),
        }
        Ok(())
    }

    fn mark_present(&mut self, bit: u32, name: &str) {
        if self.present & bit != 0 {
            self.add_fault(BallotFault::new(
                name,
                "duplicate_field",
                "expected the field once",
            ));
        }
        self.present |= bit;
    }

    fn has_enough_faults(&self) -> bool {
        match self.detail {
            FaultDetail::Full => self.faults.len() >= MAX_FAULTS,
            FaultDetail::Brief => !self.faults.is_empty(),
        }
    }

    fn add_fault(&mut self, fault: BallotFault) {
        if !self.has_enough_faults() {
            self.faults.push(fault);
        }
    }

    fn finish(mut self, voter: Option<&'v str>) -> Result<Ballot<'v>, Vec<BallotFault>> {
        let definition = self.definition;
        for (i, field) in definition.fields.iter().enumerate() {
            let is_missing = matches!(self.ballot.values.get(i), Some(FieldValue::Missing))
                && self.invalid & (1 << i) == 0;
            if is_missing && !field.optional && !field.draw && !self.has_enough_faults() {
                self.add_fault(check::missing_fault(&field.name));
            }
        }

        if self.ballot.voter.is_none() {
            self.ballot.voter = voter.map(Cow::Borrowed);
        }
        if definition.voters.required && self.ballot.voter.is_none() {
            self.add_fault(check::missing_fault("voter"));
        }

        if self.faults.is_empty() {
            Ok(self.ballot)
        } else {
            Err(self.faults)
        }
    }
}

const ID_BIT: u32 = 1 << 30;
const VOTER_BIT: u32 = 1 << 31;

fn check_scalar<'v>(
    field: &BallotField,
    found: ScalarValue<'v>,
) -> Result<FieldValue<'v>, BallotFault> {
    match found {
        ScalarValue::Null => Ok(FieldValue::Missing),
        ScalarValue::Integer(number) => input::read_integer(field, number),
        ScalarValue::Float(number) => input::read_float(field, number),
        ScalarValue::Flag(flag) => input::read_flag(field, flag),
        ScalarValue::Texts(joined) if field.max_choices.is_some() => {
            input::read_text(field, joined.into())
        }
        ScalarValue::Text(text) => input::read_text(field, text),
        other => Err(check::wrong_type(field, other.describe_type())),
    }
}

enum BallotKey {
    Field(usize),
    Id,
    Voter,
    Unknown(String),
}

/// Guesses the field of a name, unless the name is too long for every field and title.
fn guess_short_name<'d>(definition: &'d Definition, name: &str) -> Option<&'d str> {
    let may_mean_field = definition.fields.iter().any(|field| {
        let title_bytes = field.title.as_ref().map_or(0, String::len);
        // A title of the greatest length may stand for a longer question.
        title_bytes >= MAX_TITLE_LENGTH
            || name.len() <= limit_spelling(field.name.len().max(title_bytes))
    });
    if may_mean_field {
        definition.guess_name(name)
    } else {
        None
    }
}

struct KeyReader<'d>(&'d Definition);

impl<'de> DeserializeSeed<'de> for KeyReader<'_> {
    type Value = BallotKey;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<BallotKey, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for KeyReader<'_> {
    type Value = BallotKey;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field's name")
    }

    fn visit_str<E>(self, name: &str) -> Result<BallotKey, E> {
        let find = |exact: &str| match (self.0.field_position(exact), exact) {
            (Some(i), _) => Some(BallotKey::Field(i)),
            (None, "id") => Some(BallotKey::Id),
            (None, "voter") => Some(BallotKey::Voter),
            (None, _) => None,
        };
        let found = find(name).or_else(|| find(guess_short_name(self.0, name)?));
        Ok(found
            .unwrap_or_else(|| BallotKey::Unknown(name.chars().take(MAX_REPEATED_NAME).collect())))
    }
}
