//! Looks for faults of the open page: errors of scripts, classes without a style, sideways scrolling, and serious
//! findings of axe-core.

use std::path::PathBuf;

use serde_json::json;

use crate::driver::Browser;

/// Version that `libs/testing/testkit/servers/install.sh` installs.
const AXE_VERSION: &str = "4.14.2";
const DESKTOP_WIDTH: u32 = 1280;
const PHONE_WIDTH: u32 = 360;
/// Leaves the requests for updates unanswered, so that no page changes while it is checked.
const FREEZE_PAGE: &str = "if (location.pathname !== '/docs') { window.fetch = () => new Promise(() => {}); \
    window.EventSource = class extends EventTarget { close() {} }; }";
/// Name, width and color scheme of each view, with the options of axe-core. The later views change only colors and
/// the layout, so they need only the rules about these.
const VIEWS: [(&str, u32, &str, &str); 3] = [
    ("light", DESKTOP_WIDTH, "light", ""),
    (
        "dark",
        DESKTOP_WIDTH,
        "dark",
        "runOnly: ['color-contrast', 'link-in-text-block']",
    ),
    (
        "phone",
        PHONE_WIDTH,
        "light",
        "runOnly: ['scrollable-region-focusable']",
    ),
];
const LIST_AXE_FINDINGS: &str = "({ violations }) => violations
    .filter((rule) => ['serious', 'critical'].includes(rule.impact))
    .flatMap((rule) => rule.nodes.map((node) => `${rule.id} at ${node.target}: ${node.failureSummary}`))";
const LIST_UNSTYLED_CLASSES: &str = r"(() => {
    const listSelectors = (rules) => [...rules].flatMap((rule) => [rule.selectorText ?? '', ...listSelectors(rule.cssRules ?? [])]);
    const selectors = [...document.styleSheets].flatMap((sheet) => listSelectors(sheet.cssRules)).join(' ');
    const styled = new Set(selectors.match(/(?<=\.)[\w-]+/g));
    const used = new Set([...document.querySelectorAll('[class]')].flatMap((element) => [...element.classList]));
    return [...used.difference(styled)].map((name) => `the class ${name} has no style`);
})()";
const LIST_OVERFLOWS: &str = "document.documentElement.scrollWidth > document.documentElement.clientWidth \
    ? [`the page is ${document.documentElement.scrollWidth} px wide, and scrolls sideways`] : []";

/// A browser that checks pages.
pub struct Inspector {
    pub browser: Browser,
    axe: String,
    pub faults: Vec<String>,
}

impl Inspector {
    /// Starts a browser. Returns `None`, and reports a skipped test, if a program is missing. In CI, that fails.
    pub async fn start() -> Option<Self> {
        let mut browser = Browser::start().await?;
        let file = testkit::cache_folder().join(format!(
            "axe-core-{AXE_VERSION}/node_modules/axe-core/axe.min.js"
        ));
        let Ok(axe) = std::fs::read_to_string(file) else {
            testkit::report_skipped(
                "not installed: axe-core (run libs/testing/testkit/servers/install.sh)",
            );
            return None;
        };

        let script = json!({ "source": FREEZE_PAGE });
        browser
            .call("Page.addScriptToEvaluateOnNewDocument", script)
            .await;
        Some(Self {
            browser,
            axe,
            faults: vec![],
        })
    }

    /// Opens an address, which may lead to another one.
    pub async fn open(&mut self, address: &str) {
        self.browser.resize(DESKTOP_WIDTH).await;
        self.browser
            .call("Page.navigate", json!({ "url": address }))
            .await;
        self.browser
            .await_true("document.readyState === 'complete'")
            .await;
    }

    /// Checks the open page in each view. If `MAREA_SCREENSHOTS` names a folder, also takes their pictures.
    pub async fn inspect(&mut self, name: &str) {
        // The markup and the styles of Swagger UI are not Marea's.
        let is_own = name != "/docs";
        if is_own {
            self.browser
                .await_value(&format!("{};null", self.axe))
                .await;
            self.add_faults(name, LIST_UNSTYLED_CLASSES).await;
        }

        for (view, width, scheme, options) in VIEWS {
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
            self.browser.resize(width).await;

            let place = format!("{name} ({view})");
            self.add_faults(&place, LIST_OVERFLOWS).await;
            if is_own {
                let run = format!(
                    "axe.run({{ preload: false, resultTypes: ['violations'], {options} }})"
                );
                self.add_faults(&place, &format!("{run}.then({LIST_AXE_FINDINGS})"))
                    .await;
            }

            if let Some(folder) = std::env::var_os("MAREA_SCREENSHOTS").map(PathBuf::from) {
                std::fs::create_dir_all(&folder).expect("made");
                let file = format!(
                    "{}-{view}.png",
                    name.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
                );
                self.browser
                    .picture(width, scheme == "dark", &folder.join(file))
                    .await;
            }
        }

        // The browser also complains about the status of an error page.
        let address = self.browser.value("location.href").await;
        let own_status = format!("\"url\":{address}");
        for complaint in std::mem::take(&mut self.browser.complaints) {
            if !(complaint.contains("\"source\":\"network\"") && complaint.contains(&own_status)) {
                self.faults.push(format!("{name}: {complaint}"));
            }
        }
    }

    async fn add_faults(&mut self, place: &str, expression: &str) {
        let found: Vec<String> =
            serde_json::from_value(self.browser.await_value(expression).await).expect("texts");
        self.faults
            .extend(found.iter().map(|fault| format!("{place}: {fault}")));
    }
}
