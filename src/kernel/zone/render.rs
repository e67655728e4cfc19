//! Renders the records of a zone from its settings and the current routes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, Epoch, GroupName, PlaneName, Route, ShareEnd};
use serde::{Deserialize, Serialize};

use super::records::{DomainName, FIXED_TTL, FixedData, FixedSet};
use super::settings::{CutOff, NameServer, Soa, ZoneName, ZoneSettings};
use super::{EPOCH_LABEL, gateway_answer};

/// The records of one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordSet {
    /// A records.
    pub a: Vec<Ipv4Addr>,
    /// AAAA records.
    pub aaaa: Vec<Ipv6Addr>,
    /// NS records (the apex only).
    pub ns: Vec<DomainName>,
    /// TXT records of one character-string each. Only epoch records use this field.
    pub txt: Vec<String>,
    /// The CNAME target, if the active plane has an alias instead of addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cname: Option<DomainName>,
    /// Whether the addresses belong to a name server, and so follow no route.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub still: bool,
    /// Static records from the cluster file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fixed: Vec<FixedSet>,
}

/// The records that a share of clients receives instead of the usual ones, during a gradual shift
/// or a split.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Percentage of clients that receive these records.
    pub percent: u8,
    /// The records of the shift's target plane.
    pub records: Arc<RecordSet>,
    /// Present in a split, which keeps each client on one plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<SplitLots>,
}

/// The clients that receive a split's share, by their buckets (lots).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitLots {
    /// The seed of the buckets, so that all names of a group lead a client to the same plane.
    pub group: GroupName,
    pub end: ShareEnd,
}

/// The route that a name currently reflects, served as TXT at `_biplane.NAME`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochRecord {
    pub group: GroupName,
    /// The group's active plane.
    pub plane: PlaneName,
    pub epoch: Epoch,
}

impl EpochRecord {
    /// Returns the text of the TXT record, such as `group=shop plane=west epoch=1.7`.
    pub fn to_text(&self) -> String {
        format!("group={} plane={} epoch={}", self.group, self.plane, self.epoch)
    }

    /// Parses the output of [`Self::to_text`].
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

/// A zone as it is served. Equal serials imply equal content on every controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    /// The apex.
    pub origin: DomainName,
    /// SOA serial.
    pub serial: u32,
    /// SOA fields.
    pub soa: Soa,
    /// TTL of records that follow a route, in seconds.
    pub ttl: u32,
    /// TTL of other records, unless they have their own.
    #[serde(default = "usual_ttl")]
    pub fixed_ttl: u32,
    /// Records by full lower-case name. Empty non-terminals have an empty set.
    pub names: BTreeMap<DomainName, Arc<RecordSet>>,
    /// The names that are delegated to other servers.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub delegations: BTreeSet<DomainName>,
    /// Alternative records for the names of groups in a gradual shift.
    #[serde(default)]
    pub shares: BTreeMap<DomainName, Share>,
    /// The behaviour while the controller is cut off from the quorum.
    pub cut_off: CutOff,
}

const fn usual_ttl() -> u32 {
    FIXED_TTL
}

/// Renders a zone. A name is omitted if its group has no route, if it has no target on the active
/// plane, or if it is outside the zone. So no routed name is ever published with an empty record
/// set.
///
/// Assumes what `config` validates: names are distinct, a CNAME has no other records beside it, and
/// no name server follows a route. If one does, its own addresses win.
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

/// Updates a zone after the routes of the `changed` groups have changed. The result equals a full
/// [`render`], but shares unchanged record sets with `previous`.
///
/// `previous` must have been rendered from the same `settings`. After a change of settings, use
/// [`render`].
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
            // A removed name may leave empty non-terminals that must go too. This is rare, so
            // render everything.
            return render(settings, serial, route_of);
        }
    }
    zone
}

/// Returns whether two zones serve the same records. The serial and the `cut_off` behaviour are
/// ignored.
pub fn same_records(a: &Zone, b: &Zone) -> bool {
    a.origin == b.origin
        && a.soa == b.soa
        && (a.ttl, a.fixed_ttl) == (b.ttl, b.fixed_ttl)
        && a.names == b.names
        && a.shares == b.shares
}

impl Zone {
    /// Adds the apex and the addresses of the name servers inside the zone.
    fn put_name_servers(&mut self, settings: &ZoneSettings) {
        let ns = settings.name_servers.iter().map(|server| server.name.clone()).collect();
        let apex = RecordSet { ns, ..RecordSet::default() };
        self.names.insert(self.origin.clone(), Arc::new(apex));
        for server in &settings.name_servers {
            if !server.addresses.is_empty() && is_under(&server.name, &self.origin) {
                let target = Target::Addresses(&server.addresses);
                self.put(&server.name, |old| RecordSet { still: true, ..target.merged_into(old) });
            }
        }
    }

    /// Adds the static records.
    fn put_fixed(&mut self, settings: &ZoneSettings) {
        let inside = |name: &str| is_under(name, &settings.origin);
        for (name, sets) in settings.fixed.records.iter().filter(|(name, _)| inside(name)) {
            self.put(name, |old| RecordSet { fixed: sets.clone(), ..old.clone() });
            if sets.iter().any(|set| matches!(set.data, FixedData::Ns(_))) {
                self.delegations.insert(name.clone());
            }
        }
    }

    /// Adds the records of a routed name and its epoch record. Returns `false` if the name cannot
    /// be published.
    fn put_name(&mut self, settings: &ZoneSettings, name: &ZoneName, route: &Route) -> bool {
        let Some(target) = Target::on(name, &route.plane) else { return false };
        let is_server = |server: &NameServer| server.name == name.name;
        if !is_under(&name.name, &self.origin) || settings.name_servers.iter().any(is_server) {
            return false;
        }
        if name.all_gateways {
            // Gateways divide the users of a shift among the planes themselves.
            self.put_gateways(name, &gateway_answer(&name.addresses, &route.plane, &[]));
        } else {
            self.put(&name.name, |old| target.merged_into(old));
            self.put_share(name, route);
        }
        let record = EpochRecord {
            group: name.group.clone(),
            plane: route.plane.clone(),
            epoch: route.epoch,
        };
        let txt = RecordSet { txt: vec![record.to_text()], ..RecordSet::default() };
        self.names.insert(epoch_name(&name.name), Arc::new(txt));
        true
    }

    /// Sets the addresses of a name that leads to gateways, in this order.
    pub(crate) fn put_gateways(&mut self, name: &ZoneName, addresses: &[IpAddr]) {
        self.put(&name.name, |old| old.with_addresses(addresses));
    }

    /// Sets or removes the name's alternative records, depending on whether the route has a shifted
    /// share.
    fn put_share(&mut self, name: &ZoneName, route: &Route) {
        let planes = name.addresses.keys().chain(name.aliases.keys());
        let other = planes.filter(|plane| **plane != route.plane).find_map(|p| Target::on(name, p));
        let Some(target) = other.filter(|_| route.share > 0) else {
            self.shares.remove(&name.name);
            return;
        };
        let old = self.names.get(&name.name).cloned().unwrap_or_default();
        let records = Arc::new(target.merged_into(&old));
        let percent =
            if mutants::active(Mutant::M85ShareTurned) { 100 - route.share } else { route.share };
        let split = route.home.as_ref().map(|home| SplitLots {
            group: name.group.clone(),
            end: ShareEnd::of(&route.plane, Some(home)),
        });
        self.shares.insert(name.name.clone(), Share { percent, records, split });
    }

    /// Replaces the records of `name`, and creates the names between it and the apex (RFC 8020: an
    /// empty non-terminal is not NXDOMAIN).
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

/// The addresses or alias of a name on one plane.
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

    /// Returns `old` with this target's addresses or alias. Records that follow no route, such as
    /// NS at the apex, are retained.
    fn merged_into(self, old: &RecordSet) -> RecordSet {
        let (addresses, cname) = match self {
            Self::Addresses(all) => (all, None),
            Self::Alias(target) => (&[][..], Some(target.clone())),
        };
        RecordSet { cname, ..old.with_addresses(addresses.iter().collect_set()) }
    }
}

impl RecordSet {
    fn with_addresses<'a>(&self, addresses: impl IntoIterator<Item = &'a IpAddr>) -> Self {
        let (mut a, mut aaaa) = (Vec::new(), Vec::new());
        for address in addresses {
            match address {
                IpAddr::V4(v4) => a.push(*v4),
                IpAddr::V6(v6) => aaaa.push(*v6),
            }
        }
        Self { a, aaaa, ..self.clone() }
    }

    /// Returns whether the name is an empty non-terminal, which exists only because a deeper name
    /// does.
    pub const fn is_empty(&self) -> bool {
        self.a.is_empty()
            && self.aaaa.is_empty()
            && self.ns.is_empty()
            && self.txt.is_empty()
            && self.cname.is_none()
            && self.fixed.is_empty()
    }
}

/// Returns whether `name` is `origin` or below it.
pub fn is_under(name: &str, origin: &str) -> bool {
    let inside = |rest: &str| rest.is_empty() || rest.ends_with('.') || origin.is_empty();
    name.strip_suffix(origin).is_some_and(inside)
}

/// Returns the owner name of the epoch record for `name`.
fn epoch_name(name: &str) -> DomainName {
    format!("{EPOCH_LABEL}.{name}")
}

#[cfg(test)]
mod tests;
