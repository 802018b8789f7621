//! Results that are not stored yet. The outputs of many short pieces go into one bundle.

use std::{
    collections::HashSet,
    os::unix::fs::FileExt as _,
    time::{Duration, Instant},
};

use anyhow::Result;
use bytes::Bytes;
use lapin::{Acker, options::BasicAckOptions};
use piece_store::{MAX_CHUNK_NAME_BYTES, Report, RunStore, count_name_bytes, refuse_names};
use pieces::{Ending, Extent, Record, Step, format::format_bytes};
use tokio::sync::watch;

use super::workspace::Workspace;
use crate::{queue::limit_time, task::Task};

/// Outputs above this size get a bundle of their own, which is sent from the disk.
const MAX_SHARED_BYTES: u64 = 1 << 20;
/// Size from which a shared bundle is stored.
const BUNDLE_BYTES: usize = 4 << 20;
/// Longest time that a result waits while further short pieces run.
const MAX_WAIT: Duration = Duration::from_secs(1);

pub struct Outbox<'t> {
    task: &'t Task,
    number: u64,
    bundle: Vec<u8>,
    /// Size of the lists of files in the records.
    name_bytes: usize,
    records: Vec<(Step, Record)>,
    returned: Vec<Vec<Step>>,
    ackers: Vec<Acker>,
    oldest: Instant,
    /// Steps of the waiting results and of the running piece, for the signs of life.
    held: watch::Sender<Vec<Step>>,
}

impl<'t> Outbox<'t> {
    pub fn new(task: &'t Task) -> (Self, watch::Receiver<Vec<Step>>) {
        let (held, receiver) = watch::channel(vec![]);
        let number = RunStore::choose_bundle_number();
        (
            Self {
                task,
                number,
                bundle: vec![],
                name_bytes: 0,
                records: vec![],
                returned: vec![],
                ackers: vec![],
                oldest: Instant::now(),
                held,
            },
            receiver,
        )
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.returned.is_empty() && self.ackers.is_empty()
    }

    /// Returns true if the broker sends no more messages until some are acknowledged.
    pub fn is_full(&self, prefetch: u16) -> bool {
        self.ackers.len() >= prefetch.into()
    }

    /// Returns true if the results should be stored now.
    pub fn is_due(&self, prefetch: u16) -> bool {
        self.is_full(prefetch)
            || self.bundle.len() + self.name_bytes >= BUNDLE_BYTES
            || (!self.is_empty() && self.oldest.elapsed() > MAX_WAIT)
    }

    /// Notes that steps are about to run.
    pub fn hold(&self, steps: impl Iterator<Item = Step>) {
        self.held.send_modify(|held| held.extend(steps));
    }

    /// Leaves steps to the coordinator, which decides where they run next.
    pub fn give_back(&mut self, steps: Vec<Step>) {
        self.held
            .send_modify(|held| held.retain(|step| !steps.contains(step)));
        self.returned.push(steps);
    }

    /// Acknowledges a message when the results so far are stored.
    pub fn acknowledge_later(&mut self, acker: Acker) {
        self.ackers.push(acker);
    }

    /// Turns the last result into a failure. Fails if it is stored already.
    pub fn revoke_last(&mut self, reason: String) -> pieces::Result<()> {
        let (step, record) = self
            .records
            .last_mut()
            .ok_or_else(|| pieces::Error::after_record(&reason))?;
        eprintln!("{step} has failed: {reason}");
        record.revoke(reason);
        Ok(())
    }

    /// Takes over the results of the last command from the workspace. The first record has the outputs of a batch.
    pub async fn add(&mut self, records: Vec<(Step, Record)>, workspace: &Workspace) -> Result<()> {
        let mut records = records.into_iter();
        let Some((step, first)) = records.next() else {
            return Ok(());
        };

        let first = self.add_outputs(step, first, workspace).await?;
        if self.records.is_empty() {
            self.oldest = Instant::now();
        }

        // The outputs may exceed a limit.
        let batch = if first.is_success() {
            first.batch
        } else {
            None
        };
        let stdout = Extent {
            bytes: 0,
            ..first.stdout
        };
        let ending = first.ending.clone();
        self.records.push((step, Record { batch, ..first }));

        for (step, record) in records {
            let record = Record {
                stdout,
                ending: ending.clone(),
                batch: batch.and(record.batch),
                ..record
            };
            self.records.push((step, record));
        }
        Ok(())
    }

    async fn add_outputs(
        &mut self,
        step: Step,
        mut record: Record,
        workspace: &Workspace,
    ) -> Result<Record> {
        if count_name_bytes(&record) > MAX_CHUNK_NAME_BYTES {
            record = refuse_names(record);
        }
        self.name_bytes += count_name_bytes(&record);

        let mut bytes = record.count_bytes();
        let limit = self.task.spec.max_bytes;
        if bytes > limit {
            let reason = format!(
                "its outputs exceed the {} that the tenant has left",
                format_bytes(limit)
            );
            let ending = Ending::Other(reason);
            record = Record {
                ending,
                stdout: Extent::default(),
                files: vec![],
                folders: vec![],
                stderr_bytes: 0,
                ..record
            };
            bytes = 0;
        }

        if !record.is_success() {
            eprintln!("{step} has failed: {}", record.ending);
        }

        if bytes > MAX_SHARED_BYTES {
            let offset = record.stdout.offset;
            record.stdout = Extent {
                bundle: RunStore::choose_bundle_number(),
                offset: 0,
                ..record.stdout
            };
            self.task
                .store
                .upload_bundle(
                    record.stdout.bundle,
                    &workspace.outputs,
                    offset..offset + bytes,
                )
                .await?;
        } else {
            let offset = self.bundle.len();
            self.bundle.resize(offset + bytes as usize, 0);
            workspace
                .outputs
                .read_exact_at(&mut self.bundle[offset..], record.stdout.offset)?;
            record.stdout = Extent {
                bundle: self.number,
                offset: offset as u64,
                ..record.stdout
            };
        }

        Ok(record)
    }

    /// Stores the outputs, then the records, and then acknowledges their messages.
    pub async fn flush(&mut self) -> Result<()> {
        if self.is_empty() {
            return Ok(());
        }

        let number = std::mem::replace(&mut self.number, RunStore::choose_bundle_number());
        if !self.bundle.is_empty() {
            self.task
                .store
                .write_bundle(number, Bytes::from(std::mem::take(&mut self.bundle)))
                .await?;
        }

        self.name_bytes = 0;
        let report = Report {
            start: self.task.spec.start,
            records: std::mem::take(&mut self.records),
            returned: std::mem::take(&mut self.returned),
            ..Report::default()
        };
        self.task.store.write_report(&report).await?;

        let stored: HashSet<Step> = report.records.iter().map(|(step, _)| *step).collect();
        self.held
            .send_modify(|held| held.retain(|step| !stored.contains(step)));

        let ackers = std::mem::take(&mut self.ackers);
        let acks = ackers
            .iter()
            .map(|acker| acker.ack(BasicAckOptions::default()));
        // If this fails, the pieces may run again, and the coordinator ignores their second records.
        let _ = limit_time(futures::future::try_join_all(acks)).await;
        Ok(())
    }
}
