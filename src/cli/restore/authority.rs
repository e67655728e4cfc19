//! The directory that `--authority` names. A backup holds no key and no certificate, so it cannot prove which CA is its own.

use std::path::Path;

use crate::cli::reach;
use crate::config::parse_cluster;
use crate::kernel::ledger::Ledger;

/// A warning if the cluster file in `dir` has another name than the backup's, or none of its controllers' addresses.
pub(super) fn of_another_cluster(dir: &Path, backup: &Ledger) -> Option<String> {
    let file = dir.join("cluster.toml");
    let found = parse_cluster("cluster.toml", &reach::read(&file).ok()?).ok()?.cluster;
    let own = backup.config()?;
    let shared = own.members.values().any(|member| {
        found.members.values().any(|other| other.member_address == member.member_address)
    });
    (found.name != own.name || !shared).then(|| {
        format!(
            "{} describes another cluster than the backup.\n  \
             Gateways, agents and clients reject the CA of another cluster. If it is\n  \
             one, run the command again with the right --authority",
            file.display()
        )
    })
}
