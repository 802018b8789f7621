//! What all commands of `marea` share: output, failures, global options and the connection to a server.

pub mod connect;
pub mod failure;
pub mod options;
pub mod session_file;
pub mod shell;
pub mod table;
pub mod text_file;
pub mod time;
pub mod ui;

/// Result of every command.
pub type CommandResult = Result<(), failure::Failure>;

/// Prints a line to standard error. Unlike `eprintln!`, it does not panic if nobody reads any more, as in
/// `marea run … 2>&1 | head -1`.
#[macro_export]
macro_rules! report {
    ($($argument:tt)*) => {{
        let _ = ::std::io::Write::write_fmt(&mut ::std::io::stderr(), format_args!("{}\n", format_args!($($argument)*)));
    }};
}
