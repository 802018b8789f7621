//! Identifies the senders of ballots, and limits their rates.

use std::{
    hash::Hash,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    num::NonZeroU32,
    sync::Arc,
};

use contests::Definition;
use governor::{DefaultKeyedRateLimiter, Quota};
use http::HeaderMap;
use ipnet::IpNet;

#[cfg(test)]
mod tests;

/// Code of the fault of a ballot whose voter has no valid signature.
pub(crate) const UNKNOWN_VOTER: &str = "unknown_voter";

/// Header in which a proxy names its client.
pub(crate) const FORWARDED_FOR: &str = "x-forwarded-for";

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
    let mut client = peer.0.map_or(Ipv4Addr::UNSPECIFIED.into(), |address| {
        address.to_canonical()
    });
    if proxies.iter().any(|network| network.contains(&client)) {
        let last = headers
            .get_all(FORWARDED_FOR)
            .iter()
            .next_back()
            .and_then(|value| value.to_str().ok());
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
        Self(
            per_minute
                .and_then(NonZeroU32::new)
                .map(|limit| DefaultKeyedRateLimiter::keyed(Quota::per_minute(limit))),
        )
    }

    /// Uses up one time. Returns false if none is left.
    pub(crate) fn admit(&self, key: &K) -> bool {
        self.0
            .as_ref()
            .is_none_or(|limiter| limiter.check_key(key).is_ok())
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
    let counting = definition
        .voters
        .max_ballots
        .or(definition.voters.corrections.then_some(1));
    definition
        .address_limit()
        .and(counting)
        .map(|counting| counting + VOTER_REPEATS)
}
