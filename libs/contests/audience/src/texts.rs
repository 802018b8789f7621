//! Texts of the public pages. Each file in the folder `texts` is one language.

use std::sync::LazyLock;

use axum::http::{HeaderMap, header};
use serde::Deserialize;

#[cfg(test)]
mod tests;

/// Language for browsers that accept none of the supported ones.
const DEFAULT_LANGUAGE: &str = "en";

static LANGUAGES: LazyLock<Vec<Texts>> = LazyLock::new(|| {
    let files: &[&str] = include!(concat!(env!("OUT_DIR"), "/texts.rs"));
    files
        .iter()
        .map(|file| serde_json::from_str(file).expect("a test reads every file"))
        .collect()
});

macro_rules! texts {
    ($($name:ident)*) => {
        /// Texts in one language. `texts/en.json` shows what each one says.
        #[derive(Debug, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct Texts {
            $(pub(crate) $name: String,)*
        }
    };
}

texts! {
    language decimal_mark vote pick_one pick_several number_range optional stars score name code check_answer wrong_code
    needs_cookie too_many not_sent preview received received_detail waiting waiting_detail counted counted_detail
    already_voted already_voted_detail rate_another see_standings upcoming closed unknown unavailable scan needs_code
    ballots time_left starts_in hidden_until_close hidden winner tie no_votes no_winner more_rows offline local_address
    pick_to_rate decimal_range voted_before_detail voted_here rated restarted restarted_detail replaced replaced_detail
    full full_detail next save saved sheet_hint unscored open_sheet sheet_needs_cookie sheet_unavailable other_judge
    other_code not_saved keep_score scores one_score score_count place reveal_follows unsaved unsaved_instead
    unsaved_count has_unsaved lost_changes unconfirmed_changes too_late judge_struck score_struck struck_detail no_seat
    lost_ballots opens_at closes_at lowest_wins time_format min_scores catching_up left_out other_limit cut_rows
    unknown_detail pick_order pick_once round total missing_part first_wins
}

impl Texts {
    /// Returns the language that the browser likes best.
    pub fn for_request(headers: &HeaderMap) -> &'static Self {
        let find = |tag: &str| {
            LANGUAGES
                .iter()
                .find(|texts| texts.language.eq_ignore_ascii_case(tag))
        };

        let wanted = headers
            .get(header::ACCEPT_LANGUAGE)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default();

        let known = wanted.split(',').filter_map(|entry| {
            let (tag, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
            let weight: f32 = weight
                .trim()
                .strip_prefix("q=")?
                .parse()
                .ok()
                .filter(|weight| *weight > 0.0)?;
            Some((
                weight,
                find(tag.trim()).or_else(|| find(tag.trim().split('-').next()?))?,
            ))
        });

        let best = known.reduce(|best, next| if next.0 > best.0 { next } else { best });
        best.map(|(_, texts)| texts)
            .or_else(|| find(DEFAULT_LANGUAGE))
            .expect("the default language has a file")
    }

    /// Returns the words next to a QR code.
    pub fn invite_to_scan(&self) -> &str {
        &self.scan
    }

    /// Replaces the decimal point of a number.
    pub(crate) fn localize(&self, number: &str) -> String {
        number.replace('.', &self.decimal_mark)
    }
}
