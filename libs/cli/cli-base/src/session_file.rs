//! Keeps the token of `marea login` in a private file, one for each server.

use std::{
    env,
    fs::{self, DirBuilder},
    io::{self, Write as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

/// The file of one server.
pub struct SessionFile {
    path: PathBuf,
    server: String,
}

impl SessionFile {
    /// Returns the file in `$XDG_CONFIG_HOME/marea/sessions`, or `~/.config/marea/sessions`; `None` without a home.
    pub fn find(server: &str) -> Option<Self> {
        let read = |name| {
            env::var_os(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let settings = read("XDG_CONFIG_HOME").or_else(|| Some(read("HOME")?.join(".config")))?;
        let hash = digest(&SHA256, server.as_bytes());
        let name = format!("{}.json", hex::encode(&hash.as_ref()[..16]));
        Some(Self {
            path: settings.join("marea/sessions").join(name),
            server: server.to_owned(),
        })
    }

    /// Returns its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the token; `None` if nobody has logged in.
    pub fn read_token(&self) -> io::Result<Option<String>> {
        let bytes = match fs::read(&self.path) {
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                ) =>
            {
                return Ok(None);
            }
            read => read?,
        };

        let stored: Value = serde_json::from_slice(&bytes)?;
        let token = stored["token"]
            .as_str()
            .filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        Ok(Some(
            token
                .ok_or_else(|| io::Error::other("it has no token"))?
                .to_owned(),
        ))
    }

    /// Stores a token so that only the user can read it.
    pub fn write_token(&self, token: &str) -> io::Result<()> {
        let folder = self.path.parent().expect("it is in `sessions`");
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
        // A temporary file has the mode 0600.
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        writeln!(file, "{}", json!({"server": self.server, "token": token}))?;
        file.as_file().sync_all()?;
        file.persist(&self.path)?;
        Ok(())
    }

    /// Deletes the file. Returns false if there was none.
    pub fn delete(&self) -> io::Result<bool> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            deleted => deleted.map(|()| true),
        }
    }
}
