//! A target that is a DNS name in Amazon Route 53.
//!
//! The stamp is the TXT record `_biplane.NAME`. A change batch is atomic, and deleting a record set
//! fails unless its values match exactly. Each batch deletes the stamp as it was read, which serves
//! as the write precondition.

mod accounts;
mod api;
mod zone;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::addresses::{Addresses, record_type, stamp_name};
use super::interface::{Failure, Observed, Reply, Stamp, Target, Wanted};
use super::{limits, xml};
pub use accounts::Accounts;
use api::{Change, Listing};
use zone::{Lane, Zone};

/// A Route 53 target.
#[derive(Debug)]
pub(super) struct Route53 {
    records: Addresses,
    zone: Arc<Zone>,
    /// Whether Route 53 refused the last write or permission check.
    refused: AtomicBool,
}

/// The record sets that concern one target, as XML.
#[derive(Clone, Debug, Default)]
struct Found {
    stamps: Vec<String>,
    /// The A, AAAA and CNAME sets of the name.
    addresses: Vec<String>,
}

impl Found {
    fn of(listing: &Listing, name: &str) -> Self {
        let sets = |name: &str, types: &[&str]| -> Vec<String> {
            let all = listing.get(name).into_iter().flatten();
            all.filter(|set| types.contains(&&*xml::text(set, "Type"))).cloned().collect()
        };
        Self {
            stamps: sets(&stamp_name(name), &["TXT"]),
            addresses: sets(name, &["A", "AAAA", "CNAME"]),
        }
    }

    fn all(&self) -> impl Iterator<Item = &str> {
        self.stamps.iter().chain(&self.addresses).map(String::as_str)
    }
}

/// A record set without its name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct RecordSet {
    kind: String,
    /// Empty, like `weight`, unless the set is weighted.
    identifier: String,
    weight: String,
    ttl: String,
    values: BTreeSet<String>,
}

impl RecordSet {
    fn parse(set: &str) -> Self {
        let canonical = |value: String| value.parse::<IpAddr>().map_or(value, |ip| ip.to_string());
        Self {
            kind: xml::text(set, "Type"),
            identifier: xml::text(set, "SetIdentifier"),
            weight: xml::text(set, "Weight"),
            ttl: xml::text(set, "TTL"),
            values: xml::texts(set, "Value").into_iter().map(canonical).collect(),
        }
    }

    /// Returns the content of the set's XML element. Names, addresses and stamps need no escaping.
    fn to_xml(&self, name: &str) -> String {
        let Self { kind, identifier, weight, ttl, values } = self;
        let weighted = match identifier.is_empty() {
            true => String::new(),
            false => {
                format!("<SetIdentifier>{identifier}</SetIdentifier><Weight>{weight}</Weight>")
            }
        };
        let record = |value| format!("<ResourceRecord><Value>{value}</Value></ResourceRecord>");
        let records: String = values.iter().map(record).collect();
        format!(
            "<Name>{name}.</Name><Type>{kind}</Type>{weighted}<TTL>{ttl}</TTL>\
             <ResourceRecords>{records}</ResourceRecords>"
        )
    }
}

impl Route53 {
    /// Sends changes through `lane`, or through `after_refusal` if the last ones were refused.
    async fn change(
        &self,
        lane: Lane,
        after_refusal: Lane,
        changes: Vec<Change>,
    ) -> Result<(), Failure> {
        let lane = if self.refused.load(Ordering::Relaxed) { after_refusal } else { lane };
        let result = self.zone.call(lane, &self.records.name, changes).await.map(drop);
        self.refused.store(result.as_ref().is_err_and(Failure::is_lasting), Ordering::Relaxed);
        result
    }

    fn set(&self, kind: &str, values: BTreeSet<String>) -> RecordSet {
        let ttl = self.records.ttl.to_string();
        RecordSet { kind: kind.to_owned(), ttl, values, ..RecordSet::default() }
    }

    /// Returns the address records for a route. They are weighted only during a shift. A plane
    /// without traffic gets none, because Route 53 serves even a record set of weight 0 if no other
    /// set has its type.
    fn record_sets(&self, wanted: &Wanted) -> Result<BTreeSet<RecordSet>, Failure> {
        let weighted = wanted.serving().count() > 1;
        let mut sets = BTreeSet::new();
        for (plane, weight) in wanted.serving() {
            let addresses = self.records.of(wanted, plane)?;
            for kind in addresses.iter().map(record_type) {
                let values = addresses.iter().filter(|ip| record_type(ip) == kind);
                let mut set = self.set(kind, values.map(ToString::to_string).collect());
                if weighted {
                    (set.identifier, set.weight) = (plane.to_string(), weight.to_string());
                }
                sets.insert(set);
            }
        }
        Ok(sets)
    }

    async fn read(&self, wanted: &Wanted, lane: Lane) -> Result<Observed, Failure> {
        let name = &self.records.name;
        let place = self.records.stamp_name();
        let found = self.zone.call(lane, name, Vec::new()).await?;
        let stamp = match &xml::texts(&found.stamps.concat(), "Value")[..] {
            [] => None,
            [text] => Some(Stamp::parse(text.trim_matches('"'), &place)?),
            _ => return Err(Failure::of_several_stamps(&place)),
        };
        if found.addresses.iter().any(|set| xml::text(set, "Type") == "CNAME") {
            return Err(Failure::of_cname(name));
        }
        let sets: BTreeSet<_> = found.addresses.iter().map(|set| RecordSet::parse(set)).collect();
        let version = found.all().map(|set| format!("<Set>{set}</Set>")).collect();
        let matches = sets == self.record_sets(wanted)?;
        Ok(Observed { stamp, matches, version, ..Observed::default() })
    }

    async fn write(&self, wanted: &Wanted, expected: &Observed) -> Result<(), Failure> {
        let records = &self.records;
        let old = xml::elements(&expected.version, "Set").into_iter();
        let mut changes: Vec<_> = old.map(|set| Change::Delete(set.to_owned())).collect();
        let stamp = self.set("TXT", [format!("\"{}\"", wanted.stamp())].into());
        changes.push(Change::Create(stamp.to_xml(&records.stamp_name())));
        let sets = self.record_sets(wanted)?;
        changes.extend(sets.iter().map(|set| Change::Create(set.to_xml(&records.name))));
        self.change(Lane::Write, Lane::WriteAfterRefusal, changes).await
    }
}

impl Target for Route53 {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(self.read(wanted, Lane::Read))
    }

    fn observe_at_rest<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(self.read(wanted, Lane::RoutineRead))
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        Box::pin(self.write(wanted, expected))
    }

    /// Tests the permissions by deleting record sets that do not exist. Route 53 checks the
    /// permissions first, and then refuses the batch.
    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async {
            let records = &self.records;
            records.check(wanted)?;
            let absent = |name: &str, kind, value: &str| {
                Change::Delete(self.set(kind, [value.to_owned()].into()).to_xml(name))
            };
            let stamp = absent(&records.stamp_name(), "TXT", "\"permission check\"");
            let changes = vec![stamp, absent(&records.name, "A", "0.0.0.0")];
            self.change(Lane::Check, Lane::CheckAfterRefusal, changes).await
        })
    }

    fn budget_wait(&self) -> Duration {
        limits::BUDGET_WAIT
    }
}
