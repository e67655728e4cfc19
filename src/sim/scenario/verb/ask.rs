//! The verb `ask`: an operator's request to a node. Without `ask WHO`, the request goes to a
//! follower.

use biplane_kernel::drill::DrillKind;
use biplane_kernel::ledger::ShiftControl;
use biplane_kernel::switchover::{AcceptedLoss, Intervention};

use super::Verb;
use crate::action::{Action, ProcessSelector};
use crate::client::ClientOperation;
use crate::queue::{MS, Micros, SECOND};
use crate::scenario::words::{
    agent, both, group, micros, node, number, plane_name, time, who_word,
};

/// Default time that a drill keeps its group on the other plane.
const STAY: Micros = 5 * SECOND;

pub(super) const VERB: Verb = Verb {
    usage: "[ask WHO] switch GROUP [to P] [forced [losing TIME|any] [host-is-off]] · propose GROUP [to P] [as proposer] · retry · skip [losing TIME|any] · abort · pause · resume · freeze GROUP|all · thaw GROUP|all · drain P · undrain P · \
            drill GROUP [outage|controllers|dry-run|errors|delay] [for TIME] · drill site P for TIME · abort drill · evacuate P [watched] · abort evacuation [back] · shift GROUP for TIME · pause|resume|skip|abort shift · approve|deny [own] · remove agent N · rejoin · configure N · read · read WHO",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    Some(match words {
        ["read", name] => node(name).map(|who| Action::Ask { who, wish: ClientOperation::Read }),
        ["ask", name, rest @ ..] => {
            let operation = read_operation(rest).unwrap_or_else(|| {
                Err(format!(
                    "`{}` cannot be asked for: switch, propose, freeze, thaw, drain, undrain, approve, deny, drill, evacuate, shift, retry, skip, abort, pause, resume, remove, rejoin, configure or read",
                    rest.join(" ")
                ))
            });
            both(node(name), operation).map(|(who, operation)| Action::Ask { who, wish: operation })
        }
        _ => read_operation(words)?
            .map(|operation| Action::Ask { who: ProcessSelector::Follower, wish: operation }),
    })
}

fn read_operation(words: &[&str]) -> Option<Result<ClientOperation, String>> {
    let (words, is_host_off) = match words {
        [rest @ .., "host-is-off"] => (rest, true),
        _ => (words, false),
    };
    let (words, loss) = match words {
        [rest @ .., "losing", loss] => match loss.parse::<AcceptedLoss>() {
            Ok(loss) => (rest, Some(loss)),
            Err(why) => return Some(Err(why)),
        },
        _ => (words, None),
    };
    let (words, forced) = match words {
        [rest @ .., "forced"] => (rest, true),
        _ => (words, false),
    };
    if forced && words.first() != Some(&"switch") {
        return Some(Err("only a switch can be forced".to_owned()));
    }
    if loss.is_some() && !forced && words != ["skip"] {
        return Some(Err("`losing` works only with `forced` or `skip`".to_owned()));
    }
    if is_host_off && !forced {
        return Some(Err("`host-is-off` works only with `forced`".to_owned()));
    }
    if let [word] = words
        && let Ok(what) = word.parse::<Intervention>()
    {
        return Some(Ok(ClientOperation::Intervene { what, loss }));
    }
    let freeze = |name: &str, on| {
        let groups =
            if name == "all" { Ok(Vec::new()) } else { group(name).map(|name| vec![name]) };
        groups.map(|groups| ClientOperation::Freeze { groups, on })
    };
    let drain = |name: &str, on| plane_name(name).map(|plane| ClientOperation::Drain { plane, on });
    Some(match words {
        ["switch", name] => group(name).map(|group| ClientOperation::Switch {
            group,
            to: None,
            forced,
            loss,
            is_host_off,
        }),
        ["switch", name, "to", to] => both(group(name), plane_name(to)).map(|(group, to)| {
            ClientOperation::Switch { group, to: Some(to), forced, loss, is_host_off }
        }),
        ["freeze", name] => freeze(name, true),
        ["thaw", name] => freeze(name, false),
        ["drain", name] => drain(name, true),
        ["undrain", name] => drain(name, false),
        ["drill", "site", name, "for", span] => both(plane_name(name), micros(span))
            .map(|(plane, stay)| ClientOperation::SiteDrill { plane, stay_ms: stay / MS }),
        ["abort", "evacuation", "back"] => Ok(ClientOperation::ReturnEvacuation),
        ["evacuate", name, "watched"] => plane_name(name).map(ClientOperation::EvacuateWatching),
        ["abort", "evacuation"] => Ok(ClientOperation::AbortEvacuation),
        ["drill", rest @ ..] => drill(rest),
        ["abort", "drill"] => Ok(ClientOperation::AbortDrill),
        ["evacuate", name] => plane_name(name).map(ClientOperation::Evacuate),
        ["shift", name, "for", span] => both(group(name), micros(span))
            .map(|(group, bake)| ClientOperation::Shift { group, bake_ms: bake / MS }),
        [what, "shift"] => {
            let known = ShiftControl::ALL.into_iter().find(|steer| steer.as_str() == *what);
            known
                .map(ClientOperation::Steer)
                .ok_or_else(|| "write pause, resume, skip or abort shift".to_owned())
        }
        ["propose", rest @ ..] => propose(rest),
        ["approve", rest @ ..] => answer(true, rest),
        ["deny", rest @ ..] => answer(false, rest),
        ["remove", "agent", which] => agent(which).map(ClientOperation::Remove),
        ["configure", which] => number(which).map(ClientOperation::Configure),
        ["rejoin"] => Ok(ClientOperation::Rejoin),
        ["read"] => Ok(ClientOperation::Read),
        _ => return None,
    })
}

/// Parses `GROUP [to P] [as proposer]`.
fn propose(words: &[&str]) -> Result<ClientOperation, String> {
    let rest = words.strip_suffix(&["as", "proposer"]);
    let (group, to) = match rest.unwrap_or(words) {
        [name] => (group(name)?, None),
        [name, "to", to] => (group(name)?, Some(plane_name(to)?)),
        _ => return Err("write propose GROUP [to P] [as proposer]".to_owned()),
    };
    Ok(match rest {
        Some(_) => ClientOperation::ProposerAsks { group, to },
        None => ClientOperation::Propose { group, to },
    })
}

/// Parses the rest of `approve` or `deny`. With `own`, the requester answers their own request.
fn answer(approve: bool, words: &[&str]) -> Result<ClientOperation, String> {
    match words {
        [] => Ok(ClientOperation::Answer { approve, own: false }),
        ["own"] => Ok(ClientOperation::Answer { approve, own: true }),
        _ => Err("write approve or deny, and add `own` if the requester answers".to_owned()),
    }
}

/// Parses `GROUP [KIND] [for TIME]`.
fn drill(words: &[&str]) -> Result<ClientOperation, String> {
    let (words, stay) = match words {
        [rest @ .., "for", span] => (rest, micros(span)?),
        _ => (words, STAY),
    };
    let kind = match words {
        [_] => DrillKind::Switch,
        [_, "outage"] => DrillKind::Outage,
        [_, "controllers"] => DrillKind::Controllers,
        [_, "dry-run"] => DrillKind::DryRun,
        [_, "errors"] => DrillKind::Errors,
        [_, "delay"] => DrillKind::Delay,
        _ => {
            return Err(
                "write drill GROUP [outage|controllers|dry-run|errors|delay] [for TIME]".to_owned()
            );
        }
    };
    Ok(ClientOperation::Drill { group: group(words[0])?, kind, stay_ms: stay / MS })
}

fn write(action: &Action) -> Option<String> {
    let Action::Ask { who, wish: operation } = action else { return None };
    let operation = match operation {
        // These requests come from verbs of their own.
        ClientOperation::Members(_)
        | ClientOperation::Certify { .. }
        | ClientOperation::FinishUpgrade => return None,
        ClientOperation::Rejoin => "rejoin".to_owned(),
        ClientOperation::Read => "read".to_owned(),
        ClientOperation::Intervene { what, loss } => format!("{what}{}", losing(*loss)),
        ClientOperation::Switch { group, to, forced, loss, is_host_off } => {
            let to = to.as_ref().map_or_else(String::new, |to| format!(" to {to}"));
            let forced = if *forced { " forced" } else { "" };
            let off = if *is_host_off { " host-is-off" } else { "" };
            format!("switch {group}{to}{forced}{}{off}", losing(*loss))
        }
        ClientOperation::Freeze { groups, on } => {
            let verb = if *on { "freeze" } else { "thaw" };
            format!("{verb} {}", groups.first().map_or("all", |group| group.as_str()))
        }
        ClientOperation::Answer { approve, own } => {
            let word = if *approve { "approve" } else { "deny" };
            format!("{word}{}", if *own { " own" } else { "" })
        }
        ClientOperation::Propose { group, to } => {
            let to = to.as_ref().map_or_else(String::new, |to| format!(" to {to}"));
            format!("propose {group}{to}")
        }
        ClientOperation::ProposerAsks { group, to } => {
            let to = to.as_ref().map_or_else(String::new, |to| format!(" to {to}"));
            format!("propose {group}{to} as proposer")
        }
        ClientOperation::Drill { group, kind, stay_ms } => {
            let kind = match kind {
                DrillKind::Switch => String::new(),
                kind => format!(" {kind}"),
            };
            format!("drill {group}{kind} for {}", time(stay_ms * MS))
        }
        ClientOperation::SiteDrill { plane, stay_ms } => {
            format!("drill site {plane} for {}", time(stay_ms * MS))
        }
        ClientOperation::EvacuateWatching(plane) => format!("evacuate {plane} watched"),
        ClientOperation::ReturnEvacuation => "abort evacuation back".to_owned(),
        ClientOperation::AbortEvacuation => "abort evacuation".to_owned(),
        ClientOperation::AbortDrill => "abort drill".to_owned(),
        ClientOperation::Shift { group, bake_ms } => {
            format!("shift {group} for {}", time(bake_ms * MS))
        }
        ClientOperation::Evacuate(plane) => format!("evacuate {plane}"),
        ClientOperation::Steer(what) => format!("{} shift", what.as_str()),
        ClientOperation::Remove(which) => format!("remove agent {}", which + 1),
        ClientOperation::Configure(which) => format!("configure {which}"),
        ClientOperation::Drain { plane, on } => {
            format!("{} {plane}", if *on { "drain" } else { "undrain" })
        }
    };
    Some(format!("ask {} {operation}", who_word(*who)))
}

fn losing(loss: Option<AcceptedLoss>) -> String {
    loss.map_or_else(String::new, |loss| format!(" losing {loss}"))
}
