//! The answers that a form or a score sheet sends.

use contests::{
    BallotFault, Definition, FieldValue, Round, ballot::BallotResult, definition::CHOICE_SEPARATOR,
};
use maud::{Html, html};

/// Name of the form's random value. No field begins with an underscore.
const NONCE: &str = "_n";
/// Name of the round in which the form was opened.
const ROUND: &str = "_r";
/// Maximum number of inputs. The largest sheet has 256 rows of 15 scores, each with its saved value.
const MAX_INPUTS: usize = 8_192;
/// Maximum number of different names in the form for one ballot, because the field of each may have to be guessed.
const MAX_NAMES: usize = 64;

/// What a person has entered: pairs of name and text, sorted by name.
#[derive(Debug, Clone, Default)]
pub struct Answers(Vec<(String, String)>);

impl Answers {
    /// Answers of the same name keep their order.
    pub(crate) fn new(mut pairs: Vec<(String, String)>) -> Self {
        pairs.sort_by(|(one, _), (other, _)| one.cmp(other));
        Self(pairs)
    }

    /// Parses the body of a sent form. Returns `None` if it has more than 8,192 inputs.
    pub fn parse(body: &[u8]) -> Option<Self> {
        let pairs = form_urlencoded::parse(body).into_owned();
        let pairs: Vec<_> = pairs.take(MAX_INPUTS + 1).collect();
        (pairs.len() <= MAX_INPUTS).then(|| Self::new(pairs))
    }

    /// Returns the answers of a new form, with a code if there is one.
    pub fn with_code(code: Option<&str>) -> Self {
        let pair = code.map(|code| ("voter".to_owned(), code.to_owned()));
        Self(pair.into_iter().collect())
    }

    /// Returns all names with their texts.
    pub(crate) fn pairs(&self) -> &[(String, String)] {
        &self.0
    }

    /// Returns the answers of this name.
    pub(crate) fn list<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        let start = self.0.partition_point(|(key, _)| key.as_str() < name);
        self.0[start..]
            .iter()
            .take_while(move |(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    /// Returns the first answer of this name, or an empty text.
    pub fn get(&self, name: &str) -> &str {
        self.list(name).next().unwrap_or_default()
    }

    /// Returns true if the form was opened in another round, for example in a rehearsal.
    pub fn is_from_other_round(&self, round: Round) -> bool {
        self.get(ROUND).parse().is_ok_and(|own: Round| own != round)
    }

    /// Renders the hidden inputs of every form.
    pub(crate) fn render_hidden(&self, round: Round) -> Html {
        // A form that comes back keeps its value, so that sending it again makes no second ballot.
        let nonce = self
            .list(NONCE)
            .next()
            .map_or_else(|| hex::encode(rand::random::<[u8; 16]>()), str::to_owned);
        html! {
            input type="hidden" name=(NONCE) value=(nonce);
            input type="hidden" name=(ROUND) value=(round);
        }
    }

    /// Checks the answers as a ballot.
    ///
    /// # Errors
    /// All faults of the ballot.
    pub fn to_ballot<'a>(
        &'a self,
        definition: &Definition,
        id: &'a str,
        voter: &'a str,
    ) -> BallotResult<'a> {
        let mut by_name = Vec::new();
        for pairs in self.0.chunk_by(|(one, _), (other, _)| one == other) {
            let (name, _) = &pairs[0];
            // The form's own inputs begin with an underscore.
            if !name.starts_with('_') {
                by_name.push((name, pairs));
            }
        }
        if by_name.len() > MAX_NAMES {
            return Err(vec![BallotFault {
                field: String::new(),
                code: "unknown_field",
                message: format!("expected at most {MAX_NAMES} different inputs"),
            }]);
        }

        let mut texts = vec![Vec::new(); definition.fields.len()];
        for (name, pairs) in by_name {
            let Some(position) = definition.guess_position(name) else {
                continue;
            };
            // The exact name wins over other spellings.
            let exact = &definition.fields[position].name;
            if name == exact || self.list(exact).next().is_none() {
                texts[position].extend(pairs.iter().map(|(_, text)| text.as_str()));
            }
        }

        let values = texts.into_iter().map(|texts: Vec<&str>| {
            FieldValue::Text(texts.join(&CHOICE_SEPARATOR.to_string()).into())
        });
        definition.check_values(id, voter, values.collect())
    }
}
