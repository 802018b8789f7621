//! Groups of ballot queues. Contests choose a group for each ballot.

use std::sync::OnceLock;

use super::{QueueSet, SCORES, VOTES};

/// Groups besides [`VOTES`] and [`SCORES`], unless [`set_ballot_groups`] names others.
pub const DEFAULT_GROUPS: [&str; 2] = ["winners", "losers"];
/// Longest name of a group. AMQP allows 255 bytes for a routing key, and the name is one of its words.
const MAX_NAME_BYTES: usize = 40;

/// All groups of this process, [`VOTES`] and [`SCORES`] first.
static GROUPS: OnceLock<Vec<&'static QueueSet>> = OnceLock::new();

/// The names cannot be used for groups.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGroups {
    /// A name has the wrong format or occurs twice.
    #[error(
        "`{0}`: expected different names of 1 to 40 lower case letters, digits and hyphens, without votes and scores"
    )]
    Name(String),
    /// The process uses other groups already.
    #[error("the groups of ballot queues cannot change while the process runs")]
    InUse,
}

/// Sets the groups besides [`VOTES`] and [`SCORES`]. Must be called before a bus is opened, because the first use fixes
/// the groups for the whole process. Messages in the queues of an omitted group stay there until a later start names
/// the group.
///
/// # Errors
/// If a name is invalid, or the process uses other groups already.
pub fn set_ballot_groups(names: &[String]) -> Result<(), InvalidGroups> {
    for (position, name) in names.iter().enumerate() {
        let is_plain = name
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
        let is_taken = [VOTES.short_name(), SCORES.short_name()].contains(&name.as_str())
            || names[..position].contains(name);
        if is_taken || name.is_empty() || name.len() > MAX_NAME_BYTES || !is_plain {
            return Err(InvalidGroups::Name(name.clone()));
        }
    }

    let groups = GROUPS.get_or_init(|| make_groups(names));
    let is_set = groups
        .iter()
        .skip(2)
        .map(|group| group.short_name())
        .eq(names);
    if is_set {
        Ok(())
    } else {
        Err(InvalidGroups::InUse)
    }
}

/// Returns the groups of ballot queues. The queues of a group are `<name>.0`, `<name>.1`, …: publishers declare and
/// register a queue at its first use, and consumers read the register. Each queue is bound to
/// [`BALLOTS_EXCHANGE`](super::BALLOTS_EXCHANGE) with `#.<short name>.<index>`, so that exactly one queue receives each
/// batch. The whole group shares one queue for suspects, which may crash their consumer, and one queue per delay, whose
/// messages expire into queue 0.
///
/// To shrink a group, first lower the number in the publishers, which would restore the queues. Then delete empty
/// queues from the highest index down: consumers find queues from 0 up to the first gap.
pub fn ballot_groups() -> impl Iterator<Item = &'static QueueSet> + Clone {
    GROUPS
        .get_or_init(|| make_groups(&DEFAULT_GROUPS))
        .iter()
        .copied()
}

/// The groups live as long as the process, like the static queues.
fn make_groups(names: &[impl AsRef<str>]) -> Vec<&'static QueueSet> {
    let further = names.iter().map(|name| {
        let name: &'static str =
            Box::leak(format!("marea.ballots.{}", name.as_ref()).into_boxed_str());
        &*Box::leak(Box::new(QueueSet::group(name)))
    });
    [&VOTES, &SCORES].into_iter().chain(further).collect()
}

#[cfg(test)]
mod tests;
