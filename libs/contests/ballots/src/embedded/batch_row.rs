//! The row of a batch in the table `log`: its body, and one code per verdict.

use contests::{BallotVerdict, Batch};
use rusqlite::Row;

use super::to_sql_error;

/// The position of a verdict is its stored code.
const VERDICTS: [BallotVerdict; 6] = {
    use BallotVerdict::{Conflicting, Counted, Dead, Duplicate, Late, OverLimit};
    [Counted, Duplicate, Conflicting, OverLimit, Dead, Late]
};

/// Decodes a row that begins with the columns `body` and `verdicts`.
pub(super) fn read_batch<'r>(
    row: &'r Row<'_>,
) -> rusqlite::Result<(Batch<'r>, Vec<BallotVerdict>)> {
    let batch = Batch::decode_logged(row.get_ref(0)?.as_blob()?).map_err(to_sql_error)?;
    Ok((batch, decode_verdicts(row.get_ref(1)?.as_blob()?)))
}

pub(super) fn decode_verdicts(codes: &[u8]) -> Vec<BallotVerdict> {
    let known = codes.iter().map(|code| VERDICTS.get(usize::from(*code)));
    Vec::from_iter(known.map(|verdict| *verdict.unwrap_or(&BallotVerdict::Dead)))
}

pub(super) fn encode_verdict(verdict: &BallotVerdict) -> u8 {
    let code = VERDICTS.iter().position(|known| known == verdict);
    code.expect("each verdict has a code") as u8
}
