//! `--from`: one piece per piece of an earlier run.

use pieces::{
    Error, Piece, PieceInput, PieceKind, PieceList, Record, Result,
    results::{PieceState, RunData},
};

use super::groups::Grouper;

/// Lists the results of the pieces of the complete run `name`. A batch is one piece, and so is each group with the same
/// values in the columns `group_by`.
pub fn list_earlier(
    name: &str,
    data: &dyn RunData,
    group_by: &[String],
    limit: u32,
) -> Result<PieceList> {
    let values = data.kind().ok_or_else(|| {
        let hint = "repeat its command once, which reuses its results";
        Error::invalid(
            format!("--from: an earlier version of Marea stored the run `{name}`"),
            hint,
        )
    })?;

    let has_batches = data.read_pieces().any(|state| {
        state.is_ok_and(|state| state.record.is_some_and(|record| record.batch.is_some()))
    });
    let values = if has_batches {
        &PieceKind::Batches
    } else {
        values
    };

    let mut grouper = (!group_by.is_empty())
        .then(|| Grouper::new(name, values, group_by))
        .transpose()?;
    let own_values = Box::new(
        grouper
            .as_ref()
            .map_or_else(|| values.clone(), Grouper::describe_values),
    );

    let mut list = PieceList::new(
        PieceKind::Earlier {
            values: own_values.clone(),
            has_only_files: false,
        },
        limit,
    )?;

    let mut has_files = false;
    let mut has_output = false;
    for state in data.read_pieces() {
        let PieceState { listed, record } = state?;
        let Some(record) = record.filter(Record::is_success) else {
            let message = format!(
                "--from: the run `{name}` is incomplete: {} has no result",
                listed.piece.label()
            );
            return Err(Error::invalid(
                message,
                "repeat its command until it succeeds",
            ));
        };

        has_files |= !record.files.is_empty() || !record.folders.is_empty();
        has_output |= record.stdout.bytes > 0;
        if !record.follows_in_batch() {
            let more = record
                .batch
                .map(|batch| format!(" and {} more", batch.size - 1))
                .unwrap_or_default();
            let piece = match values {
                PieceKind::Batches => Piece(vec![
                    format!("{}{more}", listed.piece.label()).as_str().into(),
                ]),
                _ => listed.piece,
            };

            let record = PieceInput::shorten_record(record);
            match &mut grouper {
                Some(grouper) => grouper.add(&piece, record),
                None => {
                    list.push_with_input(&piece, Some(&PieceInput::Earlier(Box::new(record))))?
                }
            }
        }
    }

    grouper.map_or(Ok(()), |grouper| grouper.finish(&mut list))?;
    list.kind = PieceKind::Earlier {
        values: own_values,
        has_only_files: has_files && !has_output,
    };
    Ok(list)
}
