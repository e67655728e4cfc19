//! Looks up a question in a zone. The result is records, a referral or a negative answer.

use std::net::{Ipv4Addr, Ipv6Addr};

use biplane_kernel::zone::{
    DomainName, FixedData, MAX_CNAME_CHAIN, RecordSet, Share, Zone, ZoneLookup,
};
use biplane_model::{LOTS, lot};
use domain::base::Rtype;
use domain::base::iana::{OptRcode, Rcode};

use super::answer::QueryContext;
use super::limits::ANY_TTL;

/// The result of a lookup for a well-formed query.
#[derive(Debug)]
pub(super) enum LookupResult<'z> {
    /// A non-authoritative error with only a response code.
    Fault(OptRcode),
    /// An empty response with the truncation bit, which makes a rate-limited client retry over TCP.
    Limited,
    /// Records of one type, and their TTL in seconds.
    Records(&'z Zone, Records<'z>, u32),
    /// A negative answer with the zone's SOA: NXDOMAIN, or NOERROR if the name has no record of
    /// this type.
    Negative(&'z Zone, Rcode),
    /// A delegation: the delegated name, and the record set with its name servers.
    Referral(&'z Zone, &'z DomainName, &'z RecordSet),
    /// The targets of a CNAME chain, each with its TTL, and the result for the last target. The
    /// result is `None` if the target is in another zone, or the chain is too long.
    Aliases(Vec<(&'z DomainName, u32)>, Option<Box<Self>>),
}

impl LookupResult<'_> {
    /// Returns the response code. For a CNAME chain it is that of the last name (RFC 6604).
    pub(super) fn rcode(&self) -> OptRcode {
        match self {
            Self::Fault(rcode) => *rcode,
            Self::Records(..) | Self::Limited | Self::Referral(..) => OptRcode::NOERROR,
            Self::Negative(_, rcode) => (*rcode).into(),
            Self::Aliases(_, last) => last.as_ref().map_or(OptRcode::NOERROR, |last| last.rcode()),
        }
    }
}

/// One record set, never empty.
#[derive(Debug)]
pub(super) enum Records<'z> {
    A(&'z [Ipv4Addr]),
    Aaaa(&'z [Ipv6Addr]),
    Ns(&'z [String]),
    Txt(&'z [String]),
    Cname(&'z DomainName),
    Soa,
    /// Static records from the cluster file, which follow no route.
    Fixed(&'z FixedData),
    /// The minimal response to an ANY query.
    Minimal,
}

/// The result for one name: a final result, or a CNAME to follow.
enum Step<'z> {
    Found(LookupResult<'z>),
    Alias(&'z DomainName, u32),
}

/// Looks up a lower-case name in the zone, and follows CNAMEs to names in the same zone.
pub(super) fn find<'z>(
    zone: &'z Zone,
    name: &str,
    qtype: Rtype,
    asker: &QueryContext<'_>,
    is_own: impl Fn(&str) -> bool,
) -> LookupResult<'z> {
    let mut aliases = Vec::new();
    let mut step = at_name(zone, name, qtype, asker);
    loop {
        match step {
            Step::Found(finding) if aliases.is_empty() => return finding,
            Step::Found(finding) => return LookupResult::Aliases(aliases, Some(Box::new(finding))),
            Step::Alias(..) if aliases.len() >= MAX_CNAME_CHAIN => {
                return LookupResult::Aliases(aliases, None);
            }
            Step::Alias(target, ttl) => {
                aliases.push((target, ttl));
                if !is_own(target) {
                    return LookupResult::Aliases(aliases, None);
                }
                step = at_name(zone, target, qtype, asker);
            }
        }
    }
}

fn at_name<'z>(zone: &'z Zone, name: &str, qtype: Rtype, asker: &QueryContext<'_>) -> Step<'z> {
    let (owner, set) = match zone.find(name) {
        ZoneLookup::Records(owner, set) => (owner, set),
        // DS records belong to the parent zone (RFC 4035, section 3.1.4.1), and this one has none.
        ZoneLookup::Delegated(cut, _) if qtype == Rtype::DS && cut == name => {
            return Step::Found(LookupResult::Negative(zone, Rcode::NOERROR));
        }
        ZoneLookup::Delegated(cut, set) => {
            return Step::Found(LookupResult::Referral(zone, cut, set));
        }
        ZoneLookup::Nothing => return Step::Found(LookupResult::Negative(zone, Rcode::NXDOMAIN)),
    };
    let shifted = zone.shares.get(owner).filter(|share| is_shifted(zone, name, share, asker));
    let set = shifted.map_or(set, |share| &share.records);
    if let Some((target, ttl)) = alias(zone, set) {
        return match qtype {
            // For ANY, the CNAME is the whole answer (RFC 8482, section 4.2).
            Rtype::CNAME | Rtype::ANY => {
                Step::Found(LookupResult::Records(zone, Records::Cname(target), ttl))
            }
            _ => Step::Alias(target, ttl),
        };
    }
    Step::Found(match records(zone, set, qtype, name == zone.origin) {
        Some((records, ttl)) => LookupResult::Records(zone, records, ttl),
        None => LookupResult::Negative(zone, Rcode::NOERROR),
    })
}

/// Returns whether a gradual shift sends this client to the other plane. The choice is the same on
/// every server and for both address families. It is made again in each TTL period: one resolver may
/// serve half of all users, and a fixed choice would keep them all on one plane.
///
/// A split does not end, so its choice is fixed: otherwise users would change planes all day.
fn is_shifted(zone: &Zone, name: &str, share: &Share, asker: &QueryContext<'_>) -> bool {
    if let Some(split) = &share.split {
        let lot = lot(asker.address, split.group.as_str().as_bytes());
        return split.end.includes(share.percent, lot);
    }
    let turn = asker.wall / zone.ttl.max(1);
    let draw = [name.as_bytes(), &turn.to_be_bytes()].concat();
    lot(asker.address, &draw) < u64::from(share.percent) * LOTS / 100
}

/// Returns the CNAME target of a record set, and its TTL.
pub(super) fn alias<'z>(zone: &Zone, set: &'z RecordSet) -> Option<(&'z DomainName, u32)> {
    let moving = set.cname.as_ref().map(|target| (target, zone.ttl));
    moving.or_else(|| {
        set.fixed.iter().find_map(|fixed| match &fixed.data {
            FixedData::Cname(target) => Some((target, fixed.ttl.unwrap_or(zone.fixed_ttl))),
            _ => None,
        })
    })
}

/// Returns the records of one type in a set, and their TTL.
pub(super) fn records<'z>(
    zone: &Zone,
    set: &'z RecordSet,
    qtype: Rtype,
    apex: bool,
) -> Option<(Records<'z>, u32)> {
    let addresses = if set.still { zone.fixed_ttl } else { zone.ttl };
    match qtype {
        Rtype::A if !set.a.is_empty() => Some((Records::A(&set.a), addresses)),
        Rtype::AAAA if !set.aaaa.is_empty() => Some((Records::Aaaa(&set.aaaa), addresses)),
        Rtype::NS if !set.ns.is_empty() => Some((Records::Ns(&set.ns), zone.fixed_ttl)),
        Rtype::TXT if !set.txt.is_empty() => Some((Records::Txt(&set.txt), zone.ttl)),
        Rtype::SOA if apex => Some((Records::Soa, zone.fixed_ttl)),
        Rtype::ANY if apex || !set.is_empty() => Some((Records::Minimal, ANY_TTL)),
        _ => {
            let fixed = set.fixed.iter().find(|fixed| rtype(&fixed.data) == qtype)?;
            Some((Records::Fixed(&fixed.data), fixed.ttl.unwrap_or(zone.fixed_ttl)))
        }
    }
}

const fn rtype(data: &FixedData) -> Rtype {
    match data {
        FixedData::A(_) => Rtype::A,
        FixedData::Aaaa(_) => Rtype::AAAA,
        FixedData::Cname(_) => Rtype::CNAME,
        FixedData::Ns(_) => Rtype::NS,
        FixedData::Mx(_) => Rtype::MX,
        FixedData::Txt(_) => Rtype::TXT,
        FixedData::Caa(_) => Rtype::CAA,
        FixedData::Srv(_) => Rtype::SRV,
    }
}
