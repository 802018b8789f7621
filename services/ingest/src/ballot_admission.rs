//! Decides whose ballot a checked ballot is, and whether its sender may cast another one. The rules are the same for
//! HTTP, gRPC and the public page.

use audience::{Identity, name_voter};
use contests::{
    Ballot, BallotFault, FieldValue,
    api::RATE_LIMITED,
    ballot::BallotResult,
    definition::VoterProof,
    spelling::{fold_case, normalized},
};

use crate::{
    active_contests::ActiveContest,
    voters::{Sender, UNKNOWN_VOTER},
};

fn refuse_for_rate(message: &str) -> Vec<BallotFault> {
    vec![BallotFault {
        field: String::new(),
        code: RATE_LIMITED,
        message: message.into(),
    }]
}

impl ActiveContest {
    /// Replaces the voter of a valid ballot by the name under which it is counted. Only valid ballots of proven voters
    /// use up the limit of their address, and each voter only a small part, so wrong and spent codes lock nobody out.
    pub(crate) fn admit_ballot<'a>(
        &self,
        sender: &Sender,
        mut ballot: Ballot<'a>,
    ) -> BallotResult<'a> {
        let definition = &self.definition;
        if definition.needs_proof() {
            let (voter, limit_key) = self.name_proven_voter(sender, &ballot)?;
            if sender.tenant.is_empty() && !self.voter_limit.admit(&limit_key) {
                return Err(refuse_for_rate(
                    "too many ballots from this voter; try again later",
                ));
            }
            ballot.voter = Some(voter.into());
        } else if definition.voters.ignores_case {
            ballot.voter = ballot.voter.map(|voter| fold_case(&voter).into());
        }

        if sender.tenant.is_empty() && !self.ballot_limit.admit(&sender.client) {
            let message = "too many ballots from this address; try again later, or use a token with the scope `ballots`";
            return Err(refuse_for_rate(message));
        }

        Ok(ballot)
    }

    /// Returns the voter's name in the log, and the key of the voter's rate limit, which differs for each choice.
    fn name_proven_voter(
        &self,
        sender: &Sender,
        ballot: &Ballot<'_>,
    ) -> Result<(String, String), Vec<BallotFault>> {
        let definition = &self.definition;
        let voter = ballot.voter.as_deref().unwrap_or_default();
        let rules = definition.voters;
        let proof = definition
            .audience
            .map(|audience| audience.voters)
            .unwrap_or_default();

        let proven = self.signer.verify(proof, voter);
        if proven.is_none() && sender.tenant.is_empty() {
            let expected = if proof == VoterProof::Code {
                "a code of this contest"
            } else {
                "a vote from the contest's page"
            };
            let message =
                format!("expected {expected}; other voters need a token with the scope `ballots`");
            return Err(vec![BallotFault {
                field: "voter".into(),
                code: UNKNOWN_VOTER,
                message,
            }]);
        }

        let given_name = || {
            if rules.ignores_case {
                fold_case(voter)
            } else {
                normalized(voter).into_owned()
            }
        };
        let identity = proven.map_or_else(|| Identity::of_name(&given_name()), |key| key.identity);

        let choice = rules.per.and_then(|field| match ballot.values.get(field) {
            Some(FieldValue::Text(choice)) => Some(definition.fields[field].original_name(choice)),
            _ => None,
        });

        let limit_key = name_voter(identity, choice);
        let name = match proven {
            _ if !rules.corrections => limit_key.clone(),
            Some(key) => key.name_voter(rules.is_jury),
            None if rules.is_jury => given_name(),
            None => name_voter(identity, None),
        };
        Ok((name, limit_key))
    }
}
