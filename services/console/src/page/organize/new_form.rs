//! The form that creates a contest from a template.

use contests::{
    definition::{Visibility, VoterProof},
    templates::Template,
};
use maud::{Html, html};
use serde::Deserialize;
use task_model::Problem;

use super::{
    FILE_PATH, NEW_PATH, PREVIEW_PATH,
    fields::{Field, RadioButton, render_summary},
    render_page,
};
use crate::account::Account;

const TEMPLATES: [RadioButton<Template>; 6] = [
    (
        Template::OneChoice,
        "one-choice",
        "One choice",
        "Each voter picks one.",
    ),
    (
        Template::SeveralChoices,
        "several-choices",
        "Several choices",
        "Each voter ticks several.",
    ),
    (
        Template::Ranked,
        "ranked",
        "Ranked",
        "Each voter puts the choices in order. An instant runoff decides.",
    ),
    (
        Template::OpenAnswer,
        "open-answer",
        "Open answer",
        "Each voter types an answer.",
    ),
    (
        Template::Stars,
        "stars",
        "Stars",
        "1 to 5 stars per choice. The best average wins.",
    ),
    (
        Template::Judges,
        "judges",
        "Judges' scores",
        "0 to 10 per choice, on a sheet that judges can correct. The best average wins.",
    ),
];
const VOTERS: [RadioButton<VoterProof>; 3] = [
    (
        VoterProof::Device,
        "device",
        "Once per device",
        "Stops casual repeats, but not a private window or a script.",
    ),
    (
        VoterProof::Code,
        "code",
        "Once per code",
        "You print codes and hand them out. Only this stops a script.",
    ),
    (
        VoterProof::Anyone,
        "anyone",
        "Anyone, any number of times",
        "Every ballot counts.",
    ),
];
const JUDGES: [RadioButton<VoterProof>; 3] = [
    (
        VoterProof::Code,
        "code",
        "One code per judge",
        "You print the codes and hand them out. Nobody else can score.",
    ),
    (
        VoterProof::Device,
        "device",
        "Any device",
        "A spectator who finds the address becomes a judge.",
    ),
    (
        VoterProof::Anyone,
        "anyone",
        "Anyone, without a sheet",
        "Every score counts, and nobody can correct one.",
    ),
];
const STANDINGS: [RadioButton<Visibility>; 3] = [
    (
        Visibility::Live,
        "live",
        "Live",
        "While people vote. After the close, you reveal them.",
    ),
    (
        Visibility::AfterClose,
        "after_close",
        "After the close",
        "Only the number of ballots, until you reveal them.",
    ),
    (
        Visibility::Never,
        "never",
        "Never",
        "Only for people with a token, unless you reveal them.",
    ),
];
/// Name, label and hint of each field.
const FIELDS: [(&str, &str, &str); 9] = [
    ("title", "Question", ""),
    ("choices", "Choices", "One per line."),
    ("template", "Template", ""),
    (
        "max_choices",
        "Maximum choices per ballot",
        "Optional. By default, a voter may pick all.",
    ),
    (
        "judges",
        "Number of judges",
        "Optional. No more judges count, even if you print spare codes.",
    ),
    ("voters", "Who may vote", ""),
    ("jury_voters", "Who may score", ""),
    ("standings", "When standings are public", ""),
    (
        "name",
        "Short name",
        "Optional. It ends the address for phones: lower-case letters, digits and hyphens.",
    ),
];

/// Input of the form, as it was typed.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct NewContestForm {
    /// The question.
    pub title: String,
    /// One choice per line.
    pub choices: String,
    /// Kind of question.
    pub template: Template,
    /// Highest number of choices per ballot; empty for all.
    pub max_choices: String,
    /// Number of judges; empty if unknown.
    pub judges: String,
    /// True to leave out the highest and the lowest score.
    pub drop_extremes: bool,
    /// What identifies a voter.
    pub voters: VoterProof,
    /// What identifies a judge. It replaces `voters` for the template of judges.
    pub jury_voters: Option<VoterProof>,
    /// When people without a token see the standings.
    pub standings: Visibility,
    /// Name of the contest; empty to derive it from the question.
    pub name: String,
    /// False if the contest waits until its organizer opens it.
    pub opens_at_once: bool,
}

/// Renders the page with the form.
pub fn render_new_form(
    form: &NewContestForm,
    problems: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let [
        title,
        choices,
        template,
        max_choices,
        judges,
        voters,
        jury_voters,
        standings,
        name,
    ] = FIELDS.map(|(name, label, hint)| Field {
        name,
        label,
        hint,
        problems,
    });

    let content = html! {
        h1 { "New contest" }
        p.hint { "For other fields and rankings, " a href=(FILE_PATH) { "use a contest file" } "." }
        (render_summary(problems, &FIELDS.map(|(name, label, _)| (name, label))))
        form.stack method="post" action=(NEW_PATH) {
            (title.render_line(&form.title))
            div.listed { (choices.render_lines(&form.choices)) }
            (template.render_radios(&TEMPLATES, &form.template))
            div.several { (max_choices.render_line(&form.max_choices)) }
            div.jury { (judges.render_line(&form.judges)) }
            div.tick.averaged {
                input #f-drop type="checkbox" name="drop_extremes" value="true" checked[form.drop_extremes];
                label for="f-drop" { "Drop the highest and the lowest score" }
            }
            div.public { (voters.render_radios(&VOTERS, &form.voters)) }
            div.judged { (jury_voters.render_radios(&JUDGES, &form.jury_voters.unwrap_or(VoterProof::Code))) }
            (standings.render_radios(&STANDINGS, &form.standings))
            (name.render_line(&form.name))
            div.tick {
                input #f-opens type="checkbox" name="opens_at_once" value="true" checked[form.opens_at_once];
                label for="f-opens" { "Open immediately" }
            }
            div.actions {
                button.primary type="submit" { "Create" }
                button type="submit" formaction=(PREVIEW_PATH) formtarget="_blank" { "Preview" }
            }
        }
    };

    render_page("New contest", signed_in, &content)
}
