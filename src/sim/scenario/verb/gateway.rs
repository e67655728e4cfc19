//! The verb `gateway`: stops or starts a gateway, or injects an agent's fault into one that holds
//! leases.

use super::Verb;
use crate::action::{Action, AgentTrouble};
use crate::gateway::NAMES;
use crate::holders::gateway_at;
use crate::scenario::words::{both, micros, number};

pub(super) const VERB: Verb = Verb {
    usage: "gateway down|up · gateway front|back down|up · gateway front|back TROUBLE for TIME · gateway front|back dies after N \
            outputs for TIME",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    match words {
        ["gateway", name, "dies", "after", outputs, "outputs", "for", down] => {
            let read = both(gateway(name), both(number(outputs), micros(down)));
            Some(read.map(|(which, (outputs, down))| {
                let which = gateway_at(which);
                Action::AgentDoom { which, outputs, down }
            }))
        }
        ["gateway", name, word, "for", span] => {
            let trouble = AgentTrouble::from_name(word)?;
            let read = both(gateway(name), micros(span));
            Some(read.map(|(which, span)| {
                let which = gateway_at(which);
                Action::Agent { which, trouble, span }
            }))
        }
        ["gateway", word] => process(NAMES[0], word),
        ["gateway", name, word] => process(name, word),
        _ => None,
    }
}

fn process(name: &str, word: &str) -> Option<Result<Action, String>> {
    let up = match word {
        "up" => true,
        "down" => false,
        _ => return None,
    };
    Some(gateway(name).map(|which| Action::Gateway { which, up }))
}

pub(super) fn gateway(name: &str) -> Result<usize, String> {
    NAMES
        .iter()
        .position(|known| *known == name)
        .ok_or_else(|| format!("`{name}` is not a gateway: front, or back with `world gateways 2`"))
}

fn write(action: &Action) -> Option<String> {
    let Action::Gateway { which, up } = action else { return None };
    let word = if *up { "up" } else { "down" };
    Some(match which {
        0 => format!("gateway {word}"),
        which => format!("gateway {} {word}", NAMES[*which]),
    })
}
