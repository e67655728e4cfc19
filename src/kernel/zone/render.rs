//! Settings and routes → the records of a zone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::EPOCH_LABEL;
use super::records::{DomainName, FIXED_TTL, FixedData, FixedSet};
use super::settings::{CutOff, NameServer, Soa, ZoneName, ZoneSettings};
use crate::domain::{Epoch, GroupName, PlaneName, Route};
use crate::mutants::{self, Mutant};

/// The records of one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordSet {
    /// A records.
    pub a: Vec<Ipv4Addr>,
    /// AAAA records.
    pub aaaa: Vec<Ipv6Addr>,
    /// NS records (the apex only).
    pub ns: Vec<DomainName>,
    /// TXT records, one character-string each: an epoch record.
    pub txt: Vec<String>,
    /// The name that a group's plane has instead of addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cname: Option<DomainName>,
    /// Whether the addresses follow no route: a name server's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub still: bool,
    /// Records of the file that follow no route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fixed: Vec<FixedSet>,
}

/// While a group is shifted: the records that some of those who ask for a name are answered instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// So many of a hundred.
    pub percent: u8,
    /// Those of the other plane.
    pub records: Arc<RecordSet>,
}

/// Which route a name shows: served as TXT at `_biplane.NAME`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochRecord {
    /// The group.
    pub group: GroupName,
    /// The plane that it is routed to.
    pub plane: PlaneName,
    /// As of this epoch.
    pub epoch: Epoch,
}

impl EpochRecord {
    /// The TXT record's text: `group=shop plane=west epoch=1.7`.
    pub fn to_text(&self) -> String {
        format!("group={} plane={} epoch={}", self.group, self.plane, self.epoch)
    }

    /// Reads what [`Self::to_text`] wrote.
    pub fn from_text(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let group = words.next()?.strip_prefix("group=")?;
        let plane = words.next()?.strip_prefix("plane=")?;
        let epoch = words.next()?.strip_prefix("epoch=")?;
        Some(Self {
            group: GroupName::new(group).ok()?,
            plane: PlaneName::new(plane).ok()?,
            epoch: epoch.parse().ok()?,
        })
    }
}

/// A zone as it is served: equal serial ⇒ equal content, on every node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    /// The apex.
    pub origin: DomainName,
    /// SOA serial.
    pub serial: u32,
    /// SOA fields.
    pub soa: Soa,
    /// TTL of what follows a route, in seconds.
    pub ttl: u32,
    /// TTL of the rest, unless a record has its own.
    #[serde(default = "usual_ttl")]
    pub fixed_ttl: u32,
    /// Records by full lower-case name; empty non-terminals are there with an empty set.
    pub names: BTreeMap<DomainName, Arc<RecordSet>>,
    /// The names from which on other servers answer.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub delegations: BTreeSet<DomainName>,
    /// By name, of groups that are shifted.
    #[serde(default)]
    pub shares: BTreeMap<DomainName, Share>,
    /// When cut off from the quorum.
    pub cut_off: CutOff,
}

const fn usual_ttl() -> u32 {
    FIXED_TTL
}

/// Renders a zone. A name whose group has no route is left out whole: no record set is ever published empty.
/// So is a name without a target on the plane of its route, and one outside the zone.
///
/// Takes for granted what `config` checks: names are distinct, a CNAME has no other records beside it, and a name
/// server follows no route (if one does, its own addresses stand).
pub fn render<'a>(
    settings: &ZoneSettings,
    serial: u32,
    route_of: impl Fn(&GroupName) -> Option<&'a Route>,
) -> Zone {
    let mut zone = Zone {
        origin: settings.origin.clone(),
        serial,
        soa: settings.soa.clone(),
        ttl: settings.ttl,
        fixed_ttl: settings.fixed.ttl,
        names: BTreeMap::new(),
        delegations: BTreeSet::new(),
        shares: BTreeMap::new(),
        cut_off: settings.cut_off,
    };
    zone.put_name_servers(settings);
    zone.put_fixed(settings);
    for name in &settings.names {
        if let Some(route) = route_of(&name.group) {
            zone.put_name(settings, name, route);
        }
    }
    zone
}

/// The zone after the routes of `changed` groups have changed: equal to [`render`] of everything, but what did
/// not change is shared with `previous`.
///
/// `previous` must have been rendered from these same `settings`; after a change of settings use [`render`].
pub fn render_changed<'a>(
    previous: &Zone,
    settings: &ZoneSettings,
    serial: u32,
    changed: &BTreeSet<GroupName>,
    route_of: impl Fn(&GroupName) -> Option<&'a Route>,
) -> Zone {
    let mut zone = Zone { serial, ..previous.clone() };
    for name in settings.names.iter().filter(|name| changed.contains(&name.group)) {
        let put = route_of(&name.group).is_some_and(|route| zone.put_name(settings, name, route));
        if !put && previous.names.contains_key(&epoch_name(&name.name)) {
            // A name goes: the empty non-terminals that only it needed go too. Rare, so render all.
            return render(settings, serial, route_of);
        }
    }
    zone
}

/// Whether two zones show resolvers the same records: everything but the serial. What a zone does when it
/// is cut off is not among its records.
pub fn same_records(a: &Zone, b: &Zone) -> bool {
    a.origin == b.origin
        && a.soa == b.soa
        && (a.ttl, a.fixed_ttl) == (b.ttl, b.fixed_ttl)
        && a.names == b.names
        && a.shares == b.shares
}

impl Zone {
    /// The apex, and the addresses of name servers inside the zone.
    fn put_name_servers(&mut self, settings: &ZoneSettings) {
        let ns = settings.name_servers.iter().map(|server| server.name.clone()).collect();
        let apex = RecordSet { ns, ..RecordSet::default() };
        self.names.insert(self.origin.clone(), Arc::new(apex));
        for server in &settings.name_servers {
            if !server.addresses.is_empty() && is_under(&server.name, &self.origin) {
                let target = Target::Addresses(&server.addresses);
                self.put(&server.name, |old| RecordSet { still: true, ..target.beside(old) });
            }
        }
    }

    /// The records that follow no route.
    fn put_fixed(&mut self, settings: &ZoneSettings) {
        let inside = |name: &str| is_under(name, &settings.origin);
        for (name, sets) in settings.fixed.records.iter().filter(|(name, _)| inside(name)) {
            self.put(name, |old| RecordSet { fixed: sets.clone(), ..old.clone() });
            if sets.iter().any(|set| matches!(set.data, FixedData::Ns(_))) {
                self.delegations.insert(name.clone());
            }
        }
    }

    /// What a name has by its route, and its epoch record. Says whether there is anything to show.
    fn put_name(&mut self, settings: &ZoneSettings, name: &ZoneName, route: &Route) -> bool {
        let Some(target) = Target::on(name, &route.plane) else { return false };
        let is_server = |server: &NameServer| server.name == name.name;
        if !is_under(&name.name, &self.origin) || settings.name_servers.iter().any(is_server) {
            return false;
        }
        self.put(&name.name, |old| target.beside(old));
        self.put_share(name, route);
        let record = EpochRecord {
            group: name.group.clone(),
            plane: route.plane.clone(),
            epoch: route.epoch,
        };
        let txt = RecordSet { txt: vec![record.to_text()], ..RecordSet::default() };
        self.names.insert(epoch_name(&name.name), Arc::new(txt));
        true
    }

    /// What a share of those who ask is answered, where the route has one.
    fn put_share(&mut self, name: &ZoneName, route: &Route) {
        let planes = name.addresses.keys().chain(name.aliases.keys());
        let other = planes.filter(|plane| **plane != route.plane).find_map(|p| Target::on(name, p));
        let Some(target) = other.filter(|_| route.share > 0) else {
            self.shares.remove(&name.name);
            return;
        };
        let old = self.names.get(&name.name).cloned().unwrap_or_default();
        let records = Arc::new(target.beside(&old));
        let percent =
            if mutants::active(Mutant::M85ShareTurned) { 100 - route.share } else { route.share };
        self.shares.insert(name.name.clone(), Share { percent, records });
    }

    /// Replaces the records of `name`. The names between it and the apex come to exist (RFC 8020: an empty
    /// non-terminal is no NXDOMAIN).
    fn put(&mut self, name: &str, change: impl FnOnce(&RecordSet) -> RecordSet) {
        let mut parent = name;
        while let Some((_, rest)) = parent.split_once('.')
            && rest.len() > self.origin.len()
            && !self.names.contains_key(rest)
        {
            self.names.insert(rest.to_owned(), Arc::default());
            parent = rest;
        }
        let set = match self.names.get(name) {
            Some(old) => change(old),
            None => change(&RecordSet::default()),
        };
        self.names.insert(name.to_owned(), Arc::new(set));
    }
}

/// Where a plane serves a name.
#[derive(Clone, Copy)]
enum Target<'a> {
    Addresses(&'a [IpAddr]),
    Alias(&'a DomainName),
}

impl<'a> Target<'a> {
    fn on(name: &'a ZoneName, plane: &PlaneName) -> Option<Self> {
        let alias = name.aliases.get(plane).map(Self::Alias);
        let addresses = || name.addresses.get(plane).filter(|all| !all.is_empty());
        alias.or_else(|| addresses().map(|all| Self::Addresses(all)))
    }

    /// The records of a name when it leads here; what follows no route (NS at the apex, and others) stays.
    fn beside(self, old: &RecordSet) -> RecordSet {
        let (mut a, mut aaaa) = (Vec::new(), Vec::new());
        let (addresses, cname) = match self {
            Self::Addresses(all) => (all, None),
            Self::Alias(target) => (&[][..], Some(target.clone())),
        };
        for address in addresses.iter().collect::<BTreeSet<_>>() {
            match address {
                IpAddr::V4(v4) => a.push(*v4),
                IpAddr::V6(v6) => aaaa.push(*v6),
            }
        }
        RecordSet { a, aaaa, cname, ..old.clone() }
    }
}

impl RecordSet {
    /// Whether the name exists only because a deeper one does.
    pub const fn is_empty(&self) -> bool {
        self.a.is_empty()
            && self.aaaa.is_empty()
            && self.ns.is_empty()
            && self.txt.is_empty()
            && self.cname.is_none()
            && self.fixed.is_empty()
    }
}

/// Whether `name` is `origin` or below it.
pub fn is_under(name: &str, origin: &str) -> bool {
    let inside = |rest: &str| rest.is_empty() || rest.ends_with('.') || origin.is_empty();
    name.strip_suffix(origin).is_some_and(inside)
}

/// Where a name's epoch record stands.
fn epoch_name(name: &str) -> DomainName {
    format!("{EPOCH_LABEL}.{name}")
}

#[cfg(test)]
mod tests;
