//! The verb `device`: faults of the fencing device of an agent's host.

use super::Verb;
use crate::action::{Action, DeviceTrouble};
use crate::scenario::words::{agent, both, micros, time};

pub(super) const VERB: Verb = Verb {
    usage: "device of agent 1|2|3 fails|hangs|stops-halfway|is-late|lies for TIME",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let ["device", "of", "agent", which, word, "for", span] = words else { return None };
    let trouble = DeviceTrouble::from_name(word)?;
    let read = both(agent(which), micros(span));
    Some(read.map(|(which, span)| Action::Device { which, trouble, span }))
}

fn write(action: &Action) -> Option<String> {
    let Action::Device { which, trouble, span } = action else { return None };
    Some(format!("device of agent {} {} for {}", which + 1, trouble, time(*span)))
}
