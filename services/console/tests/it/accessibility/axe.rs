//! Runs axe-core in the browser, and collects its serious and critical findings.

use std::time::{Duration, Instant};

use serde_json::json;

use crate::driver::Browser;

/// Longer than a page needs to get its content on a busy machine.
pub const PAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Version that `libs/testing/testkit/servers/install.sh` installs.
const VERSION: &str = "4.14.2";
/// Leaves the requests for updates unanswered, so that no page changes while it is checked.
const FREEZE_PAGE: &str = "window.fetch = () => new Promise(() => {}); \
    window.EventSource = class extends EventTarget { close() {} };";
/// Color schemes with the options of axe-core. A scheme changes only colors, so the second needs only their rules.
const SCHEMES: [(&str, &str); 2] = [
    ("light", ""),
    ("dark", "runOnly: ['color-contrast', 'link-in-text-block']"),
];
const LIST_FINDINGS: &str = "({ violations }) => violations
    .filter((rule) => ['serious', 'critical'].includes(rule.impact))
    .flatMap((rule) => rule.nodes.map((node) => `${rule.id} at ${node.target}: ${node.failureSummary}`))";

/// A browser that checks pages.
pub struct Axe {
    pub browser: Browser,
    script: String,
    findings: Vec<String>,
}

impl Axe {
    /// Starts a browser. Returns `None`, and reports a skipped test, if a program is missing. In CI, that fails.
    pub async fn start() -> Option<Self> {
        let mut browser = Browser::start().await?;
        let file = testkit::cache_folder().join(format!(
            "axe-core-{VERSION}/node_modules/axe-core/axe.min.js"
        ));
        let Ok(script) = std::fs::read_to_string(file) else {
            testkit::report_skipped(
                "not installed: axe-core (run libs/testing/testkit/servers/install.sh)",
            );
            return None;
        };

        browser
            .call(
                "Page.addScriptToEvaluateOnNewDocument",
                json!({ "source": FREEZE_PAGE }),
            )
            .await;
        browser.resize(1280).await;
        Some(Self {
            browser,
            script,
            findings: vec![],
        })
    }

    /// Checks a page once it contains a text. A slow server leaves parts out, so the page is loaded until then.
    pub async fn check(&mut self, address: &str, text: &str) {
        let began = Instant::now();
        loop {
            self.browser.go(address).await;
            let shown = self.browser.text().await;
            if shown.contains(text) {
                break;
            }
            assert!(
                began.elapsed() < PAGE_TIMEOUT,
                "{}{address} lacks {text}: {shown}",
                testkit::TIMED_OUT
            );
        }

        self.check_open_page(address).await;
    }

    /// Checks the open page in light and dark.
    pub async fn check_open_page(&mut self, name: &str) {
        self.browser
            .await_value(&format!("{};null", self.script))
            .await;

        for (scheme, options) in SCHEMES {
            let features = json!([
                { "name": "prefers-color-scheme", "value": scheme },
                { "name": "prefers-reduced-motion", "value": "reduce" },
            ]);
            self.browser
                .call(
                    "Emulation.setEmulatedMedia",
                    json!({ "features": features }),
                )
                .await;

            let run = format!(
                "axe.run({{ preload: false, resultTypes: ['violations'], {options} }}).then({LIST_FINDINGS})"
            );
            let found: Vec<String> =
                serde_json::from_value(self.browser.await_value(&run).await).expect("findings");
            self.findings.extend(
                found
                    .iter()
                    .map(|finding| format!("{name} ({scheme}): {finding}")),
            );
        }
    }

    pub fn assert_no_findings(self) {
        assert!(self.findings.is_empty(), "{}", self.findings.join("\n\n"));
    }
}
