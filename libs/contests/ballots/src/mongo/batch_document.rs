//! The document of a batch, which has its logged ballots in columns.
//!
//! `ids` has a word per ballot: its id, or its position in a request. Every other column is an array of the different
//! values, which an index can use, and a text of *codes* with a word per ballot: the index of its value, or nothing. If
//! each ballot has another value or all have the same, the codes are null. The [view](super::view) reads the same format.

use std::{fmt::Write as _, hash::Hash};

use contests::{BallotId, BallotVerdict, Batch, FieldValue, batch::FieldHeader};
use foldhash::HashMap;
use jiff::Timestamp;
use mongodb::bson::{
    RawArray, RawArrayBuf, RawBson, RawBsonRef, RawDocument, RawDocumentBuf,
    raw::{CStr, cstr},
    rawdoc,
};
use uuid::Uuid;

use super::fields::{invalid_field, to_binary, to_date};
use crate::{
    Error,
    ids::{count_verdicts, is_logged},
};

/// Values of the column `verdicts`, which has none for a ballot that counts.
pub(super) const OVER_LIMIT: &str = "over_limit";
pub(super) const LATE: &str = "late";

/// The logged ballots of a batch.
pub(super) struct LoggedBatch<'a> {
    pub(super) batch: Batch<'a>,
    pub(super) verdicts: Vec<BallotVerdict>,
    /// Position of each ballot in the batch as it arrived.
    pub(super) positions: Vec<i64>,
}

/// Values and codes of a column.
struct Column {
    values: RawArrayBuf,
    codes: RawBson,
}

impl Column {
    fn encode<T: Copy + Eq + Hash>(
        cells: impl Iterator<Item = Option<T>>,
        to_bson: impl Fn(T) -> RawBson,
    ) -> Self {
        let mut values = RawArrayBuf::new();
        let mut words = HashMap::<T, String>::default();
        let mut codes = String::new();
        let (mut ballots, mut has_gap) = (0, false);

        for cell in cells {
            ballots += 1;
            match cell {
                Some(value) => {
                    let next = words.len();
                    codes.push_str(words.entry(value).or_insert_with(|| {
                        values.push(to_bson(value).as_raw_bson_ref());
                        next.to_string()
                    }));
                }
                None => has_gap = true,
            }
            codes.push(' ');
        }
        codes.pop();

        let is_plain = words.is_empty() || (!has_gap && [1, ballots].contains(&words.len()));
        let codes = if is_plain {
            RawBson::Null
        } else {
            codes.into()
        };
        Self { values, codes }
    }

    /// Adds the column to a document, and its codes to another, unless it has no values.
    fn append_to(self, name: &CStr, document: &mut RawDocumentBuf, codes: &mut RawDocumentBuf) {
        if !self.values.is_empty() {
            document.append(name, &*self.values);
            codes.append(name, self.codes.as_raw_bson_ref());
        }
    }
}

/// Returns the document of a batch; `None` if none of its ballots is logged. `positions` is empty for a batch as it
/// arrived.
pub(super) fn encode_batch(
    batch: &Batch<'_>,
    verdicts: &[BallotVerdict],
    positions: &[i64],
) -> Result<Option<RawDocumentBuf>, Error> {
    let logged = Vec::from_iter((0..verdicts.len()).filter(|at| is_logged(verdicts[*at])));
    if logged.is_empty() {
        return Ok(None);
    }
    let ballots = || logged.iter().map(|at| &batch.ballots[*at]);

    let mut ids = String::new();
    for ballot in ballots() {
        let written = match ballot.id {
            BallotId::Indexed(_, index) => write!(ids, "{index} "),
            id => write!(ids, "{id} "),
        };
        written.expect("a string takes any text");
    }
    ids.pop();

    let mut document = rawdoc! {
        "_id": to_binary(batch.header.batch),
        "contest": batch.header.contest.as_str(),
        "time": to_date(batch.header.time),
        "counted": count_verdicts(verdicts, BallotVerdict::Counted),
        "over_limit": count_verdicts(verdicts, BallotVerdict::OverLimit),
        "ids": ids,
    };

    let requests = ballots().map(|ballot| match ballot.id {
        BallotId::Indexed(request, _) => Some(request),
        _ => None,
    });
    let marks = logged.iter().map(|at| match verdicts[*at] {
        BallotVerdict::OverLimit => Some(OVER_LIMIT),
        BallotVerdict::Late => Some(LATE),
        _ => None,
    });
    let mut positions = Vec::from_iter(
        logged
            .iter()
            .map(|at| positions.get(*at).copied().unwrap_or(*at as i64)),
    );
    if positions.iter().copied().eq(0..logged.len() as i64) {
        positions.clear();
    }

    let mut codes = RawDocumentBuf::new();
    let mut append = |name, column: Column| column.append_to(name, &mut document, &mut codes);
    let requests = Column::encode(requests, |request| request.to_string().into());
    let callers = ballots().map(|ballot| Some(ballot.tenant));
    let voters = ballots().map(|ballot| ballot.voter);
    let positions = positions.into_iter().map(Some);
    append(cstr!("requests"), requests);
    append(cstr!("callers"), Column::encode(callers, RawBson::from));
    append(cstr!("voters"), Column::encode(voters, RawBson::from));
    append(cstr!("verdicts"), Column::encode(marks, RawBson::from));
    append(cstr!("positions"), Column::encode(positions, RawBson::from));

    let (mut fields, mut field_codes) = (RawDocumentBuf::new(), RawDocumentBuf::new());
    for (position, field) in batch.header.fields.iter().enumerate() {
        let name = <&CStr>::try_from(field.name.as_str()).map_err(|_| invalid_field("fields"))?;
        let cells = ballots().map(|ballot| match &batch.values(ballot)[position] {
            FieldValue::Missing => None,
            value => Some(value),
        });
        Column::encode(cells, encode_value).append_to(name, &mut fields, &mut field_codes);
    }

    codes.append(cstr!("fields"), &*field_codes);
    document.append(cstr!("fields"), &*fields);
    document.append(cstr!("codes"), &*codes);
    Ok(Some(document))
}

fn encode_value(value: &FieldValue<'_>) -> RawBson {
    match value {
        FieldValue::Missing => RawBson::Null,
        FieldValue::Text(text) => text.as_ref().into(),
        FieldValue::Integer(number) => (*number).into(),
    }
}

pub(super) fn decode_value(value: Option<RawBsonRef<'_>>) -> FieldValue<'_> {
    match value {
        Some(RawBsonRef::String(text)) => FieldValue::Text(text.into()),
        Some(RawBsonRef::Int64(number)) => FieldValue::Integer(number),
        Some(RawBsonRef::Int32(number)) => FieldValue::Integer(number.into()),
        _ => FieldValue::Missing,
    }
}

/// Returns the value of each of a batch's ballots in a column.
fn decode_column<'a>(
    values: Option<&'a RawArray>,
    codes: Option<&str>,
    ballots: usize,
) -> Option<Vec<Option<RawBsonRef<'a>>>> {
    let values: Vec<RawBsonRef<'a>> = Result::from_iter(values.into_iter().flatten()).ok()?;
    let cells: Vec<_> = match codes {
        Some(codes) => codes
            .split(' ')
            .map(|code| values.get(code.parse::<usize>().ok()?).copied())
            .collect(),
        None => (0..ballots)
            .map(|at| values.get(at % values.len().max(1)).copied())
            .collect(),
    };
    (cells.len() == ballots).then_some(cells)
}

/// Starts the batch of a document with `contest` and `time`.
pub(super) fn start_batch<'a>(
    document: &RawDocument,
    id_field: &str,
    fields: Vec<FieldHeader>,
) -> Option<Batch<'a>> {
    let id = Uuid::from_slice(document.get_binary(id_field).ok()?.bytes).ok()?;
    let time = document.get_datetime("time").ok()?.timestamp_millis();
    let time = Timestamp::from_millisecond(time).ok()?;
    let contest = document.get_str("contest").ok()?;
    Some(Batch::from_log(id, contest, time, fields))
}

/// Returns the header of a field that has this value.
pub(super) fn describe_field(name: &str, value: RawBsonRef<'_>) -> FieldHeader {
    let (name, integer) = (name.to_owned(), value.as_str().is_none());
    FieldHeader { name, integer }
}

impl<'a> LoggedBatch<'a> {
    pub(super) fn to_pair(&self) -> (&Batch<'a>, &[BallotVerdict]) {
        (&self.batch, &self.verdicts)
    }

    pub(super) fn decode(document: &'a RawDocument) -> Result<Self, Error> {
        Self::read(document).ok_or_else(|| Error("a batch in the ballot log is damaged".to_owned()))
    }

    fn read(document: &'a RawDocument) -> Option<Self> {
        let ids = Vec::from_iter(document.get_str("ids").ok()?.split(' '));
        let codes = document.get_document("codes").ok()?;
        let column = |name| {
            let values = document.get_array(name).ok();
            decode_column(values, codes.get_str(name).ok(), ids.len())
        };
        let (requests, callers, voters) =
            (column("requests")?, column("callers")?, column("voters")?);
        let (marks, positions) = (column("verdicts")?, column("positions")?);

        let (mut headers, mut fields) = (Vec::new(), Vec::new());
        let field_codes = codes.get_document("fields").ok()?;
        for field in document.get_document("fields").ok()? {
            let (name, values) = field.ok()?;
            let codes = field_codes.get_str(name.as_str()).ok();
            let cells = decode_column(values.as_array(), codes, ids.len())?;
            let first = *cells.iter().flatten().next()?;
            headers.push(describe_field(name.as_str(), first));
            fields.push(cells);
        }
        // A batch needs a field, and a strike has no values.
        if headers.is_empty() {
            headers.push(describe_field("", RawBsonRef::String("")));
            fields.push(vec![None; ids.len()]);
        }

        let mut logged = Self {
            batch: start_batch(document, "_id", headers)?,
            verdicts: vec![],
            positions: vec![],
        };
        for (at, id) in ids.into_iter().enumerate() {
            let id = match requests[at] {
                Some(request) => {
                    BallotId::Indexed(request.as_str()?.parse().ok()?, id.parse().ok()?)
                }
                None => BallotId::Client(id),
            };
            let voter = voters[at].and_then(RawBsonRef::as_str);
            let values = fields.iter().map(|cells| decode_value(cells[at]));
            logged.batch.push(callers[at]?.as_str()?, id, voter, values);

            let verdict = match marks[at].and_then(RawBsonRef::as_str) {
                None => BallotVerdict::Counted,
                Some(LATE) => BallotVerdict::Late,
                Some(_) => BallotVerdict::OverLimit,
            };
            logged.verdicts.push(verdict);
            let position = positions[at].and_then(RawBsonRef::as_i64);
            logged.positions.push(position.unwrap_or(at as i64));
        }
        Some(logged)
    }
}
