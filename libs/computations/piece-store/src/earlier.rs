//! The results of earlier starts: those in the last plan, and the spare ones that it keeps for going back.

use std::{collections::HashSet, fs::File, io};

use pieces::{Journal, JournalIndex, Record, Step};

use crate::{CHUNK_PIECES, MAX_CHUNK_NAME_BYTES, RunState, RunStore, count_name_bytes};

impl RunStore {
    /// Returns a temporary journal with all records of a plan, including those that its coordinator has not filed.
    pub async fn copy_records(&self, state: Option<&RunState>) -> io::Result<File> {
        let file = tempfile::tempfile()?;
        let Some(state) = state else { return Ok(file) };

        let mut journal = Journal::resume(&JournalIndex::read(file.try_clone()?)?)?;
        for number in 0..state.spares {
            let spares: Option<Vec<Record>> = self
                .get_value(&format!("pieces/{}/spare-{number}", state.start))
                .await?;
            journal.append(&spares.ok_or_else(|| io::Error::other("earlier results are gone"))?)?;
        }

        let reports = self
            .read_reports(&HashSet::new())
            .await?
            .into_iter()
            .map(|(_, report)| report);
        let unfiled = reports
            .filter(|report| report.start == state.start)
            .flat_map(|report| report.records);
        let unfiled =
            unfiled.filter(|(step, record)| matches!(step, Step::Piece(_)) && record.is_success());
        journal.append_all(unfiled.map(|(_, record)| {
            Ok(Record {
                edition: state.edition,
                ..record
            })
        }))?;

        // Later, so that they replace the second record of a piece that ran twice.
        for number in 0..state.count_chunks() {
            let pieces = self.read_chunk(state.start, number).await?;
            journal.append(pieces.iter().filter_map(|piece| piece.record.as_ref()))?;
        }

        journal.append(&state.joined)?;
        Ok(file)
    }

    /// Stores records with a plan that does not use them, and counts them in its state.
    pub async fn write_spares(
        &self,
        state: &mut RunState,
        records: impl Iterator<Item = io::Result<Record>>,
    ) -> io::Result<()> {
        let mut records = records.peekable();
        while records.peek().is_some() {
            let mut group = vec![];
            let mut name_bytes = 0;
            while group.len() < CHUNK_PIECES as usize
                && name_bytes < MAX_CHUNK_NAME_BYTES / 2
                && let Some(record) = records.next().transpose()?
            {
                name_bytes += count_name_bytes(&record);
                state.spare_bytes += record.count_bytes();
                group.push(record);
            }

            self.put_value(
                &format!("pieces/{}/spare-{}", state.start, state.spares),
                &group,
            )
            .await?;
            state.spares += 1;
        }
        Ok(())
    }
}
