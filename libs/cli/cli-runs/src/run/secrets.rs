//! Reads the variables of `--secret`, and warns about those that should be secret.

use std::env::{self, VarError};

use buckets::KEY_VARIABLES;
use cli_base::failure::Failure;
use computation::{SecretValues, find_variable_problem, looks_secret};
use pieces::MIN_MASKED_BYTES;

use super::warn;
use crate::options::ComputationOptions;

/// A shorter value may be in the command line by chance.
const MIN_SEARCHED_BYTES: usize = 12;

pub fn read_secrets(options: &ComputationOptions) -> Result<SecretValues, Failure> {
    options
        .run
        .secret
        .iter()
        .map(|name| read_secret(name, options))
        .collect::<Result<_, _>>()
        .map(SecretValues)
}

fn read_secret(name: &str, options: &ComputationOptions) -> Result<(String, String), Failure> {
    if find_variable_problem(name, "").is_some() {
        // The text may be a value, so it is not repeated.
        let hint = "set the variable in your shell, and name it: export API_KEY=…; {marea} run … --secret API_KEY";
        return Err(Failure::usage(
            "--secret: expected only the name of a variable, without a value",
        )
        .hint(hint));
    }
    if options.run.set.iter().any(|(other, _)| other == name) {
        return Err(Failure::usage(format!(
            "--secret: {name} is also after --set"
        )));
    }

    let value = match env::var(name) {
        Ok(value) if !value.is_empty() => value,
        Err(VarError::NotUnicode(_)) => {
            return Err(Failure::usage(format!("--secret: {name} is not UTF-8")));
        }
        // A value without special signs passes for a name, as after `--secret $KEY`.
        _ if env::vars_os().any(|(_, value)| value == name) => {
            return Err(
                Failure::usage("--secret: expected the name of a variable, not its value")
                    .hint("leave out the `$`"),
            );
        }
        _ => {
            let failure = Failure::usage(format!(
                "--secret: {name} is empty, or not in your environment"
            ));
            return Err(failure.hint(format_args!("set it with `export {name}=…`")));
        }
    };

    if value.len() >= MIN_SEARCHED_BYTES
        && env::args_os().any(|word| word.to_string_lossy().contains(&value))
    {
        return Err(Failure::usage(format!(
            "the command line contains the value of {name}, so it would be stored"
        ))
        .hint(format_args!(
            "let the program read the variable, or write ${name} in single quotes after --shell"
        )));
    }

    if value.trim().len() < MIN_MASKED_BYTES {
        warn(format!(
            "--secret: {name} has fewer than {MIN_MASKED_BYTES} bytes, so logs do not mask it"
        ));
    }
    Ok((name.to_owned(), value))
}

pub fn warn_about_open_secrets(options: &ComputationOptions) {
    let has_work = options.work.is_some() || options.work_image.is_some();
    for (name, _) in options
        .run
        .set
        .iter()
        .filter(|(name, _)| looks_secret(name))
    {
        let advice = if has_work {
            "use a Kubernetes Secret".to_owned()
        } else {
            format!("export it and use --secret {name}")
        };
        warn(format!(
            "--set stores {name} in plain text, and logs do not mask it; if it is a secret, {advice}"
        ));
    }
}

/// Warns if the user has a key for buckets that the pods will lack.
pub fn warn_about_unsent_keys(options: &ComputationOptions) {
    let sent: Vec<&str> = options
        .run
        .secret
        .iter()
        .chain(options.run.set.iter().map(|(name, _)| name))
        .map(String::as_str)
        .collect();
    let unsent = KEY_VARIABLES
        .into_iter()
        .filter(|name| env::var_os(name).is_some() && !sent.contains(name));
    let flags: String = unsent.map(|name| format!(" --secret {name}")).collect();
    if !flags.is_empty() {
        warn(format!(
            "your key for the bucket stays on this computer; unless the bucket is public, add{flags}"
        ));
    }
}
