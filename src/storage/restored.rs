//! Creates the store of a restored controller. It starts with a snapshot, and its birth token
//! records its lineage (the generation of the restore).

use std::path::Path;

use biplane_kernel::consensus::{HardState, Membership, PersistBatch, SnapshotRecord};
use biplane_kernel::ledger::Ledger;
use biplane_model::Lineage;

use super::Store as _;
use super::birth::open_dir;
use super::error::StoreError;
use super::redb_store::{Identity, RedbStore};

/// The prefix of the lineage field in a birth token.
const LINEAGE: &str = "lineage=";

/// Inserts the lineage after the first word of a birth token, where older versions ignore it.
/// Lineage 0 is omitted.
pub fn with_lineage(token: &str, lineage: Lineage) -> String {
    match token.split_once(' ') {
        Some((random, rest)) if lineage != Lineage::default() => {
            format!("{random} {LINEAGE}{lineage} {rest}")
        }
        _ => token.to_owned(),
    }
}

/// Returns the lineage in a birth token, or lineage 0 if it has none.
pub(super) fn lineage_of(token: &str) -> Result<Lineage, StoreError> {
    let word = token.split(' ').find_map(|word| word.strip_prefix(LINEAGE));
    let lineage = word.map(str::parse).transpose();
    Ok(lineage
        .map_err(|why| StoreError::Corrupt(format!("its birth token: {why}")))?
        .unwrap_or_default())
}

impl RedbStore {
    /// Returns the lineage that this store belongs to.
    pub fn lineage(&self) -> Result<Lineage, StoreError> {
        lineage_of(&self.birth()?)
    }
}

/// Creates a store from the birth token in `dir`, with `ledger` as its snapshot. The directory must
/// not be used if this fails.
pub fn restore_dir(dir: &Path, identity: &Identity, ledger: &Ledger) -> Result<(), StoreError> {
    let index = ledger.index();
    let term = ledger.term();
    let voters = identity.members.iter().map(|controller| controller.0).collect();
    let membership = Membership { voters, ..Membership::default() };
    open_dir(dir, identity)?.persist(&PersistBatch {
        snapshot: Some(SnapshotRecord { index, term, membership, data: ledger.pack().into() }),
        hard_state: Some(HardState { term, vote: 0, commit: index }),
        ..PersistBatch::default()
    })
}

#[cfg(test)]
mod tests {
    use biplane_model::MemberId;

    use super::super::{BIRTH_TOKEN_FILE, Survivor, birth_token};
    use super::*;

    #[test]
    fn restored_store_keeps_lineage_and_state_and_refuses_start_once_sealed() {
        let temp = tempfile::tempdir().unwrap();
        let members = vec![MemberId(2001), MemberId(2002)];
        let dir = temp.path();
        let lineage = Lineage::new(2, [1; 12]);
        let token = birth_token(&[9; 16], members.clone());
        assert_eq!(with_lineage(&token, Lineage::default()), token);
        std::fs::write(dir.join(BIRTH_TOKEN_FILE), with_lineage(&token, lineage)).unwrap();
        let mut ledger = Ledger::default();
        ledger.apply(1, 3, b"");
        let identity = Identity { cluster: "shop".to_owned(), member: members[0], members };
        restore_dir(dir, &identity, &ledger).unwrap();

        let mut store = open_dir(dir, &identity).unwrap();
        assert_eq!((store.lineage().unwrap(), store.recover().unwrap().floor()), (lineage, (1, 3)));
        assert!(matches!(Survivor::open(dir), Err(StoreError::InUse)));
        drop(store);
        for sealed in [false, true] {
            let survivor = Survivor::open(dir).unwrap();
            assert_eq!((survivor.sealed, survivor.lineage), (sealed, lineage));
            assert_eq!((&survivor.identity, survivor.last()), (&identity, (3, 1)));
            survivor.seal(Lineage::new(3, [2; 12])).unwrap();
            drop(survivor);
            assert!(matches!(open_dir(dir, &identity), Err(StoreError::Sealed(3))));
        }
    }
}
