//! Logins at a real Keycloak, in a real browser and by `marea login`, against `marea up`.

use std::{
    os::unix::fs::PermissionsExt as _,
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use testkit::{Folder, Keycloak, Process, binary, free_port};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::{driver::Browser, pages::browserless};

const ADMIN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
const CHECK_TIME: Duration = Duration::from_secs(15);

struct Installation {
    server: String,
    keycloak: Keycloak,
    folder: Folder,
    _process: Process,
}

impl Installation {
    /// Starts Keycloak, and Marea with two tenants.
    async fn start() -> Option<Self> {
        let address = format!("127.0.0.1:{}", free_port());
        let server = format!("http://{address}");
        let keycloak = Keycloak::start(&format!("{server}/login/callback")).await?;
        let folder = Folder::new("login");
        let mut up = Command::new(binary("marea"));
        up.args(["up", "--listen", &address, "--admin-token", ADMIN, "--data"])
            .arg(folder.path().join("data"));
        up.env("MAREA_OIDC_ISSUER", keycloak.issuer())
            .env("MAREA_OIDC_CHECK_SECONDS", CHECK_TIME.as_secs().to_string());
        up.env(
            "MAREA_OIDC_GROUPS",
            "/team-a=alpha:read+write,/team-b=beta:read+write",
        )
        .env("XDG_STATE_HOME", folder.path());
        up.env_remove("MAREA_SCREENSHOTS");
        let process = Process::start("marea", up, &folder.path().join("log"));
        let ready = format!("{server}/readyz");
        process
            .await_ready(Duration::from_mins(1), || async {
                browserless().get(&ready).send().await?.error_for_status()
            })
            .await;
        let installation = Self {
            server,
            keycloak,
            folder,
            _process: process,
        };
        for tenant in ["alpha", "beta"] {
            installation
                .succeed("admin", &["tenant", "set", tenant, "--namespace", tenant])
                .await;
        }
        Some(installation)
    }

    /// Returns the command line of a person, who has a home of their own.
    fn create_command(&self, user: &str, arguments: &[&str]) -> tokio::process::Command {
        let mut command = tokio::process::Command::new(binary("marea"));
        command
            .args(arguments)
            .env("MAREA_SERVER", &self.server)
            .env("MAREA_TOKEN", if user == "admin" { ADMIN } else { "" });
        command
            .env("XDG_CONFIG_HOME", self.folder.path().join(user))
            .env("XDG_STATE_HOME", self.folder.path());
        command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        command
    }

    async fn run(&self, user: &str, arguments: &[&str]) -> Output {
        self.create_command(user, arguments)
            .output()
            .await
            .expect("started")
    }

    async fn succeed(&self, user: &str, arguments: &[&str]) -> String {
        let output = self.run(user, arguments).await;
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    /// Runs `marea login`, and confirms it. Returns whether it has succeeded, and its last words.
    async fn log_in(&self, user: &str) -> (bool, String) {
        let mut child = self
            .create_command(user, &["login"])
            .spawn()
            .expect("started");
        let mut lines = BufReader::new(child.stderr.take().expect("piped")).lines();
        let mut said = String::new();
        while let Some(line) = lines.next_line().await.expect("UTF-8") {
            if line.trim().starts_with("http") {
                self.keycloak.approve_device(line.trim(), user).await;
            }
            said += &line;
        }
        let output = child.wait_with_output().await.expect("ended");
        (
            output.status.success(),
            said + &String::from_utf8_lossy(&output.stdout),
        )
    }

    /// Waits until `marea list` of a person succeeds, or fails, and returns the time that this took.
    async fn await_access(&self, user: &str, expected: bool) -> Duration {
        let began = Instant::now();
        while self.run(user, &["list"]).await.status.success() != expected {
            assert!(
                began.elapsed() < Duration::from_mins(2),
                "access of {user} never became {expected}"
            );
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        testkit::assert_in_time(
            "the change of access",
            began.elapsed(),
            Duration::from_mins(1),
        );
        began.elapsed()
    }
}

async fn sign_in(browser: &mut Browser, marea: &Installation, user: &str) {
    browser.open_private_tab().await;
    browser
        .go(&format!("{}/login?next=/tasks", marea.server))
        .await;
    browser.click("Sign in at 127.0.0.1").await;
    browser
        .await_true("document.readyState === 'complete' && !!document.querySelector('#kc-login')")
        .await;
    let fill = format!(
        "document.querySelector('#username').value = '{user}'; document.querySelector('#password').value = '{user}-password'"
    );
    browser
        .value(&format!(
            "{fill}; document.querySelector('#kc-login').click()"
        ))
        .await;
    browser
        .await_true("document.readyState === 'complete' && document.title.endsWith('Marea')")
        .await;
}

async fn check_command_line(marea: &Installation) {
    let file = marea.folder.write(
        "map.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n",
    );
    for (user, tenant) in [("user-a", "alpha"), ("user-b", "beta")] {
        let (is_logged_in, said) = marea.log_in(user).await;
        assert!(
            is_logged_in
                && said.contains(&format!(
                    "logged in as {user}@example.org for tenant {tenant}"
                )),
            "{said}"
        );
        marea
            .succeed(
                user,
                &[
                    "apply",
                    "-f",
                    file.to_str().expect("UTF-8"),
                    "--name",
                    &format!("of-{tenant}"),
                    "--wait",
                ],
            )
            .await;
    }
    assert_eq!(
        marea.succeed("user-a", &["list", "-o", "name"]).await,
        "of-alpha\n"
    );
    assert!(
        marea
            .succeed("user-a", &["status", "of-alpha"])
            .await
            .contains("sent by   user-a@example.org")
    );
    let mut sessions =
        std::fs::read_dir(marea.folder.path().join("user-a/marea/sessions")).expect("created");
    assert_eq!(
        sessions
            .next()
            .expect("a file")
            .and_then(|file| file.metadata())
            .expect("read")
            .permissions()
            .mode()
            & 0o777,
        0o600
    );
    let other_server = marea.server.replace("127.0.0.1", "localhost");
    assert!(
        !marea
            .run("user-a", &["list", "--server", &other_server])
            .await
            .status
            .success()
    );
    let (is_logged_in, said) = marea.log_in("user-none").await;
    assert!(
        !is_logged_in && said.contains("no group of user-none@example.org (/admins/team-a)"),
        "{said}"
    );
}

async fn check_browser(marea: &Installation, browser: &mut Browser) {
    browser.go(&format!("{}/login", marea.server)).await;
    browser.picture_on_request(390, "login").await;
    sign_in(browser, marea, "user-a").await;
    let text = browser.text().await;
    assert!(
        text.contains("of-alpha") && !text.contains("of-beta"),
        "{text}"
    );
    browser
        .await_true(
            "document.querySelector('header').innerText.includes('user-a@example.org · alpha')",
        )
        .await;
    browser.picture_on_request(390, "signed-in").await;
    browser.click("Sign out").await;
    browser.await_true("location.pathname === '/login'").await;

    // The response to a login that somebody else has begun, first without a login of this browser, then during one.
    let begun = browserless()
        .get(format!("{}/login/provider", marea.server))
        .send()
        .await
        .expect("answered");
    let foreign = marea
        .keycloak
        .log_in(&crate::pages::header(&begun, "location"), "user-b")
        .await;
    browser.open_private_tab().await;
    for _ in 0..2 {
        browser.go(&foreign).await;
        let text = browser.text().await;
        assert!(
            text.contains("This browser has not asked for this login"),
            "{text}"
        );
        browser.click("Sign in at").await;
        browser
            .await_true(
                "document.readyState === 'complete' && !!document.querySelector('#kc-login')",
            )
            .await;
    }

    marea.keycloak.rotate_keys().await;
    sign_in(browser, marea, "user-ab").await;
    browser.picture_on_request(390, "tenant-choice").await;
    browser.click("beta").await;
    browser
        .await_true("location.pathname === '/tasks' && document.body.innerText.includes('of-beta')")
        .await;
}

#[tokio::test]
#[ignore = "long"]
async fn people_log_in_see_their_tenant_and_lose_access_when_the_provider_removes_them() {
    let (Some(marea), Some(mut browser)) = (Installation::start().await, Browser::start().await)
    else {
        return;
    };
    check_command_line(&marea).await;
    check_browser(&marea, &mut browser).await;
    drop(browser);

    marea.keycloak.pause();
    marea.await_access("user-a", false).await;
    marea.succeed("admin", &["tenant", "list"]).await;
    marea.keycloak.resume();
    // These logins are older than the new keys.
    marea.await_access("user-a", true).await;
    marea.await_access("user-b", true).await;

    marea.keycloak.disable_user("user-a").await;
    marea.keycloak.leave_group("user-b", "team-b").await;
    let time =
        marea.await_access("user-a", false).await + marea.await_access("user-b", false).await;
    println!("access ended after {time:?}, with checks every {CHECK_TIME:?}");
    assert!(
        marea
            .succeed("user-a", &["logout"])
            .await
            .starts_with("logged out")
    );
    let tokens = async || marea.succeed("admin", &["token", "list"]).await;
    assert!(
        !tokens().await.contains("user-a@") && !tokens().await.contains("user-b@"),
        "{}",
        tokens().await
    );
}
