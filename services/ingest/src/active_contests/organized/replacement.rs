//! Checks a definition against the one that it replaces, and against the ballots that were cast under that one.

use contest_records::{Catalog, ContestRecords};
use contests::{Definition, Gate, Round};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use task_model::Problem;

use super::OwnedDefinition;
use crate::active_contests::{
    ActiveContests, CONCURRENT_CALLS,
    problem::{ContestProblem, RefreshProblems},
};

impl ActiveContests {
    /// Returns the stored definition that a new one would replace, even if its contest is withdrawn.
    pub(super) async fn read_replaced(
        &self,
        definition: &Definition,
        catalog: &Catalog,
    ) -> Result<Option<Definition>, blobs::Error> {
        let name = &definition.name;
        let records = self.records.in_edition(catalog.find_edition(name));
        let read = async {
            let revision = match catalog.by_name.get(name).and_then(|own| own.revision) {
                Some(revision) => Some(revision),
                None => records.read_current_revision(name).await?,
            };
            match revision {
                Some(same) if same == definition.revision() => Ok(Some(definition.clone())),
                Some(other) => records.read_definition(name, other).await,
                None => Ok(None),
            }
        };

        match read.await {
            // Applying the contest again repairs a damaged definition.
            Err(blobs::Error::Corrupt { .. }) => Ok(None),
            read => read,
        }
    }

    /// Returns the reasons why a definition must not replace an earlier one. Reads the store only for a risky change.
    pub(super) async fn find_harm(
        &self,
        records: &ContestRecords,
        definition: &Definition,
        earlier: &Definition,
    ) -> Result<Vec<Problem>, blobs::Error> {
        let to_round = definition.list_harm_to_round(earlier);
        let mut to_voters = definition.list_harm_to_voters(earlier);
        if definition.shows_new_field(earlier) {
            for revision in records.list_revisions(&definition.name).await? {
                if to_voters.is_empty()
                    && let Some(old) = records.read_definition(&definition.name, revision).await?
                {
                    to_voters = definition.list_harm_to_dropped(earlier, &old);
                }
            }
        }

        let may_count_twice = definition.open != earlier.open
            && (definition.must_know_voters() || earlier.must_know_voters());
        if to_round.is_empty() && to_voters.is_empty() && !may_count_twice {
            return Ok(vec![]);
        }

        let name = &definition.name;
        let gate = records.read_gate(name).await?;
        let mut problems = Vec::new();
        if !to_round.is_empty() && self.has_ballots(&gate.name_log(name)).await? {
            problems.extend(to_round);
        }
        if !to_voters.is_empty() && self.has_ballots_in_any_round(name, &gate).await? {
            problems.extend(to_voters);
        }

        if may_count_twice
            && definition.reopens_round(earlier, &gate, Timestamp::now())
            && records.is_forgetful(name, gate.round).await?
        {
            let message = format!(
                "this schedule would reopen a round that has forgotten a voter, who could then count twice; to vote \
                 again, first start a new round with `marea contest clear {name}`"
            );
            problems.push(Problem::error("voter_forgotten", message).at("open"));
        }
        Ok(problems)
    }

    async fn has_ballots_in_any_round(
        &self,
        name: &str,
        gate: &Gate,
    ) -> Result<bool, blobs::Error> {
        let stored_name = gate.edition.qualify(name);
        let rounds: Vec<Round> = gate.round.list_up_to().collect();
        for round in rounds {
            if self.has_ballots(&round.name_log(&stored_name)).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Replaces each file of the folder that would harm its ballots by the definition that it was to replace.
    pub(super) async fn hold_back_harmful_files(
        &self,
        files: &mut Vec<OwnedDefinition>,
        catalog: &Catalog,
        problems: &mut RefreshProblems,
    ) {
        let checks = stream::iter(std::mem::take(files))
            .map(async |(file, _)| (file.name.clone(), self.check_file(file, catalog).await));
        let checks: Vec<_> = checks.buffered(CONCURRENT_CALLS).collect().await;

        for (name, (definition, problem)) in checks {
            if let Some(definition) = definition {
                files.push((definition, None));
            }
            if let Some(problem) = problem {
                problems.add(name, problem);
            }
        }
    }

    /// Returns the definition that should be in force, and the reason if that is not the file.
    async fn check_file(
        &self,
        file: Definition,
        catalog: &Catalog,
    ) -> (Option<Definition>, Option<ContestProblem>) {
        let earlier = match self.find_in_edition(&file.name, catalog) {
            Some(active) if active.definition.revision() == file.revision() => None,
            Some(active) => Some(active.definition.clone()),
            None => match self.read_replaced(&file, catalog).await {
                Ok(stored) => stored,
                Err(error) => return (None, Some(error.into())),
            },
        };
        let Some(earlier) = earlier else {
            return (Some(file), None);
        };

        let records = self.records.in_edition(catalog.find_edition(&file.name));
        match self.find_harm(&records, &file, &earlier).await {
            Ok(harm) if harm.is_empty() => (Some(file), None),
            Ok(harm) => {
                let reasons: Vec<String> = harm
                    .iter()
                    .map(|problem| format!("{}: {}", problem.field, problem.message))
                    .collect();
                (
                    Some(earlier),
                    Some(ContestProblem::File(reasons.join("; "))),
                )
            }
            Err(error) => (Some(earlier), Some(error.into())),
        }
    }
}
