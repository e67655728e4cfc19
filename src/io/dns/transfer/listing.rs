//! Lists a zone's records for a transfer. They come from the code that answers queries, so a
//! secondary answers as the controllers do.

use std::collections::BTreeSet;

use biplane_kernel::zone::{RecordSet, Zone};
use domain::base::Rtype;
use domain::base::message_builder::PushError;
use domain::base::record::ComposeRecord;
use domain::base::wire::Composer;

use super::super::find::{Records, alias, records};
use super::super::records::{EncodeFailure, Section, push_records, wire};

/// One record in wire format, without compression.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Record(pub(super) Vec<u8>);

impl ComposeRecord for Record {
    fn compose_record<T: Composer + ?Sized>(&self, target: &mut T) -> Result<(), T::AppendError> {
        target.append_slice(&self.0)
    }
}

impl Section for BTreeSet<Record> {
    fn push(&mut self, record: impl ComposeRecord) -> Result<(), PushError> {
        let mut octets = Vec::new();
        let Ok(()) = record.compose_record(&mut octets);
        self.insert(Record(octets));
        Ok(())
    }
}

/// Every type that a zone can have, apart from SOA and CNAME.
const TYPES: [Rtype; 7] =
    [Rtype::NS, Rtype::A, Rtype::AAAA, Rtype::MX, Rtype::TXT, Rtype::CAA, Rtype::SRV];

/// Returns the zone's SOA record.
pub(super) fn soa(zone: &Zone) -> Result<Record, EncodeFailure> {
    let mut one = BTreeSet::new();
    push_records(&wire(&zone.origin)?, zone, &Records::Soa, zone.fixed_ttl, &mut one)?;
    one.pop_first().ok_or(EncodeFailure::BadName)
}

/// Returns the records of one name, except SOA. During a shift they are those of the active plane,
/// because a zone cannot express weights.
pub(super) fn records_at(
    zone: &Zone,
    name: &str,
    set: &RecordSet,
) -> Result<BTreeSet<Record>, EncodeFailure> {
    let owner = wire(name)?;
    let mut all = BTreeSet::new();
    if let Some((target, ttl)) = alias(zone, set) {
        push_records(&owner, zone, &Records::Cname(target), ttl, &mut all)?;
        return Ok(all);
    }
    for (records, ttl) in TYPES.into_iter().filter_map(|kind| records(zone, set, kind, false)) {
        push_records(&owner, zone, &records, ttl, &mut all)?;
    }
    Ok(all)
}
