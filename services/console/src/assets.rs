//! Style sheets and the script. Their addresses contain a hash of their content, so that a browser never combines a
//! page with files of another version.

use std::{
    hash::{DefaultHasher, Hasher as _},
    sync::LazyLock,
};

use axum::{
    Router,
    http::header,
    response::{IntoResponse as _, Response},
    routing::get,
};
use contests::chart::format_color_classes;

/// Style sheet of every page.
pub static PAGE_STYLES: LazyLock<Asset> = LazyLock::new(|| {
    let styles = [
        include_str!("assets/page.css"),
        include_str!("assets/task.css"),
        include_str!("assets/chart.css"),
        &format_color_classes(),
    ]
    .concat();
    Asset::new("page.css", "text/css; charset=utf-8", styles.leak())
});
/// Further style sheet of the pages about contests.
pub static CONTEST_STYLES: LazyLock<Asset> = LazyLock::new(|| {
    Asset::new(
        "contests.css",
        "text/css; charset=utf-8",
        include_str!("assets/contests.css"),
    )
});
/// Further style sheet of the page `/system`.
pub static SYSTEM_STYLES: LazyLock<Asset> = LazyLock::new(|| {
    Asset::new(
        "system.css",
        "text/css; charset=utf-8",
        include_str!("assets/system.css"),
    )
});
/// Script that keeps pages up to date, and shows the values of charts.
pub static LIVE_SCRIPT: LazyLock<Asset> = LazyLock::new(|| {
    let script = concat!(
        include_str!("assets/live.js"),
        include_str!("assets/ages.js"),
        include_str!("assets/chart.js")
    );
    Asset::new("live.js", "text/javascript; charset=utf-8", script)
});

/// Icon for browsers that ask for it without a link, for example while they show a file.
const ICON: &str = r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><path d="M4 13q6-7 12 0t12 0M4 22q6-7 12 0t12 0" fill="none" stroke="#2b84bd" stroke-width="4" stroke-linecap="round"/></svg>"##;

/// Static file.
pub struct Asset {
    /// Path of its address.
    pub path: String,
    media_type: &'static str,
    content: &'static str,
}

impl Asset {
    fn new(name: &str, media_type: &'static str, content: &'static str) -> Self {
        let mut hasher = DefaultHasher::new();
        hasher.write(content.as_bytes());
        Self {
            path: format!("/assets/{:016x}/{name}", hasher.finish()),
            media_type,
            content,
        }
    }

    fn respond(&self) -> Response {
        let headers = [
            (header::CONTENT_TYPE, self.media_type),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            // A year, because the address changes with the content.
            (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
        ];
        (headers, self.content).into_response()
    }
}

/// Serves the files.
pub fn asset_routes<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let assets: [&'static Asset; 4] = [&PAGE_STYLES, &CONTEST_STYLES, &SYSTEM_STYLES, &LIVE_SCRIPT];
    let mut routes: Router<S> = Router::new();
    for asset in assets {
        routes = routes.route(&asset.path, get(async move || asset.respond()));
    }
    routes.route("/favicon.ico", get(respond_with_icon))
}

async fn respond_with_icon() -> Response {
    // A day, because the address stays the same.
    let headers = [
        (header::CONTENT_TYPE, "image/svg+xml"),
        (header::CACHE_CONTROL, "public, max-age=86400"),
    ];
    (headers, ICON).into_response()
}
