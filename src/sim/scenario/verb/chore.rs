//! The verb `chore`: an operator's request that moves no group.

use super::Verb;
use crate::action::{Action, Chore};

pub(super) const VERB: Verb = Verb {
    usage: "chore look|explain|acknowledge|create-token|fail-login|remove-gateway|maintain|copy-file|restore-gateway",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let ["chore", name] = words else { return None };
    Some(Ok(Action::Chore(Chore::from_name(name)?)))
}

fn write(action: &Action) -> Option<String> {
    let Action::Chore(chore) = action else { return None };
    Some(format!("chore {chore}"))
}
