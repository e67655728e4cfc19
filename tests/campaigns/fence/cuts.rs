//! Translates network faults (troubles) into packet-filter rules (cuts).

use biplane_harness::cluster::{API, MEMBER};
use biplane_harness::network::{Cut, Host};

use super::files::CHECKED;
use super::trouble::{FaultTargets, Trouble};
use super::world::World;

/// Returns the packet-filter rules that inject a fault. The list is empty if the fault does not
/// affect the network.
pub(crate) fn cuts(world: &World, trouble: Trouble, struck: &FaultTargets) -> Vec<Cut> {
    let leader = Host::Node(struck.leader);
    let holder = holder(world, struck);
    let (writes, store) = way_to_store(world, struck);
    let cut = |from, to, port, percent| Cut { from: Some(from), to: Some(to), port, percent };
    let there = |percent| (0..3).map(move |node| cut(holder, Host::Node(node), Some(API), percent));
    let back = |percent| (0..3).map(move |node| cut(Host::Node(node), holder, Some(API), percent));
    let others = (0..3).map(Host::Node).filter(|node| *node != leader);
    match trouble {
        Trouble::CutHolder | Trouble::WrongClocks | Trouble::ReplaceLeader => {
            there(100).chain(back(100)).collect()
        }
        Trouble::DeafHolder | Trouble::KillControllersDeafHolder => back(100).collect(),
        Trouble::MuteHolder => there(100).collect(),
        Trouble::LossyHolder => there(50).chain(back(50)).collect(),
        Trouble::IsolateLeader => {
            vec![Cut::all(Some(leader), None), Cut::all(None, Some(leader))]
        }
        Trouble::CutMembers => others.map(|other| cut(other, leader, Some(MEMBER), 100)).collect(),
        Trouble::DeafMembers => others.map(|other| cut(leader, other, Some(MEMBER), 100)).collect(),
        Trouble::CutApi => {
            vec![Cut { from: None, to: Some(leader), port: Some(API), percent: 100 }]
        }
        Trouble::BlindLeader => {
            (0..2).map(|plane| cut(leader, Host::Plane(plane), Some(CHECKED), 100)).collect()
        }
        Trouble::CutStore => vec![cut(writes, store, None, 100), cut(store, writes, None, 100)],
        Trouble::CutProbes => {
            let planes = (0..2).map(Host::Plane);
            let each = planes.flat_map(|plane| (0..3).map(move |node| (Host::Node(node), plane)));
            each.map(|(node, plane)| cut(node, plane, Some(CHECKED), 100)).collect()
        }
        Trouble::DeafToStore => vec![cut(store, writes, None, 100)],
        _ => Vec::new(),
    }
}

fn holder(world: &World, struck: &FaultTargets) -> Host {
    if world.shape.gateway { Host::Gateway } else { Host::Plane(struck.from) }
}

/// Returns the source and destination of the writes to the data store of the active plane. The
/// source is the gateway if there is one, and otherwise the plane itself.
fn way_to_store(world: &World, struck: &FaultTargets) -> (Host, Host) {
    if world.shape.gateway {
        (Host::Gateway, Host::Plane(struck.from))
    } else {
        (Host::Plane(struck.from), Host::Store)
    }
}
