//! What a zone has to say to a question: records, a way to other servers, or that there is nothing.

use std::net::{Ipv4Addr, Ipv6Addr};

use biplane_kernel::domain::{LOTS, lot};
use biplane_kernel::zone::{CNAMES, DomainName, FixedData, Found, RecordSet, Share, Zone};
use domain::base::Rtype;
use domain::base::iana::{OptRcode, Rcode};

use super::answer::Asker;
use super::limits::ANY_TTL;

/// What there is to say to a well-formed query.
#[derive(Debug)]
pub(super) enum Finding<'z> {
    /// No authority: just a code.
    Fault(OptRcode),
    /// Nothing but the truncation bit: come again by TCP.
    Limited,
    /// Records of one type, and their TTL in seconds.
    Records(&'z Zone, Records<'z>, u32),
    /// None: NXDOMAIN, or NOERROR for "not of this type", proved by the zone's SOA.
    Negative(&'z Zone, Rcode),
    /// Other servers answer for this name and what is below it.
    Referral(&'z Zone, &'z DomainName, &'z RecordSet),
    /// CNAMEs, each with its TTL, and what the last one's target has; nothing where that is another zone's.
    Aliases(Vec<(&'z DomainName, u32)>, Option<Box<Self>>),
}

impl Finding<'_> {
    /// The answer's code. Behind CNAMEs it is that of the last name (RFC 6604).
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
    /// Of the file: they follow no route.
    Fixed(&'z FixedData),
    /// What stands in for ANY.
    Minimal,
}

/// What one name has.
enum Step<'z> {
    Found(Finding<'z>),
    Alias(&'z DomainName, u32),
}

/// Looks for a lower-case name of the zone, and follows its CNAMEs to names that are the zone's own.
pub(super) fn find<'z>(
    zone: &'z Zone,
    name: &str,
    qtype: Rtype,
    asker: &Asker<'_>,
    is_own: impl Fn(&str) -> bool,
) -> Finding<'z> {
    let mut aliases = Vec::new();
    let mut step = at_name(zone, name, qtype, asker);
    loop {
        match step {
            Step::Found(finding) if aliases.is_empty() => return finding,
            Step::Found(finding) => return Finding::Aliases(aliases, Some(Box::new(finding))),
            Step::Alias(..) if aliases.len() >= CNAMES => return Finding::Aliases(aliases, None),
            Step::Alias(target, ttl) => {
                aliases.push((target, ttl));
                if !is_own(target) {
                    return Finding::Aliases(aliases, None);
                }
                step = at_name(zone, target, qtype, asker);
            }
        }
    }
}

fn at_name<'z>(zone: &'z Zone, name: &str, qtype: Rtype, asker: &Asker<'_>) -> Step<'z> {
    let (owner, set) = match zone.find(name) {
        Found::Records(owner, set) => (owner, set),
        // The parent alone knows of a DS (RFC 4035, section 3.1.4.1), and here there is none.
        Found::Delegated(cut, _) if qtype == Rtype::DS && cut == name => {
            return Step::Found(Finding::Negative(zone, Rcode::NOERROR));
        }
        Found::Delegated(cut, set) => return Step::Found(Finding::Referral(zone, cut, set)),
        Found::Nothing => return Step::Found(Finding::Negative(zone, Rcode::NXDOMAIN)),
    };
    let shifted = zone.shares.get(owner).filter(|share| is_sent(zone, name, share, asker));
    let set = shifted.map_or(set, |share| &share.records);
    if let Some((target, ttl)) = alias(zone, set) {
        return match qtype {
            // For ANY it is the whole answer (RFC 8482, section 4.2).
            Rtype::CNAME | Rtype::ANY => {
                Step::Found(Finding::Records(zone, Records::Cname(target), ttl))
            }
            _ => Step::Alias(target, ttl),
        };
    }
    Step::Found(match records(zone, set, qtype, name == zone.origin) {
        Some((records, ttl)) => Finding::Records(zone, records, ttl),
        None => Finding::Negative(zone, Rcode::NOERROR),
    })
}

/// Whether who asks for a name is sent to the other plane. He is told the same by every server, of addresses of both families, for as
/// long as he may keep the answer; then the lots are drawn anew, for behind one resolver there may be half of all users.
fn is_sent(zone: &Zone, name: &str, share: &Share, asker: &Asker<'_>) -> bool {
    let turn = asker.wall / zone.ttl.max(1);
    let draw = [name.as_bytes(), &turn.to_be_bytes()].concat();
    lot(asker.address, &draw) < u64::from(share.percent) * LOTS / 100
}

/// The name that a name stands for.
pub(super) fn alias<'z>(zone: &Zone, set: &'z RecordSet) -> Option<(&'z DomainName, u32)> {
    let moving = set.cname.as_ref().map(|target| (target, zone.ttl));
    moving.or_else(|| {
        set.fixed.iter().find_map(|fixed| match &fixed.data {
            FixedData::Cname(target) => Some((target, fixed.ttl.unwrap_or(zone.fixed_ttl))),
            _ => None,
        })
    })
}

/// The records of one type in a set, and their TTL.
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
