//! Decides what changes in ballots and ledger entries when a voter is forgotten. No count changes.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Ballot, Batch, Definition, FieldValue, LedgerEntry,
    definition::JUDGE_FIELD,
    ledger::{KEY_SEPARATOR, RULINGS, VERSIONS},
    spelling::fold_typed,
    strike::{Ruling, StrikeTarget},
};

/// Begins the name that replaces that of a forgotten voter.
pub const FORGOTTEN_PREFIX: &str = "forgotten-";

/// Changes with which a contest forgets one voter.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Forgetting {
    /// New name for each name under which the voter's ballots may be logged.
    pub pseudonyms: BTreeMap<String, String>,
    /// Hidden fields that lose their values.
    pub erased_fields: BTreeSet<String>,
    /// Hidden fields that keep their values, because counts depend on them.
    pub counted_fields: BTreeSet<String>,
    /// True if the field with a judge's name gets the new name.
    pub renames_judge: bool,
    /// Text that names the person in one of `searched_fields`, in any letter case.
    pub hidden_text: String,
    /// Hidden fields with typed texts. A ballot that has `hidden_text` in one keeps its voter, who may be somebody else.
    pub searched_fields: BTreeSet<String>,
}

impl Forgetting {
    /// Takes all revisions of a contest, the names that the voter may have in its log, and the new name. Further
    /// names get a number, because corrections treat them as different voters.
    pub fn new(
        revisions: &[&Definition],
        names: impl IntoIterator<Item = String>,
        pseudonym: &str,
    ) -> Self {
        let mut pseudonyms = BTreeMap::new();
        for name in names {
            let number = pseudonyms.len() + 1;
            let new = if number == 1 {
                pseudonym.to_owned()
            } else {
                format!("{pseudonym}-{number}")
            };
            pseudonyms.entry(name).or_insert(new);
        }

        let hidden = revisions
            .iter()
            .flat_map(|revision| &revision.hidden)
            .filter(|name| *name != "voter")
            .cloned();
        let (counted_fields, erased_fields) =
            hidden.partition(|name| revisions.iter().any(|revision| is_counted(revision, name)));
        let renames_judge = revisions.iter().any(|revision| revision.voters.is_jury);

        Self {
            pseudonyms,
            erased_fields,
            counted_fields,
            renames_judge,
            ..Self::default()
        }
    }

    /// Returns the changes for the ballots that name a person in a hidden field, such as an e-mail address.
    pub fn of_hidden_text(revisions: &[&Definition], text: &str) -> Self {
        let mut searched_fields = BTreeSet::new();
        for revision in revisions {
            let hidden = revision
                .fields
                .iter()
                .filter(|field| field.is_typed() && revision.is_hidden(&field.name));
            searched_fields.extend(hidden.map(|field| field.name.clone()));
        }
        Self {
            hidden_text: text.to_owned(),
            searched_fields,
            ..Self::new(revisions, [], "")
        }
    }

    /// Returns true if a field with this text names the person.
    pub fn is_named_by(&self, field: &str, text: &str) -> bool {
        self.searched_fields.contains(field) && fold_typed(text) == fold_typed(&self.hidden_text)
    }

    /// Returns true if a ballot of a batch changes.
    pub fn concerns(
        &self,
        batch: &Batch<'_>,
        tenant: &str,
        voter: Option<&str>,
        values: &[FieldValue<'_>],
    ) -> bool {
        let mut named = batch.header.fields.iter().zip(values);
        voter.is_some_and(|voter| self.find_pseudonym(tenant, voter).is_some())
            || named
                .any(|(field, value)| matches!(value, FieldValue::Text(text) if self.is_named_by(&field.name, text)))
    }

    /// Returns the new name if a ballot of this tenant and voter is the forgotten voter's, or strikes that voter.
    pub fn find_pseudonym(&self, tenant: &str, voter: &str) -> Option<&str> {
        let names_ballot = matches!(
            Ruling::read_entry(tenant, voter),
            Some((_, StrikeTarget::Ballot(_)))
        );
        if names_ballot {
            return None;
        }
        self.pseudonyms.get(voter).map(String::as_str)
    }

    /// Returns the body of a batch without the voter.
    pub fn rewrite_batch(&self, batch: &Batch<'_>) -> Vec<u8> {
        batch.encode_edited(|tenant, ballot: &mut Ballot<'_>| {
            if !self.concerns(batch, tenant, ballot.voter.as_deref(), &ballot.values) {
                return;
            }

            let pseudonym = ballot
                .voter
                .as_deref()
                .and_then(|voter| self.find_pseudonym(tenant, voter));
            if let Some(pseudonym) = pseudonym {
                ballot.voter = Some(pseudonym.to_owned().into());
            }
            for (field, value) in batch.header.fields.iter().zip(&mut ballot.values) {
                if self.erased_fields.contains(&field.name) {
                    *value = FieldValue::Missing;
                } else if let (Some(pseudonym), FieldValue::Text(_)) = (pseudonym, &value)
                    && self.is_judge_field(&field.name)
                {
                    *value = FieldValue::Text(pseudonym.to_owned().into());
                }
            }
        })
    }

    /// Removes the voter from the counters of corrections in a ledger entry. Returns false if it has none of them.
    pub fn rewrite_entry(&self, entry: &mut LedgerEntry) -> bool {
        let mut has_changed = false;
        for increment in entry
            .increments
            .iter_mut()
            .filter(|one| [VERSIONS, RULINGS].contains(&one.tally.as_str()))
        {
            if let Some(key) = self.rewrite_version(&increment.key) {
                increment.key = key;
                has_changed = true;
            }
        }
        has_changed
    }

    /// A key has order, tenant, id and voter, and then names and values of fields.
    fn rewrite_version(&self, key: &str) -> Option<String> {
        let parts: Vec<&str> = key.split(KEY_SEPARATOR).collect();
        let ([order, tenant, id, voter], fields) = parts.split_first_chunk()?;
        let pseudonym = self.find_pseudonym(tenant, voter)?;

        let mut rewritten = vec![*order, *tenant, *id, pseudonym];
        for [name, value] in fields
            .as_chunks()
            .0
            .iter()
            .filter(|[name, _]| !self.erased_fields.contains(*name))
        {
            rewritten.extend([
                *name,
                if self.is_judge_field(name) {
                    pseudonym
                } else {
                    value
                },
            ]);
        }
        Some(rewritten.join(&KEY_SEPARATOR.to_string()))
    }

    fn is_judge_field(&self, name: &str) -> bool {
        self.renames_judge && name == JUDGE_FIELD
    }
}

/// Returns true if tallies, corrections or later strikes need the values of a field.
fn is_counted(definition: &Definition, name: &str) -> bool {
    let Some(field) = definition.field_position(name) else {
        return false;
    };
    definition.voters.per == Some(field) || definition.counts_field(field)
}
