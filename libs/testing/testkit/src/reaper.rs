//! Cleans up after a test process that dies for any reason.
//!
//! A shell reads from a pipe whose other end only this process holds (the standard library closes pipes on exec). The
//! kernel closes the pipe when this process dies, even by SIGKILL, and the shell then cleans up. A parent death signal
//! would need unsafe code, and is sent when the *thread* ends that started the child.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex, PoisonError};

/// Collects process groups and folders, one per line. Kills and removes them at the end of the input.
const SCRIPT: &str = r#"
set -f
trap '' HUP INT TERM
groups=' '; folders=''
IFS='
'
while read -r line; do
  what=${line%% *}; arg=${line#* }
  case $what in
    group) groups="$groups$arg " ;;
    group-ended) groups="${groups%% "$arg" *} ${groups#* "$arg" }" ;;
    folder) folders="$folders$arg
" ;;
    folder-gone) rest=''
      for folder in $folders; do [ "$folder" = "$arg" ] || rest="$rest$folder
"; done
      folders=$rest ;;
  esac
done
IFS=' '
for group in $groups; do kill -s KILL -- "-$group" 2>/dev/null; done
IFS='
'
# A process that is being killed may still write into its folder.
for folder in $folders; do rm -rf -- "$folder" 2>/dev/null || { sleep 1; rm -rf -- "$folder"; }; done
"#;

/// Never waited for, because it outlives this process.
static REAPER: LazyLock<Mutex<Child>> = LazyLock::new(|| {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", SCRIPT])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    // In its own group, so that a signal to the test's group (Ctrl-C, a runner's time-out) does not kill the shell
    // first.
    Mutex::new(
        shell
            .process_group(0)
            .spawn()
            .expect("every Unix has /bin/sh"),
    )
});

fn send_line(line: &str) {
    let mut shell = REAPER.lock().unwrap_or_else(PoisonError::into_inner);
    let pipe = shell
        .stdin
        .as_mut()
        .expect("its standard input was asked to be a pipe");
    pipe.write_all(line.as_bytes())
        .expect("the reaper lives as long as this process");
}

/// Kills the process group when this process dies.
pub(crate) fn kill_at_end(group: u32) {
    send_line(&format!("group {group}\n"));
}

/// Forgets a group that has ended, because its number may be reused.
pub(crate) fn forget_group(group: u32) {
    send_line(&format!("group-ended {group}\n"));
}

/// Removes the folder when this process dies.
pub(crate) fn remove_at_end(folder: &Path) {
    send_line(&format!("folder {}\n", folder.display()));
}

/// Forgets a folder that was removed.
pub(crate) fn forget_folder(folder: &Path) {
    send_line(&format!("folder-gone {}\n", folder.display()));
}
