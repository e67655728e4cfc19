//! Plausibility checks for the directory that `--authority` names. A backup holds no key and no
//! certificate, so it cannot prove which CA belongs to it.

use std::path::Path;

use biplane_config::parse_cluster;
use biplane_kernel::ledger::Ledger;
use biplane_net::identity::Trust;
use biplane_runtime::config::parse_node;

use crate::client::reach;
use crate::setup::controller_file;

/// Returns a warning if the cluster file in `dir` has a different name from the backup's, or shares
/// no controller address with it.
pub(super) fn of_another_cluster(dir: &Path, backup: &Ledger) -> Option<String> {
    let file = dir.join("cluster.toml");
    let found = parse_cluster("cluster.toml", &reach::read(&file).ok()?).ok()?.cluster;
    let own = backup.config()?;
    let shared = own.members.values().any(|controller| {
        found.members.values().any(|other| other.member_address == controller.member_address)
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

/// Returns a warning if `ca.crt` in `dir` differs from that of the controller whose data is in
/// `survivor`. That controller's `controller.toml` is searched for where `biplane init` and the systemd
/// unit put it; if there is none, there is no warning.
pub(super) fn differs_from_survivor(dir: &Path, survivor: &Path) -> Option<String> {
    let survivor = survivor.canonicalize().ok()?;
    let files = [
        controller_file::find(&survivor.with_file_name(controller_file::NAME)),
        controller_file::installed(),
    ];
    let mut nodes = files.iter().filter_map(|file| parse_node(file, &reach::read(file).ok()?).ok());
    let node = nodes.find(|node| node.data_dir.canonicalize().is_ok_and(|dir| dir == survivor))?;
    let file = dir.join("ca.crt");
    let named = Trust::read(&file).ok()?;
    let used = Trust::read(&node.ca).ok()?;
    (!named.includes(&used) || !used.includes(&named)).then(|| {
        format!(
            "{} differs from the CA of controller {}:\n  {}\n  \
             With a copy from before a change of the CA, the controllers reject each\n  \
             other. If it is one, run the command again with the current --authority",
            file.display(),
            node.member,
            node.ca.display()
        )
    })
}
