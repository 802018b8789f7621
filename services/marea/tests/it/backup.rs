//! Runs the commands of the backup guide against real stores.

use std::{fs, path::Path, process::Command, time::Duration};

use testkit::{Mongo, S3, cache_folder, until, workspace};
use testkit_base::programs::find_programs_of;

use crate::program::{Ran, Up, folder, ok};

const TIMEOUT: Duration = Duration::from_secs(120);
const MONGO_PASSWORD: &str = "backup-test";
const SECRET: &str = "first-password-1";
const SECRET_IN_BASE64: &str = "Zmlyc3QtcGFzc3dvcmQtMQ";
/// Stands in for `kubectl exec`: runs the container's command on this machine.
const KUBECTL: &str = r#"kubectl() { while [ "$1" != -- ]; do shift; done; shift; "$@"; }"#;

/// Stores that begin empty, and are deleted with this value.
struct Stores {
    s3: S3,
    mongo: Mongo,
}

impl Stores {
    async fn start() -> Option<Self> {
        let s3 = S3::start().await?;
        s3.create_bucket("marea");
        // A restore can end its own login, which only shows on a server that requires one.
        Some(Self {
            s3,
            mongo: Mongo::start_with_password(MONGO_PASSWORD).await?,
        })
    }

    fn mongo_url(&self, database: &str) -> String {
        format!(
            "mongodb://marea:{MONGO_PASSWORD}@127.0.0.1:{}/{database}?authSource=admin",
            self.mongo.port()
        )
    }

    /// Starts Marea without a data folder, so that no state or counter outlives it.
    fn start_marea(&self, work: &Path) -> Up {
        let login = format!(
            "access_key_id={},secret_access_key={}",
            self.s3.key(),
            self.s3.secret()
        );
        let options = format!(
            "endpoint={},region={},allow_http=true,{login}",
            self.s3.url(),
            self.s3.region()
        );
        let mongo = self.mongo_url("marea");
        let variables = [
            ("MAREA_BLOBS", "s3://marea"),
            ("MAREA_BLOBS_OPTIONS", options.as_str()),
            ("MAREA_MONGO", mongo.as_str()),
            ("MAREA_SECRETS_KEY", "0123456789abcdef0123456789abcdef"),
        ];
        Up::with_variables(&variables, &work.join("up"))
    }

    /// Runs a script with the variables of the guide.
    fn run_script(&self, work: &Path, script: &str) -> Ran {
        let mut shell = Command::new("bash");
        shell
            .current_dir(work)
            .arg("-euc")
            .arg(format!("PATH=$TOOLS:$PATH\n{KUBECTL}\n{script}"));
        shell.env("TOOLS", cache_folder().join("bin"));
        shell
            .env("MONGO_BACKUP", self.mongo_url(""))
            .env("uri", self.mongo_url(""));
        shell
            .env("RCLONE_S3_PROVIDER", "Other")
            .env("RCLONE_S3_ENDPOINT", self.s3.url());
        shell
            .env("RCLONE_S3_ACCESS_KEY_ID", self.s3.key())
            .env("RCLONE_S3_SECRET_ACCESS_KEY", self.s3.secret());
        shell.output().expect("bash starts").into()
    }

    /// Runs the line of the guide that contains this text.
    fn follow_guide(&self, work: &Path, text: &str) {
        let guide = fs::read_to_string(workspace().join("docs/operation/backup.md"))
            .expect("the guide is there");
        let line = guide
            .lines()
            .find(|line| line.contains(text))
            .unwrap_or_else(|| panic!("the guide lacks {text}"));
        ok(self.run_script(work, line));
    }
}

fn describe_secret(value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login}}\nstringData: {{password: {value}}}\n"
    )
}

/// Repeats a command until it prints this text.
async fn await_output(up: &Up, arguments: &[&str], text: &str) {
    let probe = || async {
        let ran = up.run(arguments);
        if ran.out.contains(text) {
            Ok(())
        } else {
            Err(format!("{}{}", ran.out, ran.err))
        }
    };
    until(text, TIMEOUT, probe)
        .await
        .unwrap_or_else(|error| panic!("{error}"));
}

async fn await_standings(up: &Up) {
    for row in ["Alux,2", "Viento,1"] {
        await_output(up, &["contest", "standings", "bands", "-o", "csv"], row).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_backup_guide_restores_tasks_and_standings_into_empty_stores() {
    let Some(_tools) = find_programs_of("further.sh", ["rclone", "mongodump", "mongorestore"])
    else {
        return;
    };
    let Some(stores) = Stores::start().await else {
        return;
    };
    let (work, first) = folder("shop", &describe_secret(SECRET));
    let (_folder, second) = folder("shop", &describe_secret("another"));
    let work = work.path();

    let up = stores.start_marea(work);
    ok(up.run(&["apply", "-f", &first, "--wait"]));
    ok(up.run(&["apply", "-f", &second, "--wait"]));
    let ballots = work.join("bands.csv");
    fs::write(
        &ballots,
        "name,album,year,rank\nAlux,A,1981,5\nAlux,B,1982,4\nViento,C,1999,3\n",
    )
    .expect("written");
    ok(up.run(&["cast", &ballots.display().to_string()]));
    await_standings(&up).await;
    // A crashed program has printed the secret.
    let crash_log = format!(
        "echo {SECRET} >crash.log; rclone copyto --s3-no-check-bucket crash.log :s3:marea/records/_logs/demo/shop"
    );
    ok(stores.run_script(work, &crash_log));
    for command in [
        "rclone sync",
        "mongodump --uri \"$MONGO_BACKUP",
        "sh -c \"mongodump",
    ] {
        stores.follow_guide(work, command);
    }
    ok(stores.run_script(work, "mv marea-*.gz FILE; ls BACKUP/_keys"));
    assert_backup_lacks_secret(&work.join("BACKUP"));
    drop(up);
    drop(stores);

    for restore in ["mongorestore --uri \"$MONGO_BACKUP", "sh -c \"mongorestore"] {
        let stores = Stores::start().await.expect("they have started before");
        stores.follow_guide(work, "rclone copy");
        stores.follow_guide(work, restore);
        let up = stores.start_marea(work);
        await_standings(&up).await;
        ok(up.run(&["contest", "verify", "bands"]));
        await_output(&up, &["status", "shop"], "DONE").await;
        ok(up.run(&["revert", "shop", "--to", "1", "--wait"]));
        let difference = ok(up.run(&["diff", "-f", &first]));
        assert!(
            difference.contains("unchanged Secret/login"),
            "{difference}"
        );
    }
}

fn assert_backup_lacks_secret(path: &Path) {
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("readable") {
            assert_backup_lacks_secret(&entry.expect("readable").path());
        }
        return;
    }
    let bytes = fs::read(path).expect("readable");
    let text = String::from_utf8_lossy(&bytes);
    assert!(
        !text.contains(SECRET) && !text.contains(SECRET_IN_BASE64),
        "{} has the secret",
        path.display()
    );
}
