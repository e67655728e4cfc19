//! The verbs for backups, restores and upgrades.

use super::Verb;
use crate::action::Action;
use crate::lifecycle::{LifecycleAction, Return};
use crate::scenario::words::{micros, node, time, who_word};

pub(super) const VERB: Verb = Verb {
    usage: "back up · restore · old controllers return [apart|from copies] for TIME · certify restore · \
            upgrade WHO · downgrade WHO · finish upgrade",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let action = match words {
        ["back", "up"] => Ok(LifecycleAction::BackUp),
        ["restore"] => Ok(LifecycleAction::Restore),
        ["old", "controllers", "return", how @ .., "for", span] => {
            let how = match how {
                [] => Return::Near,
                ["apart"] => Return::Apart,
                ["from", "copies"] => Return::FromCopies,
                _ => return None,
            };
            micros(span).map(|span| LifecycleAction::OldControllers(how, span))
        }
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
        LifecycleAction::OldControllers(how, span) => {
            let how = match how {
                Return::Near => "",
                Return::Apart => " apart",
                Return::FromCopies => " from copies",
            };
            format!("old controllers return{how} for {}", time(span))
        }
        LifecycleAction::Certify => "certify restore".to_owned(),
        LifecycleAction::Upgrade(who) => format!("upgrade {}", who_word(who)),
        LifecycleAction::Downgrade(who) => format!("downgrade {}", who_word(who)),
        LifecycleAction::FinishUpgrade => "finish upgrade".to_owned(),
    })
}
