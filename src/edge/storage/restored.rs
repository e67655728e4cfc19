//! The store of a restored member: it is born with a snapshot, and its birth token names its lineage.

use std::path::Path;

use biplane_kernel::consensus::{HardState, Membership, PersistBatch, SnapshotRecord};
use biplane_kernel::domain::Lineage;
use biplane_kernel::ledger::Ledger;

use super::Store as _;
use super::birth::open_dir;
use super::error::StoreError;
use super::redb_store::{Identity, RedbStore};

/// The word of a birth token that names its lineage.
const LINEAGE: &str = "lineage=";

/// A birth token with a lineage after its first word, where older versions pass over it. Lineage 0 is left out.
pub fn with_lineage(token: &str, lineage: Lineage) -> String {
    match token.split_once(' ') {
        Some((random, rest)) if lineage != Lineage::default() => {
            format!("{random} {LINEAGE}{lineage} {rest}")
        }
        _ => token.to_owned(),
    }
}

/// The lineage of a birth token; 0 if it names none.
pub(super) fn lineage_of(token: &str) -> Result<Lineage, StoreError> {
    let word = token.split(' ').find_map(|word| word.strip_prefix(LINEAGE));
    let lineage = word.map(str::parse).transpose();
    Ok(lineage
        .map_err(|why| StoreError::Corrupt(format!("its birth token: {why}")))?
        .unwrap_or_default())
}

impl RedbStore {
    /// The history that this store belongs to.
    pub fn lineage(&self) -> Result<Lineage, StoreError> {
        lineage_of(&self.birth()?)
    }
}

/// Spends the birth token in `dir`, and gives the new store this state. The directory must not be used if this fails.
pub fn restore_dir(dir: &Path, identity: &Identity, ledger: &Ledger) -> Result<(), StoreError> {
    let (index, term) = (ledger.index(), ledger.term());
    let voters = identity.members.iter().map(|member| member.0).collect();
    let membership = Membership { voters, ..Membership::default() };
    open_dir(dir, identity)?.persist(&PersistBatch {
        snapshot: Some(SnapshotRecord { index, term, membership, data: ledger.pack().into() }),
        hard_state: Some(HardState { term, vote: 0, commit: index }),
        ..PersistBatch::default()
    })
}

#[cfg(test)]
mod tests {
    use biplane_kernel::domain::MemberId;

    use super::super::{BIRTH_TOKEN_FILE, Survivor, birth_token};
    use super::*;

    #[test]
    fn a_restored_store_has_its_lineage_and_its_state_and_never_starts_once_it_is_sealed() {
        let (temp, members) = (tempfile::tempdir().unwrap(), vec![MemberId(2001), MemberId(2002)]);
        let (dir, lineage) = (temp.path(), Lineage::new(2, [1; 12]));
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
