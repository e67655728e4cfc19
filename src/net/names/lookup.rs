//! Resolves one name as a program on this host would: with the search list, for both address
//! families.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::{Either, ready, select};
use hickory_resolver::proto::rr::{Name, RecordType};
use tokio::time::timeout;

use super::client::ServerReply;
use super::files::Setup;
use super::limits;
use super::servers::LookupPermit;

/// Addresses by family. A family is `None` if no name server answered for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResolvedAddresses {
    pub(super) v4: Option<Vec<IpAddr>>,
    pub(super) v6: Option<Vec<IpAddr>>,
    pub(super) good_for: Duration,
}

/// The result of resolving a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Resolution {
    Found(ResolvedAddresses),
    /// The name has no address.
    No {
        why: String,
        /// False if a name server earlier in the list failed to answer, since that one might know
        /// the name.
        sure: bool,
        /// The shortest TTL of the negative answers.
        good_for: Duration,
    },
    /// No name server gave a usable answer.
    Unknown(String),
}

/// The order in which the two address families are queried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Families {
    Together,
    /// IPv6 is queried only if the name exists, which halves the queries for one that does not.
    Ipv4First,
}

/// Tries each fully qualified candidate for `name` in turn. `early` gets the IPv4 addresses while
/// the IPv6 addresses are still awaited.
pub(super) async fn look_up(
    setup: &Setup,
    name: &str,
    families: Families,
    place: &LookupPermit,
    early: &(dyn Fn(ResolvedAddresses) + Send + Sync),
) -> Resolution {
    let mut exists = false;
    let mut all_sure = true;
    let mut good_for = limits::ABSENT_MOST;
    let mut tried = false;
    let mut failed = None;
    for candidate in setup.conf.candidates(name) {
        // With a long search domain, a name may become too long.
        let Ok(full) = Name::from_labels(candidate.split('.').map(str::as_bytes)) else { continue };
        tried = true;
        match both(setup, &full, families, place, early).await {
            CandidateResult::Found(found) => return Resolution::Found(found),
            CandidateResult::No { whole, sure, good_for: ttl } => {
                good_for = good_for.min(ttl);
                exists |= !whole;
                all_sure &= sure;
            }
            // Stop after a timeout: the next candidate is a different name, and perhaps a different
            // host.
            CandidateResult::Unknown { silent: true, why } => return Resolution::Unknown(why),
            CandidateResult::Unknown { silent: false, why } => failed = Some(why),
        }
    }
    match failed {
        Some(why) => Resolution::Unknown(why),
        None if !tried => Resolution::Unknown("it cannot be a name".to_owned()),
        None if exists => {
            Resolution::No { why: format!("{name} has no address"), sure: all_sure, good_for }
        }
        None => {
            Resolution::No { why: format!("there is no name {name}"), sure: all_sure, good_for }
        }
    }
}

/// The result for one fully qualified name, over both families.
enum CandidateResult {
    Found(ResolvedAddresses),
    No { whole: bool, sure: bool, good_for: Duration },
    Unknown { silent: bool, why: String },
}

/// Queries both families. IPv4 addresses count even if the IPv6 query fails.
async fn both(
    setup: &Setup,
    name: &Name,
    families: Families,
    place: &LookupPermit,
    early: &(dyn Fn(ResolvedAddresses) + Send + Sync),
) -> CandidateResult {
    let four = setup.servers.ask(name, RecordType::A, place);
    if setup.conf.no_aaaa {
        let six = ServerReply::No { whole: false, sure: true, good_for: limits::ABSENT_MOST };
        return joined(four.await, Some(six));
    }
    let four = match families {
        Families::Together => Either::Left(four),
        Families::Ipv4First => Either::Right(ready(four.await)),
    };
    let six = setup.servers.ask(name, RecordType::AAAA, place);
    let four = std::pin::pin!(four);
    let six = std::pin::pin!(six);
    // `select` polls `four` first, so `six` sends nothing if `four` has already ended the search.
    match select(four, six).await {
        Either::Left((found @ ServerReply::Found(..), mut six)) => {
            if let Ok(six) = timeout(limits::OTHER_FAMILY_WAIT, &mut six).await {
                return joined(found, Some(six));
            }
            if let CandidateResult::Found(found) = joined(found.clone(), None) {
                early(found);
            }
            joined(found, timeout(limits::OTHER_FAMILY_LATE_WAIT, six).await.ok())
        }
        // NXDOMAIN applies to every record type (RFC 8020).
        Either::Left((no @ ServerReply::No { whole: true, .. }, _)) => joined(no, None),
        Either::Left((four, six)) => joined(four, Some(six.await)),
        Either::Right((six, four)) => joined(four.await, Some(six)),
    }
}

/// Combines the replies for the two families. `six` is `None` if its reply was not awaited.
fn joined(four: ServerReply, six: Option<ServerReply>) -> CandidateResult {
    let good_for = |reply: &ServerReply| match reply {
        ServerReply::Found(_, good_for) => Some(*good_for),
        _ => None,
    };
    let good_for = good_for(&four).into_iter().chain(six.as_ref().and_then(good_for)).min();
    let addresses = |reply: ServerReply| match reply {
        ServerReply::Found(found, _) => Some(found),
        ServerReply::No { .. } => Some(Vec::new()),
        ServerReply::Unknown { .. } => None,
    };
    if let Some(good_for) = good_for {
        return CandidateResult::Found(ResolvedAddresses {
            v4: addresses(four),
            v6: six.and_then(addresses),
            good_for,
        });
    }
    match (four, six) {
        (
            ServerReply::No { whole, sure, good_for },
            Some(ServerReply::No { whole: both, sure: also, good_for: ttl }),
        ) => CandidateResult::No {
            whole: whole && both,
            sure: sure && also,
            good_for: good_for.min(ttl),
        },
        (ServerReply::No { whole, sure, good_for }, None) => {
            CandidateResult::No { whole, sure, good_for }
        }
        (ServerReply::Unknown { silent, why }, _) => CandidateResult::Unknown { silent, why },
        // Some firewalls drop AAAA queries, so this must not stop the search.
        (_, Some(ServerReply::Unknown { why, .. })) => {
            CandidateResult::Unknown { silent: false, why }
        }
        (ServerReply::Found(..), _) | (_, Some(ServerReply::Found(..))) => {
            CandidateResult::Unknown { silent: false, why: "no addresses".to_owned() }
        }
    }
}
