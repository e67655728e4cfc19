//! A target that is a DNS name in Amazon Route 53.
//!
//! The stamp is the TXT record `_biplane.NAME`. A change batch is atomic, and deleting a record set
//! fails unless its values match exactly. Each batch deletes the stamp as it was read, which serves
//! as the write precondition.

mod accounts;
mod api;
mod record_set;
mod zone;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_kernel::driver::{Failure, Observed, Stamp, Wanted, detail};

use super::addresses::{Addresses, Destination, stamp_name};
use super::interface::{Reply, Target};
use super::{limits, xml};
pub use accounts::Accounts;
use api::{Change, Listing};
use record_set::{Content, RecordSet};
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
    /// The type of another set of the name, which conflicts with a CNAME.
    other_type: Option<String>,
}

impl Found {
    fn of(listing: &Listing, name: &str) -> Self {
        const OWN: [&str; 3] = ["A", "AAAA", "CNAME"];
        let sets = |name: &str, types: &[&str]| -> Vec<String> {
            let all = listing.get(name).into_iter().flatten();
            all.filter(|set| types.contains(&&*xml::text(set, "Type"))).cloned().collect()
        };
        let types = listing.get(name).into_iter().flatten().map(|set| xml::text(set, "Type"));
        Self {
            stamps: sets(&stamp_name(name), &["TXT"]),
            addresses: sets(name, &OWN),
            other_type: types.filter(|it| !OWN.contains(&&**it)).max_by_key(|it| it == "SOA"),
        }
    }

    fn all(&self) -> impl Iterator<Item = &str> {
        self.stamps.iter().chain(&self.addresses).map(String::as_str)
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

    fn set(&self, kind: &str, values: impl IntoIterator<Item = String>) -> RecordSet {
        let (ttl, values) = (self.records.ttl.to_string(), values.into_iter().collect());
        RecordSet::simple(kind, Content::Records { ttl, values })
    }

    /// Returns the record sets for a route. They are weighted only during a shift or a split. A
    /// plane without traffic gets none, because Route 53 serves even a record set of weight 0 if no
    /// other set has its type.
    fn record_sets(&self, wanted: &Wanted) -> Result<BTreeSet<RecordSet>, Failure> {
        let serving: Vec<_> =
            match self.records.is_mixed() || self.records.leads_to_gateways(wanted) {
                true => vec![(&wanted.plane, 100)],
                false => wanted.serving().collect(),
            };
        let mut sets = BTreeSet::new();
        for (plane, weight) in &serving {
            let destination = self.records.of(wanted, plane)?;
            for (kind, values) in destination.records() {
                let mut set = match &destination {
                    Destination::Alias(alias) => RecordSet::simple(kind, Content::of_alias(alias)),
                    _ => self.set(kind, values),
                };
                if serving.len() > 1 {
                    (set.identifier, set.weight) = (plane.to_string(), weight.to_string());
                }
                sets.insert(set);
            }
        }
        Ok(sets)
    }

    /// Checks that the first write may replace this set. A CNAME or an alias must lead to a plane.
    fn check_takeover(&self, set: &RecordSet) -> Result<(), Failure> {
        let records = &self.records;
        let name = &records.name;
        let has_ipv6 = |it: &Destination| it.is_cname() || it.records().contains_key("AAAA");
        match &set.content {
            Content::Records { values, .. } if set.kind == "CNAME" => {
                values.iter().try_for_each(|host| records.check_takeover_of_cname(host))
            }
            Content::Alias { name: host, .. } if !records.is_host_of_plane(host) => {
                Err(Failure::Invalid(format!(
                    "{name} is an alias of {}, which is no plane's host: write that host into \
                     `aliases` in driver.toml, or remove the record",
                    detail(host)
                )))
            }
            Content::Alias { .. }
                if set.kind == "AAAA" && !records.planes.values().any(has_ipv6) =>
            {
                Err(Failure::Invalid(format!(
                    "{name} has an AAAA alias, which the driver would delete: set `ipv6 = true` in \
                     `aliases` in driver.toml, or remove the record"
                )))
            }
            _ => Ok(()),
        }
    }

    fn check_room_for_cname(&self, found: &Found) -> Result<(), Failure> {
        match found.other_type.as_deref() {
            None => Ok(()),
            Some("SOA") => Err(Failure::Invalid(format!(
                "{} is the apex of its zone, which cannot be a CNAME: use `aliases` or IP addresses",
                self.records.name
            ))),
            Some(kind) => Err(self.records.cname_conflict(kind)),
        }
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
        let sets: BTreeSet<_> = found.addresses.iter().map(|set| RecordSet::parse(set)).collect();
        if stamp.is_none() {
            sets.iter().try_for_each(|set| self.check_takeover(set))?;
        }
        let expected = self.record_sets(wanted)?;
        if expected.iter().any(|set| set.kind == "CNAME") {
            self.check_room_for_cname(&found)?;
        }
        let version = found.all().map(|set| format!("<Set>{set}</Set>")).collect();
        let matches = sets == expected;
        Ok(Observed { stamp, matches, version, ..Observed::default() })
    }

    async fn write(&self, wanted: &Wanted, expected: &Observed) -> Result<(), Failure> {
        let records = &self.records;
        let old = xml::elements(&expected.version, "Set").into_iter();
        let mut changes: Vec<_> = old.map(|set| Change::Delete(set.to_owned())).collect();
        let stamp = self.set("TXT", [format!("\"{}\"", wanted.stamp())]);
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
                Change::Delete(self.set(kind, [value.to_owned()]).to_xml(name))
            };
            let stamp = absent(&records.stamp_name(), "TXT", "\"permission check\"");
            let mut changes = vec![stamp];
            if !records.has_cname() || records.is_mixed() {
                changes.push(absent(&records.name, "A", "0.0.0.0"));
            }
            if records.has_cname() {
                let found = self.zone.call(Lane::RoutineRead, &records.name, Vec::new()).await?;
                self.check_room_for_cname(&found)?;
                changes.push(absent(&records.name, "CNAME", "permission-check.invalid"));
            }
            self.change(Lane::Check, Lane::CheckAfterRefusal, changes).await
        })
    }

    fn budget_wait(&self) -> Duration {
        limits::BUDGET_WAIT
    }
}
