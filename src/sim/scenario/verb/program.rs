//! The verb `program`: sets the results of switchover hooks.

use biplane_kernel::switchover::{Hook, lag_in_words, parse_lag};

use super::Verb;
use crate::action::Action;
use crate::programs::HookBehaviour;

pub(super) const VERB: Verb = Verb {
    usage: "program before|replication|after passes|fails|hangs · program replication lags TIME",
    read,
    write,
};

const HOOKS: [Hook; 3] = [Hook::Before, Hook::Replication, Hook::After];
const WORDS: [(&str, HookBehaviour); 3] = [
    ("passes", HookBehaviour::Passes),
    ("fails", HookBehaviour::Fails),
    ("hangs", HookBehaviour::Hangs),
];

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    if let ["program", "replication", "lags", span] = words {
        let lag = parse_lag(span).ok_or_else(|| format!("`{span}` is not a duration"));
        return Some(lag.map(|lag| Action::Program {
            hook: Hook::Replication,
            does: HookBehaviour::Lags(lag),
        }));
    }
    let ["program", hook, does] = words else { return None };
    let hook = HOOKS.into_iter().find(|known| known.as_str() == *hook)?;
    let (_, does) = WORDS.into_iter().find(|(word, _)| word == does)?;
    Some(Ok(Action::Program { hook, does }))
}

fn write(action: &Action) -> Option<String> {
    let Action::Program { hook, does } = action else { return None };
    if let HookBehaviour::Lags(lag) = does {
        return Some(format!("program {hook} lags {}", lag_in_words((*lag).into())));
    }
    let (word, _) = WORDS.into_iter().find(|(_, known)| known == does)?;
    Some(format!("program {hook} {word}"))
}
