//! Validates a replacement or an address change of a controller, from the ledger alone.

use std::sync::Arc;

use biplane_model::{MemberId, Reason, reasons};

use super::command::NewFile;
use crate::ledger::settings::apply::with_addresses_of;
use crate::ledger::settings::cluster::{Cluster, Member};
use crate::ledger::{Ledger, RefusalReason};

fn refuse<T>(why: Reason) -> Result<T, RefusalReason> {
    Err(RefusalReason::Members(why))
}

/// Returns the active configuration, if `file` is based on it and no replacement is in progress.
fn based_on<'a>(ledger: &'a Ledger, file: &NewFile) -> Result<&'a Arc<Cluster>, RefusalReason> {
    let config = ledger.config().ok_or(RefusalReason::NotConfigured)?;
    ledger.members().check_no_replacement().map_err(RefusalReason::Members)?;
    let base = file.base;
    let current = ledger.config_version();
    if base == current {
        Ok(config)
    } else {
        Err(RefusalReason::StaleConfiguration { base, current })
    }
}

/// Returns a copy of the configuration in which `new` replaces `old`.
pub(super) fn exchanged(config: &Cluster, old: MemberId, new: &Member) -> Cluster {
    let mut cluster = config.clone();
    cluster.members.remove(&old);
    cluster.members.insert(new.id, new.clone());
    cluster
}

fn is_lost(ledger: &Ledger, id: MemberId) -> bool {
    ledger.observers().get(&id).is_none_or(|state| state.lost)
}

/// Checks that the other controllers are a majority without `of`, so that the cluster survives if
/// the new one never arrives.
fn others_suffice(ledger: &Ledger, config: &Cluster, of: &Member) -> Result<(), RefusalReason> {
    let others = config.members.values().filter(|other| other.id != of.id);
    let (lost, running): (Vec<&Member>, _) = others.partition(|other| is_lost(ledger, other.id));
    if config.voting().reached(running.len()) {
        return Ok(());
    }
    refuse(match lost.first() {
        Some(lost) => reasons::others_no_majority(&of.name, &lost.name),
        None => reasons::only_controller(&of.name),
    })
}

/// Validates a replacement, and returns the leaving and the joining controller.
pub(super) fn replacement(
    ledger: &Ledger,
    file: &NewFile,
    living: bool,
    accept_site: bool,
) -> Result<(MemberId, Member), RefusalReason> {
    let config = based_on(ledger, file)?;
    let only_in = |this: &Cluster, other: &Cluster| -> Vec<Member> {
        let own = this.members.values().filter(|it| !other.members.contains_key(&it.id));
        own.cloned().collect()
    };
    let gone = only_in(config, &file.cluster);
    let added = only_in(&file.cluster, config);
    let ([old], [new]) = (gone.as_slice(), added.as_slice()) else {
        return refuse(reasons::not_one_controller());
    };
    let wanted = with_addresses_of(file.cluster.as_ref().clone(), config);
    if wanted != exchanged(config, old.id, new) {
        return refuse(reasons::not_one_controller());
    }
    let next = ledger.members().next_id(config);
    if new.id < next {
        return refuse(reasons::member_id_used(&new.id, &next));
    }
    others_suffice(ledger, config, old)?;
    if !living && !is_lost(ledger, old.id) {
        return refuse(reasons::controller_still_answers(&old.name));
    }
    let beside = config.members.values().find(|it| it.id != old.id && it.site == new.site);
    match beside.filter(|_| new.site != old.site && !accept_site) {
        Some(other) => refuse(reasons::site_shared(&other.name, &new.site)),
        None => Ok((old.id, new.clone())),
    }
}

/// Validates an address change, and returns the controller with its new addresses.
pub(super) fn moved(
    ledger: &Ledger,
    file: &NewFile,
    id: MemberId,
) -> Result<Member, RefusalReason> {
    let config = based_on(ledger, file)?;
    let wanted = with_addresses_of(file.cluster.as_ref().clone(), config);
    let Some(controller) = file.cluster.members.get(&id).filter(|_| wanted == **config) else {
        return refuse(reasons::not_only_addresses());
    };
    // A wrong address cuts the controller off, and the others must be able to commit the
    // correction.
    if config.members.len() > 1 {
        others_suffice(ledger, config, controller)?;
    }
    Ok(controller.clone())
}
