//! Controls a browser over its debugging pipe, with real time, streams, keys and emulated media.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command},
    time::{Instant, sleep},
};

use crate::browser::chromium;

/// Longer than any step takes on a busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(90);
/// Pause between checks.
const LOOK: Duration = Duration::from_millis(25);
/// Height of the window in pixels.
pub const WINDOW_HEIGHT: u32 = 900;
/// Lists what a reader must scroll sideways: the page itself or its tables.
const SIDEWAYS_SCROLLING: &str = "[document.documentElement, ...document.querySelectorAll('.scroll')] \
    .filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.id || box.nodeName)";

/// A tab of a browser.
pub struct Tab(Option<String>);

/// A browser, and the tab that gets its commands.
pub struct Browser {
    _child: Child,
    _profile: tempfile::TempDir,
    commands: ChildStdin,
    messages: BufReader<ChildStdout>,
    session: Option<String>,
    sent: u64,
    /// Errors of scripts and of the content security policy.
    pub complaints: Vec<String>,
    /// Number of clicks so far.
    pub clicks: u32,
}

impl Browser {
    /// Starts a browser; returns `None`, with a message, if none is installed.
    pub async fn start() -> Option<Self> {
        let program = chromium()?;
        let profile = tempfile::tempdir().expect("a folder");
        let mut command = Command::new("sh");
        // The browser reads commands from descriptor 3 and responds on 4.
        command
            .args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 </dev/null >&2"])
            .arg(program);
        command.args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--no-first-run",
            "--disable-dev-shm-usage",
        ]);
        command.args(["--remote-debugging-pipe", "--hide-scrollbars"]);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true);
        let mut child = command.spawn().expect("started");
        let commands = child.stdin.take().expect("piped");
        let messages = BufReader::new(child.stdout.take().expect("piped"));
        let (session, sent, complaints) = (None, 0, vec![]);
        let mut browser = Self {
            _child: child,
            _profile: profile,
            commands,
            messages,
            session,
            sent,
            complaints,
            clicks: 0,
        };
        browser.open().await;
        Some(browser)
    }

    async fn open(&mut self) {
        let target = self
            .call("Target.createTarget", json!({ "url": "about:blank" }))
            .await;
        self.attach(&target).await;
    }

    async fn attach(&mut self, target: &Value) {
        self.session = None;
        let attach = json!({ "targetId": target["targetId"], "flatten": true });
        let attached = self.call("Target.attachToTarget", attach).await;
        self.session = attached["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page.enable", "Runtime.enable", "Log.enable"] {
            self.call(domain, json!({})).await;
        }
    }

    /// Continues in a new tab that shares no cookies with the others.
    pub async fn open_private_tab(&mut self) {
        self.session = None;
        let context = self.call("Target.createBrowserContext", json!({})).await;
        let blank =
            json!({ "url": "about:blank", "browserContextId": context["browserContextId"] });
        let target = self.call("Target.createTarget", blank).await;
        self.attach(&target).await;
    }

    /// Continues in the tab that a page has opened, whose address contains this text.
    pub async fn follow_new_tab(&mut self, part: &str) {
        self.session = None;
        let began = Instant::now();
        loop {
            let all = self.call("Target.getTargets", json!({})).await;
            let is_wanted =
                |target: &&Value| target["url"].as_str().is_some_and(|url| url.contains(part));
            if let Some(target) = all["targetInfos"]
                .as_array()
                .expect("a list")
                .iter()
                .find(is_wanted)
            {
                testkit::assert_in_time("a new tab", began.elapsed(), STEP_TIMEOUT);
                return self.attach(target).await;
            }
            assert!(
                began.elapsed() < 2 * STEP_TIMEOUT,
                "no tab with {part}: {all}"
            );
            sleep(LOOK).await;
        }
    }

    /// Returns the tab that gets the commands.
    pub fn tab(&self) -> Tab {
        Tab(self.session.clone())
    }

    /// Continues in another tab.
    pub async fn switch_to(&mut self, tab: &Tab) {
        self.session.clone_from(&tab.0);
        self.call("Page.bringToFront", json!({})).await;
    }

    /// Clicks with the mouse on the first link, button or label whose text begins with these words.
    pub async fn click(&mut self, words: &str) {
        let element = format!(
            "[...document.querySelectorAll('a, button, label')].find((one) => one.innerText.trim().startsWith({}))",
            json!(words)
        );
        self.await_true(&format!(
            "document.readyState === 'complete' && !!{element}"
        ))
        .await;
        let middle = format!(
            "((one) => {{ one.scrollIntoView({{ block: 'center' }}); const box = one.getBoundingClientRect(); \
             return [box.x + box.width / 2, box.y + box.height / 2]; }})({element})"
        );
        let at = self.value(&middle).await;
        for kind in ["mousePressed", "mouseReleased"] {
            let event =
                json!({ "type": kind, "x": at[0], "y": at[1], "button": "left", "clickCount": 1 });
            self.call("Input.dispatchMouseEvent", event).await;
        }
        self.clicks += 1;
    }

    /// Sends a command and returns its result.
    pub async fn call(&mut self, method: &str, parameters: Value) -> Value {
        let answer = self.send(method, parameters).await;
        assert!(answer["error"].is_null(), "{method}: {answer}");
        answer["result"].clone()
    }

    /// Sends a command and returns the answer, which may be an error.
    async fn send(&mut self, method: &str, parameters: Value) -> Value {
        self.sent += 1;
        let mut message = json!({ "id": self.sent, "method": method, "params": parameters });
        if let Some(session) = &self.session {
            message["sessionId"] = session.clone().into();
        }
        self.commands
            .write_all(format!("{message}\0").as_bytes())
            .await
            .expect("the browser reads");
        loop {
            let answer = self.message().await;
            if answer["id"] == self.sent {
                return answer;
            }
            self.note(&answer);
        }
    }

    async fn message(&mut self) -> Value {
        let mut bytes = Vec::new();
        let read = testkit::await_within(
            "a message of the browser",
            STEP_TIMEOUT,
            self.messages.read_until(0, &mut bytes),
        )
        .await;
        assert!(read.expect("read") > 1, "the browser ended");
        bytes.pop();
        serde_json::from_slice(&bytes).expect("JSON")
    }

    fn note(&mut self, event: &Value) {
        let error =
            event["params"]["type"] == "error" || event["params"]["entry"]["level"] == "error";
        if event["method"] == "Runtime.exceptionThrown" || error {
            self.complaints.push(event["params"].to_string());
        }
    }

    /// Opens an address, and waits until the page is loaded.
    pub async fn go(&mut self, address: &str) {
        self.call("Page.navigate", json!({ "url": address })).await;
        self.await_true(&format!(
            "document.readyState === 'complete' && location.href === '{address}'"
        ))
        .await;
    }

    /// Evaluates an expression in the page.
    pub async fn value(&mut self, expression: &str) -> Value {
        let asked = json!({ "expression": expression, "returnByValue": true });
        self.call("Runtime.evaluate", asked).await["result"]["value"].clone()
    }

    /// Evaluates an expression that returns a promise, and waits for its value.
    pub async fn await_value(&mut self, expression: &str) -> Value {
        let asked =
            json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let answer = self.call("Runtime.evaluate", asked).await;

        assert!(answer["exceptionDetails"].is_null(), "{answer}");
        answer["result"]["value"].clone()
    }

    /// Waits until an expression is true in the page, even if the page changes.
    pub async fn await_true(&mut self, expression: &str) {
        let began = Instant::now();
        let asked = json!({ "expression": expression, "returnByValue": true });
        // The answer is an error if another page replaces this one meanwhile.
        while self.send("Runtime.evaluate", asked.clone()).await["result"]["result"]["value"]
            != true
        {
            if began.elapsed() >= 2 * STEP_TIMEOUT {
                let page = self.value("document.documentElement.outerHTML").await;
                panic!("never true: {expression}\n{page}");
            }
            sleep(LOOK).await;
        }
        testkit::assert_in_time(expression, began.elapsed(), STEP_TIMEOUT);
    }

    /// Presses a key.
    pub async fn press(&mut self, key: &str, code: u32) {
        let text = if key == "Enter" { "\r" } else { "" };
        for kind in ["keyDown", "keyUp"] {
            let pressed = json!({ "type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text });
            self.call("Input.dispatchKeyEvent", pressed).await;
        }
    }

    /// Types text into the focused element.
    pub async fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text })).await;
    }

    /// Shows the open page in a window of this width, below 600 pixels on a phone.
    pub async fn resize(&mut self, width: u32) {
        self.resize_to(width, WINDOW_HEIGHT).await;
    }

    /// Does the same with another height, such as the part of a phone's screen that its keyboard leaves.
    pub async fn resize_to(&mut self, width: u32, height: u32) {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600 });
        self.call("Emulation.setDeviceMetricsOverride", size).await;
    }

    /// Checks that the page and its tables are not wider than the window.
    pub async fn assert_fits(&mut self) {
        let scrolling = self.value(SIDEWAYS_SCROLLING).await;
        assert_eq!(scrolling, json!([]), "{}", self.text().await);
    }

    /// Returns the text that readers see.
    pub async fn text(&mut self) -> String {
        self.value("document.body.innerText")
            .await
            .as_str()
            .expect("a text")
            .to_owned()
    }

    /// Takes a screenshot of the page if `MAREA_SCREENSHOTS` names a folder.
    pub async fn picture_on_request(&mut self, width: u32, name: &str) {
        let Some(folder) = std::env::var_os("MAREA_SCREENSHOTS").map(PathBuf::from) else {
            return;
        };
        std::fs::create_dir_all(&folder).expect("made");
        self.picture(width, false, &folder.join(format!("{name}.png")))
            .await;
    }

    /// Takes a screenshot of the page.
    pub async fn picture(&mut self, width: u32, dark: bool, file: &Path) {
        std::fs::write(file, self.capture(width, dark).await).expect("written");
    }

    /// Returns a screenshot of the page as PNG.
    pub async fn capture(&mut self, width: u32, dark: bool) -> Vec<u8> {
        let scheme = if dark { "dark" } else { "light" };
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.call("Emulation.setEmulatedMedia", media).await;
        self.resize(width).await;
        let whole = json!({ "format": "png", "captureBeyondViewport": true });
        let picture = self.call("Page.captureScreenshot", whole).await;
        STANDARD
            .decode(picture["data"].as_str().expect("a picture"))
            .expect("base64")
    }
}
