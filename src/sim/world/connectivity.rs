//! Tracks whether all controllers receive the gateways' reports promptly. While they do, a
//! switchover must not be declared done unless a gateway follows it.

use super::env::Env;
use super::gateways::Gateways;
use super::processes::Processes;
use crate::action::Outsider;

/// Updates two times after an event that may block or unblock the gateways' reports. Since
/// `calm_since`, all controllers have run on a faultless network. Since `heard_since`, the
/// gateways' reports have reached them too.
pub(super) fn note_connectivity(env: &mut Env, processes: &Processes, gateways: &Gateways) {
    let nodes = || 0..processes.seats;
    let conditions = env.network.weather;
    let smooth = conditions.loss == 0 && conditions.held == 0 && !env.network.is_struck();
    let runs = |node: usize| {
        let node = &processes.nodes[node];
        node.lives() && node.pause.is_none() && !node.disk_failed
    };
    let open = |node: usize| {
        let from = Outsider::Gateway;
        !env.ways.is_shut(node, from) && !env.ways.is_rough(node, from)
    };
    let calm = smooth && !env.network.any_cut() && nodes().all(runs);
    let is_connected = calm && gateways.all.iter().all(|gateway| gateway.up) && nodes().all(open);
    let now = env.now;
    let book = &mut env.book;
    book.calm_since = calm.then(|| book.calm_since.unwrap_or(now));
    book.heard_since = is_connected.then(|| book.heard_since.unwrap_or(now));
}
