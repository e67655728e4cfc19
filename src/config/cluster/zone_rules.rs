//! Checks the rules that the DNS standards set across the names of a zone, and for nested zones.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use biplane_kernel::zone::{DomainName, FixedData, MAX_CNAME_CHAIN, ancestors, is_under};

use super::super::reader::Section;

/// One definition at a DNS name, with its position in the file.
pub(super) struct Entry {
    pub(super) name: DomainName,
    pub(super) place: Range<usize>,
    /// The key path, for errors.
    pub(super) path: String,
    pub(super) has: EntryKind,
}

pub(super) enum EntryKind {
    /// The addresses of one of the zone's name servers.
    Server,
    /// The name follows a group. Holds the CNAME targets of the planes that have no addresses.
    Route(Vec<DomainName>),
    /// Fixed records. `dotless` is whether any of their texts lacks a final dot.
    Records { data: FixedData, dotless: bool },
    /// A definition that already has an error. References to it cause no further errors.
    Faulty,
}

impl Entry {
    fn data(&self) -> Option<&FixedData> {
        match &self.has {
            EntryKind::Records { data, .. } => Some(data),
            EntryKind::Server | EntryKind::Route(_) | EntryKind::Faulty => None,
        }
    }

    fn has_addresses(&self) -> bool {
        match &self.has {
            EntryKind::Server | EntryKind::Faulty => true,
            EntryKind::Route(aliases) => aliases.is_empty(),
            EntryKind::Records { data, .. } => matches!(data, FixedData::A(_) | FixedData::Aaaa(_)),
        }
    }

    /// Returns the CNAME targets of this entry.
    fn aliases(&self) -> &[DomainName] {
        match &self.has {
            EntryKind::Server | EntryKind::Faulty => &[],
            EntryKind::Route(aliases) => aliases,
            EntryKind::Records { data: FixedData::Cname(target), .. } => {
                std::slice::from_ref(target)
            }
            EntryKind::Records { .. } => &[],
        }
    }
}

/// An error message and its suggested correction.
type ZoneError = (String, String);

fn wrong(what: String, write: &str) -> Option<ZoneError> {
    Some((what, write.to_owned()))
}

/// An index of one zone's entries, for validation.
struct ZoneIndex<'a> {
    origin: &'a str,
    zones: &'a BTreeMap<DomainName, Vec<Entry>>,
    by_name: BTreeMap<&'a str, Vec<&'a Entry>>,
    /// The zone's names and all their ancestors.
    there: BTreeSet<&'a str>,
    /// Delegated names, each with its name servers.
    cuts: BTreeMap<&'a str, &'a [DomainName]>,
}

/// Validates all zones of a file, which are keyed by origin.
pub(super) fn check(top: &Section<'_>, zones: &BTreeMap<DomainName, Vec<Entry>>) {
    for (origin, entries) in zones {
        let there = entries.iter().flat_map(|entry| ancestors(&entry.name)).collect();
        let by_name = BTreeMap::new();
        let cuts = BTreeMap::new();
        let mut names = ZoneIndex { origin, zones, by_name, there, cuts };
        for entry in entries {
            names.by_name.entry(&entry.name).or_default().push(entry);
            if let Some(FixedData::Ns(servers)) = entry.data()
                && entry.name != *origin
            {
                names.cuts.insert(&entry.name, servers);
            }
        }
        for entry in entries.iter().filter(|entry| !matches!(entry.has, EntryKind::Faulty)) {
            let found = names
                .in_another_zone(entry)
                .or_else(|| names.at_the_apex(entry))
                .or_else(|| names.conflict_at_name(top, entry))
                .or_else(|| names.delegated(entry))
                .or_else(|| names.dangling_target(entry))
                .or_else(|| names.chain(entry));
            if let Some((what, write)) = found {
                top.fault(&entry.place, &entry.path, what, &write);
            }
        }
    }
}

impl<'a> ZoneIndex<'a> {
    /// Returns the innermost zone in the file that contains `name`.
    fn zone_of(&self, name: &str) -> Option<(&'a DomainName, &'a Vec<Entry>)> {
        ancestors(name).find_map(|name| self.zones.get_key_value(name))
    }

    fn in_another_zone(&self, entry: &Entry) -> Option<ZoneError> {
        let (other, known) = self.zone_of(&entry.name).filter(|(zone, _)| *zone != self.origin)?;
        // A name server's address may appear in both zones, as glue.
        if matches!(entry.has, EntryKind::Server) && known.iter().any(|it| it.name == entry.name) {
            return None;
        }
        let name = &entry.name;
        let what = format!(
            "`{name}` belongs to the zone `{other}` of this file, so this entry would never be used"
        );
        wrong(what, &format!("write it in [zones.\"{other}\"]"))
    }

    fn at_the_apex(&self, entry: &Entry) -> Option<ZoneError> {
        if entry.name != self.origin {
            return None;
        }
        match (&entry.has, entry.data()) {
            (_, Some(FixedData::Ns(_))) => {
                let what = "the name servers of the zone itself belong in name_servers".to_owned();
                wrong(what, "remove it here")
            }
            _ if !entry.aliases().is_empty() => {
                let what = "a zone cannot have a CNAME at its apex, next to SOA and NS (RFC 1034, section 3.6.2)";
                let write = format!(
                    "write addresses, or give the CNAME to a name below it (www.{}) and send users there",
                    self.origin
                );
                wrong(what.to_owned(), &write)
            }
            _ => None,
        }
    }

    /// Checks for conflicting definitions at one name. The error is reported on the fixed record.
    fn conflict_at_name(&self, top: &Section<'_>, entry: &Entry) -> Option<ZoneError> {
        let data = entry.data()?;
        let others = self.by_name.get(entry.name.as_str())?;
        let mut others = others.iter().filter(|other| other.place != entry.place);
        if matches!(data, FixedData::Cname(_))
            && let Some(other) = others.next()
        {
            let line = top.named_line(&other.place);
            let has = match &other.has {
                EntryKind::Records { data, .. } => format!("has `{}`", data.kind()),
                EntryKind::Route(_) => "follows a group".to_owned(),
                EntryKind::Server | EntryKind::Faulty => "is defined".to_owned(),
            };
            let what = format!(
                "a CNAME allows no other record at its name (RFC 1034, section 3.6.2), and `{}` {has} in {line}",
                entry.name
            );
            return wrong(
                what,
                "remove one of them, or replace the CNAME by the records of its target",
            );
        }
        let addresses = entry.has_addresses();
        others.find_map(|other| match &other.has {
            EntryKind::Route(aliases) if !aliases.is_empty() => wrong(
                format!(
                    "`{}` is answered with a CNAME to {}, so it can have no other record (RFC 1034, section 3.6.2)",
                    entry.name, aliases[0]
                ),
                "remove it, or write the addresses of that plane",
            ),
            EntryKind::Route(_) if addresses => {
                let what = format!("`{}` follows a group, which sets its addresses", entry.name);
                wrong(what, "remove it here, or in `names`")
            }
            EntryKind::Server if addresses => {
                let what = format!("`{}` is a name server of the zone", entry.name);
                wrong(what, "write its addresses in name_servers")
            }
            EntryKind::Server | EntryKind::Route(_) | EntryKind::Records { .. } | EntryKind::Faulty => None,
        })
    }

    /// Checks that at and below a delegated name there are only its NS records and the addresses of
    /// those servers.
    fn delegated(&self, entry: &Entry) -> Option<ZoneError> {
        let is_ns = matches!(entry.data(), Some(FixedData::Ns(_)));
        if is_ns && entry.name.starts_with("*.") {
            let what = "a wildcard cannot be delegated (RFC 4592, section 4.2)".to_owned();
            return wrong(what, "delegate each name");
        }
        let (cut, servers) = self.cut_of(&entry.name)?;
        let is_glue = entry.has_addresses() && servers.contains(&entry.name);
        if (is_ns && entry.name == cut) || is_glue || matches!(entry.has, EntryKind::Server) {
            return None;
        }
        let what = format!("`{cut}` is delegated: its own servers answer for `{}`", entry.name);
        wrong(what, "remove this record, or remove the delegation (`ns`)")
    }

    fn cut_of(&self, name: &str) -> Option<(&'a str, &'a [DomainName])> {
        let highest = ancestors(name).filter_map(|name| self.cuts.get_key_value(name)).last();
        highest.map(|(cut, servers)| (*cut, *servers))
    }

    /// Checks that a target inside this zone exists and has the addresses that it needs.
    fn dangling_target(&self, entry: &Entry) -> Option<ZoneError> {
        let (targets, dotless): (Vec<&DomainName>, bool) = match &entry.has {
            EntryKind::Server | EntryKind::Faulty => return None,
            EntryKind::Route(aliases) => (aliases.iter().collect(), false),
            EntryKind::Records { data, dotless } => (data.targets(), *dotless),
        };
        let is_alias = !entry.aliases().is_empty();
        let is_route = matches!(entry.has, EntryKind::Route(_));
        targets.into_iter().filter(|target| !target.is_empty()).find_map(|target| {
            let longer = format!("{target}.{}", self.origin);
            if dotless && self.by_name.contains_key(longer.as_str()) {
                let what =
                    format!("`{target}` is read as a full name, and this zone has `{longer}`");
                return wrong(
                    what,
                    &format!("write `{longer}.`, or `{target}.` with its final dot"),
                );
            }
            if self.zone_of(target).is_none_or(|(zone, _)| zone != self.origin) {
                return None;
            }
            let glue = self.cut_of(&entry.name).is_some_and(|(cut, _)| is_under(target, cut));
            if self.cut_of(target).is_some() && !glue {
                return None;
            }
            let there = self.at(target);
            if there.is_empty() {
                let what = format!("points to `{target}`, but this zone has no such name");
                return wrong(what, &format!("define `{target}`, or write another name"));
            }
            if is_route && there.iter().all(|it| !it.has_addresses() && it.aliases().is_empty()) {
                let what = format!("points to `{target}`, which has no address");
                return wrong(what, "write a name that has addresses");
            }
            if !is_alias && !there.iter().any(|it| it.has_addresses()) {
                let what = format!(
                    "points to `{target}`, which has no address of its own (RFC 2181, section 10.3)"
                );
                return wrong(what, "write a name that has addresses");
            }
            None
        })
    }

    /// Returns the entries of a name, directly or through a wildcard.
    fn at(&self, name: &str) -> &[&'a Entry] {
        // The wildcard must be directly below the closest existing ancestor, which may be an empty
        // non-terminal (RFC 4592, section 3.3.1).
        let by_wildcard = || {
            let closest = ancestors(name).skip(1).find(|name| self.there.contains(*name))?;
            self.by_name.get(format!("*.{closest}").as_str())
        };
        self.by_name.get(name).or_else(by_wildcard).map_or(&[], Vec::as_slice)
    }

    /// Checks that a chain of CNAMEs in this zone is neither too long nor a loop.
    fn chain(&self, entry: &Entry) -> Option<ZoneError> {
        let mut reached: BTreeSet<&DomainName> = entry.aliases().iter().collect();
        for _ in 1..MAX_CNAME_CHAIN {
            let next = reached.iter().flat_map(|name| self.at(name)).flat_map(|it| it.aliases());
            reached = next.collect();
        }
        let endless =
            reached.iter().flat_map(|name| self.at(name)).any(|it| !it.aliases().is_empty());
        if !endless {
            return None;
        }
        let what = format!("leads through more than {MAX_CNAME_CHAIN} CNAMEs, or back to itself");
        wrong(what, "point it directly to a name that has addresses")
    }
}
