//! Changes a project at random and kills starts. The result is always current, and nothing runs without a change.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt as _,
    process::Stdio,
    time::{Duration, SystemTime},
};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use testkit_base::user::{User, assert_reports, ok, prepare_kill};

use crate::PROGRAM;

/// Each piece reads its file, a file named after it, a settings file, a folder and a chain of scripts. It prints, and
/// writes an output of its own, one into a shared folder, one into `{out}`, and a log.
const TEXT: &str = "sh work.sh {} extra/{name} settings model > res/{name}; cp res/{name} copies/; \
                    tee {out}/{name} < res/{name}; echo {} >> run.log";
const SCRIPT: &str = ". ./lib.sh; echo $1 >> started; echo $WORD; cat $1 $2 $3 $4/* 2>/dev/null; sleep 0.0$PAUSE\n";
/// Folders whose files are edited, added, renamed, touched and deleted.
const FOLDERS: [&str; 5] = ["in", "extra", "model", "res", "copies"];

struct Project {
    user: User,
    random: StdRng,
}

impl Project {
    fn new(seed: u64) -> Self {
        let user = User::new(PROGRAM);
        for path in ["in/a", "in/b", "in/c", "in/d", "extra/a", "model/a", "settings"] {
            user.write(path, path);
        }
        user.write("work.sh", SCRIPT);
        user.write("lib.sh", ". ./words.sh\n");
        user.write("words.sh", "WORD=0\n");
        ["res", "copies"].iter().for_each(|folder| fs::create_dir(user.locate(folder)).expect("created"));
        Self { user, random: StdRng::seed_from_u64(seed) }
    }

    fn change(&mut self) {
        let Self { user, random } = self;
        let folder = *FOLDERS.choose(random).expect("some");
        let name = |random: &mut StdRng| format!("{folder}/{}", random.random_range('a'..='f'));
        let path = user.locate(name(random));
        // Few values of one length, so that edits keep the size and return to earlier contents.
        let value = random.random_range(0..3);
        let may_remove = path.exists() && user.list(folder).len() > 1;
        let action = random.random_range(0..9);
        println!("action {action} on {} with {value}", path.display());
        match action {
            0 => user.write("words.sh", format!("WORD={value}\n")),
            1 => user.write("work.sh", format!("{SCRIPT}echo {value}\n")),
            2 => user.write("settings", value.to_string()),
            3 if may_remove => fs::remove_file(&path).expect("removed"),
            4 if may_remove => fs::rename(&path, user.locate(name(random))).expect("renamed"),
            5 if path.exists() => fs::set_permissions(&path, fs::Permissions::from_mode(0o660)).expect("changed"),
            6 if path.exists() => {
                fs::File::open(&path).and_then(|file| file.set_modified(SystemTime::now())).expect("touched")
            }
            _ => {
                let modified = fs::metadata(&path).and_then(|about| about.modified());
                user.write(&path, value.to_string());
                // As `cp -p` would.
                if let (7, Ok(modified)) = (action, modified) {
                    fs::File::open(&path).and_then(|file| file.set_modified(modified)).expect("restored");
                }
            }
        }
    }

    /// Starts the run with slow pieces, and ends it by a signal.
    async fn kill_start(&mut self) {
        let mut command = self.user.prepare("run r --each in --workers 2 --shell", &[TEXT]);
        let mut child =
            command.env("PAUSE", "99").stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("started");
        tokio::time::sleep(Duration::from_millis(self.random.random_range(0..500))).await;
        let signal = *["-KILL", "-INT"].choose(&mut self.random).expect("some");
        println!("start with {signal}");
        prepare_kill().args([signal, &child.id().to_string()]).status().expect("sent");
        child.wait().expect("ended");
        // The pieces outlive `kill -9`. Their working folder shows them.
        let folder = fs::canonicalize(self.user.locate(".")).expect("exists");
        let is_piece =
            |process: &fs::DirEntry| fs::read_link(process.path().join("cwd")).is_ok_and(|own| own == folder);
        let has_ended = || {
            std::future::ready(
                fs::read_dir("/proc")
                    .into_iter()
                    .flatten()
                    .flatten()
                    .find(is_piece)
                    .map_or(Ok(()), |_| Err("a piece runs")),
            )
        };
        testkit_base::until("the pieces have ended", testkit_base::user::TIMEOUT, has_ended).await.expect("in time");
    }

    /// Completes a start. Returns its output, and the files that its pieces have written.
    fn complete(user: &User, options: &str) -> (String, BTreeMap<String, String>) {
        pieces::remove_folder(&user.locate("saved"));
        let ran = user.run_shell(&format!("run r --each in --workers 2 --save saved {options}"), TEXT);
        print!("{}", ran.err);
        let output = ok(ran);
        let paths = user
            .list("in")
            .into_iter()
            .flat_map(|name| ["res", "copies", "saved"].map(|folder| format!("{folder}/{name}")));
        (output, paths.map(|path| (path.clone(), user.read(path))).collect())
    }

    /// Returns the result of `--again` in a copy of the project, so that the run keeps its own history.
    fn compute_again(&self) -> (String, BTreeMap<String, String>) {
        let copy = User::new(PROGRAM);
        let copied =
            std::process::Command::new("cp").arg("-R").arg(self.user.locate(".")).arg(copy.locate("")).status();
        assert!(copied.expect("cp runs").success());
        Self::complete(&copy, "--again")
    }
}

#[tokio::test]
async fn after_any_changes_and_kills_the_result_is_that_of_again_and_the_next_start_runs_nothing() {
    let chosen = std::env::var("TESTKIT_SEED").ok().map(|seed| seed.parse().expect("a number"));
    for seed in chosen.map_or(0..=3, |seed| seed..=seed) {
        println!("TESTKIT_SEED={seed}");
        let mut project = Project::new(seed);
        for _ in 0..15 {
            for _ in 0..project.random.random_range(1..4) {
                project.change();
                if project.random.random_bool(0.15) {
                    project.kill_start().await;
                }
            }
            let result = Project::complete(&project.user, "");
            assert_eq!(result, project.compute_again());
            project.user.write("started", "");
            let ran = project.user.run_shell("run r --each in", TEXT);
            assert_reports(&ran, 0, &[]);
            assert_eq!(project.user.read("started"), "", "{}", ran.err);
            assert_eq!(ran.out, result.0);
        }
    }
}
