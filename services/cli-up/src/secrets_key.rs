//! Default of the setting `secrets_key`. It is a file of its own, so that a copy of the database reveals no Secret.

use std::{
    fs,
    io::{self, ErrorKind, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use cli_base::failure::Failure;
use tls::generate_secret;

use crate::{options::UpOptions, settings::Settings};

const KEY_FILE: &str = "secrets.key";

/// Uses the key in the data folder, unless the settings have one, or other processes may share the records. Only a new
/// database gets a key, because the backups of an older one may leave out the file.
pub fn set_default(
    options: &UpOptions,
    settings: &mut Settings,
    is_new_database: bool,
) -> Result<(), Failure> {
    if !settings.platform.secrets_key.is_empty() || !settings.platform.blobs.is_empty() {
        return Ok(());
    }
    let file = settings.own.data.join(KEY_FILE);
    let key = if options.ephemeral {
        Ok(generate_secret())
    } else {
        read_or_create_key(&file, is_new_database)
    };
    let key =
        key.map_err(|error| Failure::failed(format!("cannot use {}: {error}", file.display())))?;
    settings.platform.secrets_key = key.into();
    Ok(())
}

fn read_or_create_key(file: &Path, may_create: bool) -> io::Result<String> {
    match fs::read(file) {
        Ok(bytes) => {
            let text = document::decode(&bytes).map_err(|error| io::Error::other(error.message))?;
            Ok(document::encoding::strip_byte_order_mark(&text).to_owned())
        }
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Err(_) if !may_create => Ok(String::new()),
        Err(_) => {
            let key = generate_secret();
            let mut created = fs::File::options()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(file)?;
            created.write_all(key.as_bytes())?;
            created.sync_all()?;
            Ok(key)
        }
    }
}
