//! `back up`, `restore`, `upgrade` and their kin.

use super::Verb;
use crate::sim::action::Action;
use crate::sim::lifecycle::LifecycleAction;
use crate::sim::scenario::words::{node, who_word};

pub(super) const VERB: Verb = Verb {
    usage: "back up · restore · certify restore · upgrade WHO · downgrade WHO · finish upgrade",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let action = match words {
        ["back", "up"] => Ok(LifecycleAction::BackUp),
        ["restore"] => Ok(LifecycleAction::Restore),
        ["certify", "restore"] => Ok(LifecycleAction::Certify),
        ["upgrade", name] => node(name).map(LifecycleAction::Upgrade),
        ["downgrade", name] => node(name).map(LifecycleAction::Downgrade),
        ["finish", "upgrade"] => Ok(LifecycleAction::FinishUpgrade),
        _ => return None,
    };
    Some(action.map(Action::Lifecycle))
}

fn write(action: &Action) -> Option<String> {
    let Action::Lifecycle(action) = action else { return None };
    Some(match *action {
        LifecycleAction::BackUp => "back up".to_owned(),
        LifecycleAction::Restore => "restore".to_owned(),
        LifecycleAction::Certify => "certify restore".to_owned(),
        LifecycleAction::Upgrade(who) => format!("upgrade {}", who_word(who)),
        LifecycleAction::Downgrade(who) => format!("downgrade {}", who_word(who)),
        LifecycleAction::FinishUpgrade => "finish upgrade".to_owned(),
    })
}
