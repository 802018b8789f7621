//! Lists the pieces of a start, and carries over the results of the last one that still count.

use std::{
    collections::HashSet,
    fs::File,
    io::{BufReader, Seek as _, Write as _},
};

use anyhow::Result;
use computation::{FileRole, FileUpload, MAX_CLUSTER_PIECES, PiecePathFinder, UploadedFiles};
use piece_engine::{
    Tracker,
    planner::{Planner, find_joined},
    sources::{list_chunks, list_earlier, list_lines, list_rows},
};
use piece_store::{CHUNK_PIECES, MAX_CHUNK_VALUE_BYTES, RunState, UploadError, count_name_bytes};
use pieces::{
    Bundles as _, Extent, JournalIndex, Phase, Piece, PieceId, PieceInput, PieceKind, PieceList,
    Record, RunDescription, Source, Step,
    format::format_bytes,
    open_whole,
    results::{PieceState, copy_extent},
    sources::{ChunkRules, Separator, check_earlier_run},
};
use tokio::task::spawn_blocking;

use super::Coordinator;
use crate::queue::Broker;

impl<B: Broker> Coordinator<'_, B> {
    /// Stores the plan of this start. Returns `None` if the run has failed.
    pub(super) async fn plan(&mut self, earlier: Option<RunState>) -> Result<Option<RunState>> {
        self.save_status().await?;
        if self.has_ended() {
            return Ok(None);
        }
        let error = match self.try_plan(earlier).await {
            Err(error) => error,
            planned => return planned,
        };
        let reason = match (error.downcast_ref(), error.downcast_ref()) {
            (Some(invalid @ pieces::Error::Invalid { .. }), _) => invalid.describe(),
            (_, Some(missing @ UploadError::Missing)) => missing.to_string(),
            // The next coordinator tries again.
            _ => return Err(error),
        };
        self.tracker.status.end(Phase::Failed, reason);
        Ok(None)
    }

    async fn try_plan(&mut self, earlier: Option<RunState>) -> Result<Option<RunState>> {
        let spec = &self.task.spec;
        let store = &self.task.store;
        let upload = self.task.read_upload().await?;
        let run = self.task.describe(&upload);

        if let Some(address) = spec
            .run
            .options
            .save
            .as_deref()
            .and_then(|address| address.parse().ok())
        {
            let bucket = self.task.open_bucket(&address)?;
            tokio::task::spawn_blocking(move || bucket.check_saving()).await??;
        }

        if spec.run.find_digest().is_none() && self.run_command(Step::Image).await?.is_none() {
            return Ok(None);
        }
        if !self.choose_packages(&upload).await? {
            return Ok(None);
        }

        let Some(mut list) = self.list_pieces(&run, &upload).await? else {
            return Ok(None);
        };
        if list.count() == 0 {
            return Err(pieces::Error::invalid(
                "there are no pieces",
                "the list of lines or rows is empty",
            )
            .into());
        }

        let commands = run.check_commands(&list.kind)?;
        let files = UploadedFiles::new(&upload, PiecePathFinder::new(&run, &commands, &list.kind));
        let digest = self.task.read_digest().await?;
        let basis = files.sign(&run, &commands, &list.kind, &spec.run, &digest);
        let journal = JournalIndex::read(store.copy_records(earlier.as_ref()).await?)?;
        let history = earlier.map(|earlier| earlier.history).unwrap_or_default();

        let mut planner = Planner::new(
            history,
            &journal.list_editions(),
            &basis,
            run.options.reuse(),
            spec.start,
        )
        .for_run(&run, &commands);
        let mut state = RunState::new(
            spec.start,
            planner.history().clone(),
            planner.edition(),
            list.kind.clone(),
            list.count(),
        );

        let mut reused = Tracker::new(&run.name, String::new(), spec.start);
        reused.set_total(state.total);
        let mut used = UsedRecords::default();
        let mut chunk = vec![];
        for listed in list.read_pieces(commands.uses_index())? {
            let listed = listed?;
            let is_last = listed.index + 1 == state.total;
            let earlier = journal.find_all(listed.id)?;
            let mut decisions = planner.add_piece(listed, earlier, &files)?;
            decisions.extend(if is_last { planner.end_list() } else { vec![] });

            for (listed, decision) in decisions {
                let index = listed.index;
                let record = decision.record().cloned();
                record
                    .iter()
                    .for_each(|record| reused.add_piece(&listed, record));
                used.add(record.as_ref());
                chunk.push(PieceState { listed, record });
                if chunk.len() == CHUNK_PIECES as usize || index + 1 == state.total {
                    check_values(&chunk)?;
                    store
                        .write_chunk(
                            spec.start,
                            index / CHUNK_PIECES,
                            &std::mem::take(&mut chunk),
                        )
                        .await?;
                }
            }
        }

        state.notes = [list.notes, planner.finish(commands.uses_index()).1].concat();
        if reused.status.done > 0 && !spec.run.options.mount.is_empty() {
            state.notes.push(
                "Marea does not follow the files of --mount; if they have changed, add --again"
                    .to_owned(),
            );
        }

        state.join_stamp = files.sign_join(&run);
        if run.options.join.is_some() && reused.status.count_unfinished() == 0 {
            let joined = find_joined(
                journal.find_all(PieceId::JOIN)?,
                reused.stamp_join(state.join_stamp),
                &run.options,
                |_| vec![],
                &files,
            );
            state.joined = joined.ok().map(|record| Record {
                edition: state.edition,
                ..record
            });
            used.add(state.joined.as_ref());
        }

        self.store_plan(state, &journal, used).await.map(Some)
    }

    /// Stores the state with the earlier results that it does not use, and then deletes all that it does not need.
    async fn store_plan(
        &mut self,
        mut state: RunState,
        journal: &JournalIndex,
        used: UsedRecords,
    ) -> Result<RunState> {
        let UsedRecords { ids, mut bundles } = used;
        let history = state.history.clone();
        let edition = state.edition;
        let spares = journal.read_kept(&history).filter(|record| {
            record.as_ref().map_or(true, |record| {
                record.is_success() && !(record.edition == edition && ids.contains(&record.id))
            })
        });
        let spares = spares
            .inspect(|record| bundles.extend(record.iter().map(|record| record.stdout.bundle)));

        self.task.store.write_spares(&mut state, spares).await?;
        self.task.store.write_state(&state).await?;
        self.task
            .store
            .remove_outdated(state.start, &bundles)
            .await?;

        self.read_reports.clear();
        Ok(state)
    }

    /// Has one worker choose the versions of the packages for all, unless an earlier start has. Returns false if the run
    /// has failed.
    async fn choose_packages(&mut self, upload: &FileUpload) -> Result<bool> {
        let Some(key) = self.task.identify_packages(upload).await? else {
            return Ok(true);
        };
        if self.task.store.read_pins(key).await?.is_some() {
            return Ok(true);
        }

        let Some(record) = self.run_command(Step::Packages).await? else {
            return Ok(false);
        };
        if !record.is_success() {
            self.tracker.fail_command(Step::Packages, &record);
            return Ok(false);
        }

        let data = self.task.store.open_data(None);
        let pins = spawn_blocking(move || {
            let mut pins = vec![];
            copy_extent(&data, record.stdout, &mut pins).map(|()| pins)
        })
        .await??;
        self.task.store.write_pins(key, pins).await?;
        Ok(true)
    }

    /// Returns `None` if the command of `--split` has failed.
    async fn list_pieces(
        &mut self,
        run: &RunDescription,
        upload: &FileUpload,
    ) -> Result<Option<PieceList>> {
        let list = match &run.source {
            Source::Grid => return Ok(Some(run.grid.list(None, MAX_CLUSTER_PIECES)?)),
            Source::Split(_, separator) => match self.split(*separator).await? {
                Some(list) => list,
                None => return Ok(None),
            },
            Source::Chunks(rules) => self.cut_file(upload, *rules).await?,
            Source::Earlier(name) => self.read_earlier_run(name.clone()).await?,
            Source::Objects(address) => {
                let bucket = self.task.open_bucket(address)?;
                let save = self
                    .task
                    .spec
                    .run
                    .options
                    .save
                    .as_deref()
                    .and_then(|address| address.parse().ok());
                spawn_blocking(move || bucket.list_pieces(save.as_ref())).await??
            }
            Source::Range(range) => range.list(MAX_CLUSTER_PIECES)?,
            Source::Lines(separator) => {
                let (text, name) = self.fetch_list(upload, FileRole::Lines).await?;
                list_lines(text, *separator, &name, MAX_CLUSTER_PIECES)?
            }
            Source::Rows => {
                let (text, name) = self.fetch_list(upload, FileRole::Rows).await?;
                list_rows(text, &name, MAX_CLUSTER_PIECES)?
            }
            Source::Files => {
                let mut list = PieceList::new(PieceKind::Files, MAX_CLUSTER_PIECES)?;
                upload
                    .select(FileRole::Each)
                    .try_for_each(|file| list.push(&Piece(vec![file.path.clone()])))?;
                list
            }
        };

        Ok(Some(run.grid.list(Some(list), MAX_CLUSTER_PIECES)?))
    }

    async fn cut_file(&self, upload: &FileUpload, rules: ChunkRules) -> Result<PieceList> {
        let file = upload
            .select(FileRole::Chunks)
            .next()
            .ok_or(UploadError::Missing)?;
        let name = file.path.to_string();
        let text = self.task.uploads.open_file(file);
        spawn_blocking(move || {
            Ok(list_chunks(
                text.open_extent(Extent::default())?,
                rules,
                &name,
                MAX_CLUSTER_PIECES,
            )?)
        })
        .await?
    }

    async fn read_earlier_run(&self, name: String) -> Result<PieceList> {
        let missing =
            || pieces::Error::invalid(format!("--from: the run `{name}` has no results"), "");
        let store = self.task.earlier.as_ref().ok_or_else(missing)?;
        check_earlier_run(&name, &store.read_status().await?.ok_or_else(missing)?)?;
        let data = store.open_data(Some(store.read_state().await?.ok_or_else(missing)?));
        let group_by = self.task.spec.run.options.group_by.clone();
        Ok(
            spawn_blocking(move || list_earlier(&name, &data, &group_by, MAX_CLUSTER_PIECES))
                .await??,
        )
    }

    async fn split(&mut self, separator: Separator) -> Result<Option<PieceList>> {
        let Some(record) = self.run_command(Step::Split).await? else {
            return Ok(None);
        };
        if !record.is_success() {
            self.tracker.fail_command(Step::Split, &record);
            return Ok(None);
        }

        let data = self.task.store.open_data(None);
        spawn_blocking(move || {
            let printed = BufReader::new(open_whole(&data, record.stdout)?);
            let mut list = list_lines(
                printed,
                separator,
                "the output of --split",
                MAX_CLUSTER_PIECES,
            )?;
            list.notes.extend(record.describe_split_errors());
            Ok(Some(list))
        })
        .await?
    }

    /// Returns the text and the name of the file with this role.
    async fn fetch_list(
        &self,
        upload: &FileUpload,
        role: FileRole,
    ) -> Result<(BufReader<File>, String)> {
        let file = upload.select(role).next().ok_or(UploadError::Missing)?;
        let mut copy = tempfile::tempfile()?;
        for part in &file.parts {
            copy.write_all(&self.task.uploads.read_part(part).await?)?;
        }
        copy.rewind()?;
        Ok((BufReader::new(copy), file.path.to_string()))
    }
}

/// The earlier records that a plan uses.
#[derive(Default)]
struct UsedRecords {
    ids: HashSet<PieceId>,
    bundles: HashSet<u64>,
}

impl UsedRecords {
    fn add(&mut self, record: Option<&Record>) {
        self.ids.extend(record.map(|record| record.id));
        self.bundles
            .extend(record.map(|record| record.stdout.bundle));
    }
}

fn check_values(chunk: &[PieceState]) -> pieces::Result<()> {
    let bytes: usize = chunk
        .iter()
        .flat_map(|piece| &piece.listed.piece.0)
        .map(|value| value.0.len())
        .sum();
    let inputs = chunk.iter().filter_map(|piece| piece.listed.input.as_ref());
    let names = inputs
        .flat_map(PieceInput::list_records)
        .map(count_name_bytes);

    if names.sum::<usize>() + bytes > MAX_CHUNK_VALUE_BYTES && bytes <= MAX_CHUNK_VALUE_BYTES {
        let message = format!(
            "--from: {CHUNK_PIECES} pieces of the earlier run have too many files for a cluster"
        );
        return Err(pieces::Error::invalid(
            message,
            "pack the files of a piece into an archive",
        ));
    }

    if bytes > MAX_CHUNK_VALUE_BYTES {
        let message = format!(
            "the values of {CHUNK_PIECES} pieces exceed {}",
            format_bytes(MAX_CHUNK_VALUE_BYTES)
        );
        return Err(pieces::Error::invalid(
            message,
            "put long values into files, and use --each",
        ));
    }
    Ok(())
}
