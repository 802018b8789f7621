//! Decides whose ballot a checked ballot is, and whether its sender may cast another one. The rules are the same for
//! HTTP, gRPC and the public page.

use std::{
    hash::Hash,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    num::NonZeroU32,
    sync::Arc,
};

use audience::{Identity, name_voter};
use contests::{
    Ballot, BallotFault, Definition, FieldValue,
    ballot::BallotResult,
    definition::VoterProof,
    spelling::{fold_case, normalized},
};
use governor::{DefaultKeyedRateLimiter, Quota};
use http::HeaderMap;
use ipnet::IpNet;

use crate::active_contests::ActiveContest;

#[cfg(test)]
mod tests;

/// Code of the fault of a ballot whose voter has no valid signature.
pub(crate) const UNKNOWN_VOTER: &str = "unknown_voter";
/// Code of the fault of a ballot whose address has reached its limit.
pub(crate) const RATE_LIMITED: &str = "rate_limited";

/// Ballots per minute that a device or code may send beyond those that count: enough for a person who tries again.
const VOTER_REPEATS: u32 = 20;

/// Address of the other end of a request's connection.
#[derive(Debug, Clone, Copy, Default)]
pub struct Peer(pub(crate) Option<IpAddr>);

/// Sender of a request.
#[derive(Debug, Clone)]
pub(crate) struct Sender {
    /// Tenant of the token; empty without one.
    pub(crate) tenant: Arc<str>,
    /// Result of [`find_client`].
    pub(crate) client: IpAddr,
}

/// Returns the address by which a client is limited. A trusted proxy names it last in `X-Forwarded-For`; the client may
/// have written the earlier entries. An IPv6 address stands for its /64, within which a client can choose any.
pub(crate) fn find_client(peer: Peer, headers: &HeaderMap, proxies: &[IpNet]) -> IpAddr {
    let mut client = peer.0.map_or(Ipv4Addr::UNSPECIFIED.into(), |address| address.to_canonical());
    if proxies.iter().any(|network| network.contains(&client)) {
        let last = headers.get_all("x-forwarded-for").iter().next_back().and_then(|value| value.to_str().ok());
        let named = last.and_then(|value| value.rsplit(',').next()?.trim().parse::<IpAddr>().ok());
        client = named.map_or(client, |named| named.to_canonical());
    }
    match client {
        IpAddr::V4(_) => client,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

/// Something that each address or voter may do a number of times per minute, all at once if it likes.
pub(crate) struct RateLimit<K: Clone + Eq + Hash>(Option<DefaultKeyedRateLimiter<K>>);

impl<K: Clone + Eq + Hash> RateLimit<K> {
    pub(crate) fn new(per_minute: Option<u32>) -> Self {
        Self(per_minute.and_then(NonZeroU32::new).map(|limit| DefaultKeyedRateLimiter::keyed(Quota::per_minute(limit))))
    }

    /// Uses up one time. Returns false if none is left.
    pub(crate) fn admit(&self, key: &K) -> bool {
        self.0.as_ref().is_none_or(|limiter| limiter.check_key(key).is_ok())
    }

    /// Frees the memory of keys that have their whole allowance again.
    pub(crate) fn forget_idle_keys(&self) {
        if let Some(limiter) = &self.0 {
            limiter.retain_recent();
            limiter.shrink_to_fit();
        }
    }
}

/// Returns how many ballots without a token one device or code may send per minute.
pub(crate) fn find_voter_limit(definition: &Definition) -> Option<u32> {
    let counting = definition.voters.max_ballots.or(definition.voters.corrections.then_some(1));
    definition.address_limit().and(counting).map(|counting| counting + VOTER_REPEATS)
}

fn refuse_for_rate(message: &str) -> Vec<BallotFault> {
    vec![BallotFault { field: String::new(), code: RATE_LIMITED, message: message.into() }]
}

impl ActiveContest {
    /// Replaces the voter of a valid ballot by the name under which it is counted. Only valid ballots of proven voters
    /// use up the limit of their address, and each voter only a small part, so wrong and spent codes lock nobody out.
    pub(crate) fn admit_ballot<'a>(&self, sender: &Sender, mut ballot: Ballot<'a>) -> BallotResult<'a> {
        let definition = &self.definition;
        if definition.needs_proof() {
            let (voter, limit_key) = self.name_proven_voter(sender, &ballot)?;
            if sender.tenant.is_empty() && !self.voter_limit.admit(&limit_key) {
                return Err(refuse_for_rate("too many ballots from this voter; try again later"));
            }
            ballot.voter = Some(voter.into());
        } else if definition.voters.ignores_case {
            ballot.voter = ballot.voter.map(|voter| fold_case(&voter).into());
        }
        if sender.tenant.is_empty() && !self.ballot_limit.admit(&sender.client) {
            let message =
                "too many ballots from this address; try again later, or use a token with the scope `ballots`";
            return Err(refuse_for_rate(message));
        }
        Ok(ballot)
    }

    /// Returns the voter's name in the log, and the key of the voter's rate limit, which differs for each choice.
    fn name_proven_voter(&self, sender: &Sender, ballot: &Ballot<'_>) -> Result<(String, String), Vec<BallotFault>> {
        let (definition, voter) = (&self.definition, ballot.voter.as_deref().unwrap_or_default());
        let rules = definition.voters;
        let proof = definition.audience.map(|audience| audience.voters).unwrap_or_default();
        let proven = self.signer.verify(proof, voter);
        if proven.is_none() && sender.tenant.is_empty() {
            let expected =
                if proof == VoterProof::Code { "a code of this contest" } else { "a vote from the contest's page" };
            let message = format!("expected {expected}; other voters need a token with the scope `ballots`");
            return Err(vec![BallotFault { field: "voter".into(), code: UNKNOWN_VOTER, message }]);
        }
        let given_name = || if rules.ignores_case { fold_case(voter) } else { normalized(voter).into_owned() };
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
