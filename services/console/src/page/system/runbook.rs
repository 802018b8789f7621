//! The pages of the manual that findings link to. The program contains them, so that they need no other server during
//! an outage.

use maud::{Html, html};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::{
    account::Account,
    assets::SYSTEM_STYLES,
    page::frame::{Frame, NavigationItem},
};

#[cfg(test)]
mod tests;

/// Names and texts of the pages.
const RUNBOOKS: [(&str, &str); 9] = [
    (
        "ballots-lost",
        include_str!("../../../../../docs/runbooks/ballots-lost.md"),
    ),
    (
        "dead-letters",
        include_str!("../../../../../docs/runbooks/dead-letters.md"),
    ),
    (
        "error-budget-burns",
        include_str!("../../../../../docs/runbooks/error-budget-burns.md"),
    ),
    (
        "outages",
        include_str!("../../../../../docs/runbooks/outages.md"),
    ),
    (
        "pods-unavailable",
        include_str!("../../../../../docs/runbooks/pods-unavailable.md"),
    ),
    (
        "queue-age",
        include_str!("../../../../../docs/runbooks/queue-age.md"),
    ),
    (
        "replicas-missing",
        include_str!("../../../../../docs/runbooks/replicas-missing.md"),
    ),
    (
        "scaling-is-blind",
        include_str!("../../../../../docs/runbooks/scaling-is-blind.md"),
    ),
    (
        "store-refuses-writes",
        include_str!("../../../../../docs/runbooks/store-refuses-writes.md"),
    ),
];

/// Returns the address of a file of the manual, such as `docs/runbooks/queue-age.md`, if the program contains it.
pub fn find_runbook_path(file: &str) -> Option<String> {
    let name = file
        .split('#')
        .next()?
        .rsplit('/')
        .next()?
        .strip_suffix(".md")?;
    RUNBOOKS
        .iter()
        .any(|(known, _)| *known == name)
        .then(|| format!("/system/runbooks/{name}"))
}

/// Renders a page by its name.
pub fn render_runbook(name: &str, signed_in: Option<&Account>) -> Option<Html> {
    let (_, text) = RUNBOOKS.iter().find(|(known, _)| *known == name)?;
    let content = html! {
        p { a href="/system" { "← System" } }
        article.runbook { (convert_markdown(text)) }
    };
    let frame = Frame::new("Runbook", NavigationItem::System, signed_in);
    Some(
        Frame {
            more_styles: Some(&SYSTEM_STYLES),
            ..frame
        }
        .around(&content),
    )
}

/// Converts one of our own pages. A link to a page that the program does not contain becomes its text and its file.
fn convert_markdown(text: &str) -> Html {
    let mut missing_page = None;
    let events = Parser::new_ext(text, Options::ENABLE_TABLES).filter_map(|event| match event {
        Event::Start(Tag::Link {
            link_type,
            dest_url,
            title,
            id,
        }) => match find_runbook_path(&dest_url) {
            Some(path) => Some(Event::Start(Tag::Link {
                link_type,
                dest_url: path.into(),
                title,
                id,
            })),
            None => {
                missing_page = Some(
                    dest_url
                        .split('#')
                        .next()
                        .unwrap_or_default()
                        .replace("../", "docs/"),
                );
                None
            }
        },
        Event::End(TagEnd::Link) => match missing_page.take() {
            Some(file) => (!file.is_empty()).then(|| Event::Text(format!(" ({file})").into())),
            None => Some(event),
        },
        // The keyboard must reach a block that scrolls.
        Event::Start(Tag::CodeBlock(_)) => Some(Event::Html("<pre tabindex=\"0\"><code>".into())),
        other => Some(other),
    });

    let mut converted = String::new();
    pulldown_cmark::html::push_html(&mut converted, events);
    let converted = converted.replace("<table>", "<table tabindex=\"0\">");
    Html::from_already_escaped(converted)
}
