//! The verb `agent`: faults of an exclusive group's agents and their hosts.

use super::Verb;
use crate::action::{Action, AgentTrouble};
use crate::gateway;
use crate::holders::gateway_of;
use crate::scenario::words::{agent, both, micros, number, time};

pub(super) const VERB: Verb = Verb {
    usage: "agent 1|2|3 crashes|host-dies|host-is-new|stands-still|hooks-hang|hooks-last|is-cut-off|hears-late|is-echoed|\
            clock-is-slow|host-sleeps|wall-clock-goes-back for TIME · agent 1|2|3 dies after N outputs for TIME",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    if let ["agent", which, "dies", "after", outputs, "outputs", "for", down] = words {
        let read = both(agent(which), both(number(outputs), micros(down)));
        return Some(read.map(|(which, (outputs, down))| Action::AgentDoom {
            which,
            outputs,
            down,
        }));
    }
    let ["agent", which, word, "for", span] = words else { return None };
    let trouble = AgentTrouble::from_name(word)?;
    let read = both(agent(which), micros(span));
    Some(read.map(|(which, span)| Action::Agent { which, trouble, span }))
}

/// Also formats these faults for gateways that hold leases.
fn write(action: &Action) -> Option<String> {
    let who = |which: usize| {
        gateway_of(which).map_or_else(
            || format!("agent {}", which + 1),
            |gateway| format!("gateway {}", gateway::name(gateway)),
        )
    };
    if let Action::AgentDoom { which, outputs, down } = action {
        let who = who(*which);
        return Some(format!("{who} dies after {outputs} outputs for {}", time(*down)));
    }
    let Action::Agent { which, trouble, span } = action else { return None };
    Some(format!("{} {} for {}", who(*which), trouble, time(*span)))
}
