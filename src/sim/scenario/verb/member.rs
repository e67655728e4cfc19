//! The verbs for losing a disk and replacing a controller.

use super::Verb;
use crate::action::{Action, MemberAction, ProcessSelector};
use crate::scenario::words::{node, who_word};

pub(super) const VERB: Verb = Verb {
    usage: "lose disk of WHO · old disk returns · replace WHO [and hold] · promote · cancel replacement · mend members",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let one = |name| match node(name)? {
        ProcessSelector::All => Err("name one controller".to_owned()),
        who => Ok(who),
    };
    let action = match words {
        ["lose", "disk", "of", name] => one(name).map(MemberAction::LoseDisk),
        ["old", "disk", "returns"] => Ok(MemberAction::OldDiskReturns),
        ["replace", name] => one(name).map(|who| MemberAction::Replace { who, hold: false }),
        ["replace", name, "and", "hold"] => {
            one(name).map(|who| MemberAction::Replace { who, hold: true })
        }
        ["promote"] => Ok(MemberAction::Promote),
        ["cancel", "replacement"] => Ok(MemberAction::Cancel),
        ["mend", "members"] => Ok(MemberAction::Mend),
        _ => return None,
    };
    Some(action.map(Action::Member))
}

fn write(action: &Action) -> Option<String> {
    let Action::Member(action) = action else { return None };
    Some(match *action {
        MemberAction::LoseDisk(who) => format!("lose disk of {}", who_word(who)),
        MemberAction::OldDiskReturns => "old disk returns".to_owned(),
        MemberAction::Replace { who, hold } => {
            format!("replace {}{}", who_word(who), if hold { " and hold" } else { "" })
        }
        MemberAction::Promote => "promote".to_owned(),
        MemberAction::Cancel => "cancel replacement".to_owned(),
        MemberAction::Mend => "mend members".to_owned(),
    })
}
