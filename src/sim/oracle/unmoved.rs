//! Oracle for changes of the configuration: they move no users. A group, DNS name or gateway route
//! is on another plane than before only if a switchover took it there. Groups are followed across a
//! rename, and groups and DNS names across a removal and its undo. No simulated DNS name or gateway
//! route outlasts a rename: the only renamed group, `extra`, has no gateway route, and its DNS name
//! changes with it.

use std::collections::BTreeMap;

use biplane_kernel::controller::View;
use biplane_kernel::switchover::State;
use biplane_model::{Epoch, GroupName, PlaneName};

use super::{Book, Finding, Oracle};
use crate::queue::Micros;

/// Something that users follow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Followed {
    /// A group, by the name that it had before any rename.
    Group(GroupName),
    Name(String),
    Route(String),
}

/// The last published route of something that users follow.
#[derive(Clone, Debug)]
struct Sighting {
    /// The group, by the name that it had before any rename.
    group: GroupName,
    plane: PlaneName,
    epoch: Epoch,
    /// The lowest log index of a switchover that could still change the route.
    unfinished_from: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Unmoved {
    /// An entry stays when its group, name or route is removed, so that a return is checked too.
    seen: BTreeMap<Followed, Sighting>,
    newest: u64,
}

impl Unmoved {
    fn see(&mut self, book: &Book, view: &View, what: Followed, group: &GroupName) -> Finding {
        let Some(route) = view.routes.get(group) else { return Ok(()) };
        let switchovers = view.ledger.switchovers();
        let last = view.ledger.groups().get(group).and_then(|it| switchovers.get(&it.switchover?));
        let unfinished = last.filter(|it| !it.state.ended() || it.state == State::Stuck);
        let now = Sighting {
            group: book.settings.first_name(group).clone(),
            plane: route.plane.clone(),
            epoch: route.epoch,
            unfinished_from: unfinished.map_or(view.applied + 1, |it| it.id.index),
        };
        if let Some(before) = self.seen.get(&what) {
            let switched = || {
                let later = switchovers.values().filter(|it| it.id.index >= before.unfinished_from);
                let mut groups = later.map(|it| book.settings.first_name(&it.group));
                groups.any(|group| *group == before.group || *group == now.group)
            };
            if before.plane != now.plane && !switched() {
                return Err(format!(
                    "{what:?} was on {}, and is on {} without a switchover",
                    before.plane, now.plane
                ));
            }
            if before.group == now.group && now.epoch < before.epoch {
                return Err(format!("{what:?} goes from epoch {} to {}", before.epoch, now.epoch));
            }
        }
        self.seen.insert(what, now);
        Ok(())
    }
}

impl Oracle for Unmoved {
    fn name(&self) -> &'static str {
        "unmoved"
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.newest {
            return Ok(());
        }
        self.newest = view.applied;
        let Some(cluster) = &view.cluster else { return Ok(()) };
        for group in cluster.groups.keys() {
            self.see(book, view, Followed::Group(book.settings.first_name(group).clone()), group)?;
        }
        for name in cluster.zones.values().flat_map(|zone| &zone.names) {
            self.see(book, view, Followed::Name(name.name.clone()), &name.group)?;
        }
        for (name, route) in &cluster.routes {
            self.see(book, view, Followed::Route(name.to_string()), &route.group)?;
        }
        Ok(())
    }
}
