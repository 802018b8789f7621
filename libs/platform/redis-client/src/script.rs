//! Lua scripts, run by their hash. If the server does not know a script, for example after a fail-over, the client
//! sends the text.

use std::sync::OnceLock;

use redis::{Cmd, FromRedisValue};

use crate::{client::Client, error::CommandError};

/// Lua script.
pub struct Script {
    text: &'static str,
    /// SHA-1 of the text.
    hash: OnceLock<String>,
}

impl Script {
    /// Creates a script from its text.
    pub const fn new(text: &'static str) -> Self {
        Self {
            text,
            hash: OnceLock::new(),
        }
    }

    /// Runs the script on the server that holds its first key. All keys must be in the same slot.
    pub async fn run<T: FromRedisValue>(
        &self,
        client: &Client,
        keys: &[String],
        arguments: &[Vec<u8>],
    ) -> Result<T, CommandError> {
        let call = |name: &str, script: &str| -> Cmd {
            let mut command = redis::cmd(name);
            command.arg(script).arg(keys.len()).arg(keys).arg(arguments);
            command
        };
        let hash = self
            .hash
            .get_or_init(|| redis::Script::new(self.text).get_hash().to_owned());

        match client.run(&keys[0], &call("EVALSHA", hash)).await {
            Err(error) if error.is_unknown_script() => {
                client.run(&keys[0], &call("EVAL", self.text)).await
            }
            answer => answer,
        }
    }
}
