//! Passes options on to later revisions. The lifetime lasts until the next files. `no_prune` and `keep_objects` last
//! until files of a follower, or files with `confirm_prune`. A rejected revision passes nothing on.

use bootstrap::HttpError;
use task_history::History;
use task_model::{Action, Command, Options, Revision};

/// Returns true for a command that sets the lifetime itself.
fn has_new_files(action: &Action, options: &Options) -> bool {
    matches!(action, Action::Apply { .. }) && !options.has_earlier_files()
}

/// Adds the lasting options of the last accepted revision to those of the command after `last`.
///
/// # Errors
/// Returns 409 if they depend on a revision that may still be rejected.
pub async fn inherit_options(
    history: &History<'_>,
    last: &Command,
    action: &Action,
    options: Options,
) -> Result<Options, HttpError> {
    let has_files = has_new_files(action, &options);
    if has_files && (options.confirm_prune || !options.provenance.followed_path.is_empty()) {
        return Ok(options);
    }

    let accepted = history
        .accepted_below(Revision::MAX)
        .first()
        .copied()
        .unwrap_or_default();
    let lasting = read_options(history, last, accepted).await?;
    let options = Options {
        no_prune: options.no_prune.or(lasting.no_prune),
        keep_objects: options.keep_objects || lasting.keep_objects,
        ..options
    };
    if has_files {
        return Ok(options);
    }

    // A deletion supersedes every revision that is not accepted yet.
    for (revision, existing) in history.existing_records_below(Revision::MAX) {
        if revision <= accepted || *action == Action::Delete {
            break;
        }
        if !existing.outcome
            && !have_same_effect(&read_options(history, last, revision).await?, &lasting)
        {
            let detail = format!("revision {revision} is still being checked; try again");
            return Err(HttpError::conflict("contended", detail));
        }
    }

    Ok(Options {
        delete_at: lasting.delete_at,
        ..options
    })
}

async fn read_options(
    history: &History<'_>,
    last: &Command,
    revision: Revision,
) -> Result<Options, blobs::Error> {
    if revision == last.revision {
        return Ok(last.options.clone());
    }
    let command = history.command(revision).await?;
    Ok(command.map(|command| command.options).unwrap_or_default())
}

fn have_same_effect(one: &Options, other: &Options) -> bool {
    one.delete_at == other.delete_at
        && one.prunes() == other.prunes()
        && one.keep_objects == other.keep_objects
}
