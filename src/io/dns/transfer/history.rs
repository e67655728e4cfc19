//! The recent changes of a zone, for IXFR.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use biplane_kernel::zone::{Zone, is_newer};

use super::super::limits::{HISTORY_BYTES, HISTORY_CHANGES};
use super::super::records::EncodeFailure;
use super::listing::{Record, records_at, soa};

/// The difference between two versions of a zone.
#[derive(Debug)]
pub(super) struct Change {
    from: u32,
    to: u32,
    /// The old SOA, the deleted records, the new SOA and the added records (RFC 1995, section 4).
    pub(super) records: Vec<Record>,
}

impl Change {
    fn between(old: &Zone, new: &Zone) -> Result<Self, EncodeFailure> {
        let mut deleted = vec![soa(old)?];
        let mut added = vec![soa(new)?];
        let same_ttls = (old.ttl, old.fixed_ttl) == (new.ttl, new.fixed_ttl);
        let gone = old.names.keys().filter(|name| !new.names.contains_key(*name));
        for name in new.names.keys().chain(gone) {
            let before = old.names.get(name);
            let after = new.names.get(name);
            if same_ttls && before == after {
                continue;
            }
            let before =
                before.map_or_else(|| Ok(BTreeSet::new()), |set| records_at(old, name, set))?;
            let after =
                after.map_or_else(|| Ok(BTreeSet::new()), |set| records_at(new, name, set))?;
            deleted.extend(before.difference(&after).cloned());
            added.extend(after.difference(&before).cloned());
        }
        deleted.append(&mut added);
        Ok(Self { from: old.serial, to: new.serial, records: deleted })
    }

    fn bytes(&self) -> usize {
        self.records.iter().map(|record| record.0.len()).sum()
    }
}

/// The newest version of a zone, and an unbroken chain of changes that ends there.
#[derive(Debug)]
pub(super) struct History {
    newest: Arc<Zone>,
    changes: VecDeque<Arc<Change>>,
    /// The total size of `changes`.
    bytes: usize,
}

impl History {
    pub(super) fn new(zone: &Arc<Zone>) -> Self {
        Self { newest: Arc::clone(zone), changes: VecDeque::new(), bytes: 0 }
    }

    /// Records a version of the zone, if it is newer than the newest one. The cost grows with the
    /// number of names.
    pub(super) fn advance(&mut self, zone: &Arc<Zone>) {
        if !is_newer(zone.serial, self.newest.serial) {
            return;
        }
        let Ok(change) = Change::between(&self.newest, zone) else {
            return *self = Self::new(zone);
        };
        self.newest = Arc::clone(zone);
        self.bytes += change.bytes();
        self.changes.push_back(Arc::new(change));
        while (self.changes.len() > HISTORY_CHANGES || self.bytes > HISTORY_BYTES)
            && let Some(oldest) = self.changes.pop_front()
        {
            self.bytes -= oldest.bytes();
        }
    }

    /// Returns the changes from one serial to another, or `None` unless the history has both.
    pub(super) fn between(&self, from: u32, to: u32) -> Option<Vec<Arc<Change>>> {
        let first = self.changes.iter().position(|change| change.from == from)?;
        let last = self.changes.iter().rposition(|change| change.to == to)?;
        (first <= last).then(|| self.changes.range(first..=last).cloned().collect())
    }
}
