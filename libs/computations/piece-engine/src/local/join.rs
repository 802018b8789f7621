//! Runs `--join` on this computer, or reuses its result.

use std::sync::atomic::Ordering;

use pieces::{
    ListedPiece, PieceId, Record, Result, SeenPath, Signature, Template, hash_value,
    local::LocalData,
    plan::{FileView as _, Writers},
};

use super::pool::{BUNDLES_PER_START, Pool};
use crate::{
    CommandWatch,
    observe::{RecordedPiece, Recorder},
    planner::find_joined,
    run_join,
};

/// Runs `--join`, unless an earlier start ran it with the same results and files. Returns false if the run was stopped.
pub(super) fn join_pieces(pool: &Pool<'_>, data: &LocalData, template: &Template) -> Result<bool> {
    // Before stored format 8, the variables of the command stood in place of the empty list.
    let mut signature = Signature::default();
    signature.add(
        Signature::COMMAND,
        &(&pool.context.run.options.join, &[0; 0][..]),
    );
    let stamp = pool.tracker.lock().stamp_join(hash_value(&signature));

    let record = match find_joined(
        data.list_joins()?,
        stamp,
        &pool.context.run.options,
        |earlier| read_named(pool, template, earlier),
        pool.files,
    ) {
        Ok(record) => {
            pool.files.note_reuse(&record);
            pool.tracker.lock().note_reused_join(&record);
            Record {
                cpu_micros: 0,
                ..record
            }
        }
        Err(cause) => {
            pool.add_notes(
                cause.map(|cause| format!("--join runs again, because {}", cause.describe(false))),
            );
            let Some(record) = run_command(pool, data, template)? else {
                return Ok(false);
            };
            record
        }
    };

    let record = Record {
        id: PieceId::JOIN,
        stamp,
        start: pool.start,
        edition: pool.edition,
        ..record
    };

    pool.tracker.lock().add_join(&record);
    pool.add_records([record]);
    Ok(true)
}

fn read_named(pool: &Pool<'_>, template: &Template, earlier: &[SeenPath]) -> Vec<SeenPath> {
    pool.files
        .hide_ignored(pool.files.named.read_join_paths(template, earlier))
}

fn run_command(pool: &Pool<'_>, data: &LocalData, template: &Template) -> Result<Option<Record>> {
    let mut bundle = pool
        .create_bundles(BUNDLES_PER_START - 1..BUNDLES_PER_START)?
        .remove(0);
    let before = read_named(pool, template, &[]);
    let mut watch = CommandWatch::new(&pool.run.policy);

    pool.active.store(1, Ordering::Relaxed);
    let record = run_join(
        pool.context.executor,
        template,
        data,
        &pool.folder.join("tmp"),
        &mut watch,
        &mut bundle,
    );
    pool.active.store(0, Ordering::Relaxed);
    let Some(record) = record? else {
        return Ok(None);
    };

    pool.files
        .named
        .settle_join(&mut pool.memory.lock().shared, record.began);

    let program = template.find_searched_program();
    let listed = &ListedPiece {
        id: PieceId::JOIN,
        ..ListedPiece::default()
    };
    let piece = RecordedPiece {
        listed,
        companions: vec![],
        named: before.iter().collect(),
        own_files: vec![],
        program: program.as_ref(),
        list_patterns: &Vec::new,
        read_earlier: &|| super::work::find_last_observation(data.list_joins().ok()?),
        finds_secret: &|text| pool.context.executor.finds_secret(text),
        // It runs alone.
        began: crate::clock::read_clock(),
        has_failed: !record.is_success(),
    };

    let observed = watch
        .take_trace()
        .map(|trace| Recorder::new(&pool.files.observed, false).record(&piece, trace));
    let mut record = Record {
        observed: observed.map(Box::new),
        environment: pool.files.environment(),
        ..record
    };

    if !record.is_fully_observed() {
        pool.files.note_unobserved();
        let earlier = data
            .list_joins()?
            .into_iter()
            .next()
            .unwrap_or_default()
            .seen;
        record.seen = Writers::default().explain_changes(
            &record,
            &before,
            read_named(pool, template, &before),
            &earlier,
        );
    }
    Ok(Some(record))
}
