//! The verb `path`: miswired and blocked paths between users and a plane.

use super::Verb;
use super::gateway::gateway;
use crate::action::Action;
use crate::cluster::PLANES;
use crate::gateway::NAMES;
use crate::paths::{PathState, Via};
use crate::scenario::words::{both, plane};

pub(super) const VERB: Verb =
    Verb { usage: "path from front|back|dns to P open|blocked|crossed|saturated", read, write };

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let ["path", "from", via, "to", name, state] = words else { return None };
    let state = PathState::from_name(state)?;
    let via = if *via == "dns" { Ok(Via::Dns) } else { gateway(via).map(Via::Gateway) };
    Some(both(via, plane(name)).map(|(via, plane)| Action::Path { via, plane, state }))
}

fn write(action: &Action) -> Option<String> {
    let Action::Path { via, plane, state } = action else { return None };
    let via = match via {
        Via::Gateway(which) => NAMES[*which],
        Via::Dns => "dns",
    };
    Some(format!("path from {via} to {} {state}", PLANES[*plane]))
}
