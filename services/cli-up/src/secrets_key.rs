//! Default of the setting `secrets_key`. It is a file of its own, so that a copy of the records reveals no Secret.

use std::{
    fs,
    io::{self, ErrorKind, Write as _},
    path::Path,
};

use cli_base::{CommandResult, failure::Failure, report};
use embedded::Database;
use tempfile::NamedTempFile;
use tls::generate_secret;

use crate::{data, options::UpOptions, parts, settings::Settings};

const KEY_FILE: &str = "secrets.key";

/// Uses the key in the data folder, unless the settings have one. Records in another store get no default, because other
/// processes may share them, and they may outlive the folder.
pub fn set_default(options: &UpOptions, settings: &mut Settings) -> CommandResult {
    if !settings.platform.secrets_key.is_empty() || !settings.platform.blobs.is_empty() {
        return Ok(());
    }

    let file = settings.own.data.join(KEY_FILE);
    let key = if options.ephemeral {
        Ok(generate_secret())
    } else {
        read_or_create_key(&settings.own.data)
    };
    let key =
        key.map_err(|error| Failure::failed(format!("cannot use {}: {error}", file.display())))?;
    settings.platform.secrets_key = key.into();
    Ok(())
}

fn read_or_create_key(folder: &Path) -> io::Result<String> {
    let file = folder.join(KEY_FILE);
    let bytes = match fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let text = document::decode(&bytes).map_err(|error| io::Error::other(error.message))?;
    if !text.trim().is_empty() {
        return Ok(document::encoding::strip_byte_order_mark(&text).to_owned());
    }

    // Only the owner may read a temporary file. The key is complete and durable before it encrypts anything.
    let key = generate_secret();
    let mut created = NamedTempFile::new_in(folder)?;
    created.write_all(key.as_bytes())?;
    created.as_file().sync_all()?;
    created.persist(&file)?;
    fs::File::open(folder)?.sync_all()?;
    Ok(key)
}

/// Encrypts the Secrets that the database has in plain text, and removes the old rows from its files. Nothing else may
/// write meanwhile. For another store, entrypoint does this.
pub async fn seal_plain_records(settings: &Settings, database: &Database) -> CommandResult {
    if !settings.platform.blobs.is_empty() {
        return Ok(());
    }
    let records = parts::open_records(&settings.platform, database).await?;
    if !task_records::needs_sealing(&records)
        .await
        .map_err(Failure::failed)?
    {
        return Ok(());
    }

    database
        .write(embedded::note_erasure)
        .await
        .map_err(Failure::failed)?;
    records
        .encryption()
        .rewrap_task_keys()
        .await
        .map_err(Failure::failed)?;
    let sealed = task_records::seal_plain_records(
        &records,
        manifests::redact_source,
        manifests::redact_rendered,
    )
    .await
    .map_err(Failure::failed)?;
    if sealed > 0 {
        report!(
            "encrypted the stored Secrets; backups now need the key, by default {KEY_FILE} in the data folder"
        );
    }

    // The note of the erasure stays until a compaction succeeds, so the next stop tries again, and reports the cause.
    if data::compact(&settings.own.data).is_err() {
        report!(
            "warning: the files of the database may have Secrets in plain text until the next clean stop"
        );
    }
    task_records::mark_all_sealed(&records)
        .await
        .map_err(Failure::failed)
}
