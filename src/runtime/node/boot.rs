//! Builds the kernel's boot input from a controller's data directory.

use std::sync::Arc;

use biplane_kernel::consensus::Recovered;
use biplane_kernel::controller::Boot;
use biplane_kernel::controller::limits::LOG_ENTRIES;
use biplane_kernel::ledger::RULESET;
use biplane_model::MemberId;
use biplane_storage::{Identity, RedbStore, STORE_FILE, Store as _, StoreError, open_dir};

use crate::clock::Clock;
use crate::node::parts::NodeParts;
use crate::node::{NodeError, learned};

/// Opens the store, and returns it with its recovered contents and the founding controllers.
pub(crate) async fn open_store(
    parts: &NodeParts,
) -> Result<(RedbStore, Recovered, Vec<MemberId>), NodeError> {
    let identity = Identity {
        cluster: parts.cluster.name.to_string(),
        member: parts.member.id,
        members: parts.cluster.members.keys().copied().collect(),
    };
    let dir = parts.data_dir.clone();
    let file = dir.join(STORE_FILE);
    let open = move || {
        let mut store = open_dir(&dir, &identity)?;
        let recovered = store.recover()?;
        let founders = store.founders()?;
        // Until the first entry is committed, a leader would log the controllers in its own cluster
        // file as those of the cluster. So they must match the founding controllers in the store.
        if recovered.hard_state.commit == 0 && !founders.is_empty() {
            identity.check_members(&founders)?;
        }
        Ok::<_, StoreError>((store, recovered, founders))
    };
    let opened = tokio::task::spawn_blocking(open).await;
    let opened = opened.map_err(|panic| StoreError::Corrupt(format!("reading it failed: {panic}")));
    Ok(opened.and_then(|opened| opened).map_err(|error| error.at(&file))?)
}

pub(crate) fn boot(parts: &NodeParts, recovered: Recovered, founders: Vec<MemberId>) -> Boot {
    Boot {
        me: parts.member.id,
        cluster: Arc::clone(&parts.cluster),
        founders: Some(founders),
        text: Arc::clone(&parts.text),
        certificate_until: parts.certificates.own.get().until(),
        recovered,
        seed: Clock.seed(),
        log_entries: LOG_ENTRIES,
        ruleset: RULESET,
        raise: parts.raise,
        learned: learned::load(&parts.data_dir),
    }
}
