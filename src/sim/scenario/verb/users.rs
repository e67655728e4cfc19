//! The verbs `fail`, `delay`, `lose`, `capacity`, `collapse`, `load` and `provoke`: faults behind passing health checks,
//! and what the users send.

use super::Verb;
use crate::action::Action;
use crate::cluster::PLANES;
use crate::scenario::words::{at_most, both, micros, plane, time};
use crate::workload::{Scope, UserAction};

pub(super) const VERB: Verb = Verb {
    usage: "fail N percent of requests|pages|other-pages|clients|writes on P · delay users on P by TIME · \
            hide N percent of pages on P · collapse P above N a second · \
            capacity of P is N a second · load is N percent · provoke N errors a second on P|both",
    read,
    write,
};

/// Highest rate or percentage of a load, which bounds the time that a run takes.
const LOAD_MAX: u64 = 1_000;
/// Highest capacity of a plane, in requests per second.
const CAPACITY_MAX: u64 = 1_000_000;

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let action = match words {
        ["fail", percent, "percent", "of", scope, "on", name] => {
            let scope = Scope::from_name(scope)?;
            both(plane(name), at_most(percent, 100)).map(|(plane, percent)| UserAction::Fail {
                plane,
                scope,
                percent,
            })
        }
        ["delay", "users", "on", name, "by", span] => {
            both(plane(name), micros(span)).map(|(plane, by)| UserAction::Delay { plane, by })
        }
        ["capacity", "of", name, "is", rate, "a", "second"] => {
            both(plane(name), at_most(rate, CAPACITY_MAX))
                .map(|(plane, rate)| UserAction::Capacity { plane, rate })
        }
        ["hide", percent, "percent", "of", "pages", "on", name] => {
            both(plane(name), at_most(percent, 100))
                .map(|(plane, percent)| UserAction::Lose { plane, percent })
        }
        ["collapse", name, "above", rate, "a", "second"] => {
            both(plane(name), at_most(rate, CAPACITY_MAX))
                .map(|(plane, rate)| UserAction::Collapse { plane, rate })
        }
        ["load", "is", percent, "percent"] => {
            at_most(percent, LOAD_MAX).map(|percent| UserAction::Load { percent })
        }
        ["provoke", rate, "errors", "a", "second", "on", name] => {
            let planes = match *name {
                "both" => Ok([true; 2]),
                name => plane(name).map(|plane| [plane == 0, plane == 1]),
            };
            both(planes, at_most(rate, LOAD_MAX))
                .map(|(planes, rate)| UserAction::Provoke { planes, rate })
        }
        _ => return None,
    };
    Some(action.map(Action::Users))
}

fn write(action: &Action) -> Option<String> {
    let Action::Users(action) = action else { return None };
    Some(match *action {
        UserAction::Fail { plane, scope, percent } => {
            format!("fail {percent} percent of {scope} on {}", PLANES[plane])
        }
        UserAction::Delay { plane, by } => {
            format!("delay users on {} by {}", PLANES[plane], time(by))
        }
        UserAction::Capacity { plane, rate } => {
            format!("capacity of {} is {rate} a second", PLANES[plane])
        }
        UserAction::Lose { plane, percent } => {
            format!("hide {percent} percent of pages on {}", PLANES[plane])
        }
        UserAction::Collapse { plane, rate } => {
            format!("collapse {} above {rate} a second", PLANES[plane])
        }
        UserAction::Load { percent } => format!("load is {percent} percent"),
        UserAction::Provoke { planes, rate } => {
            let on = if planes == [true; 2] { "both" } else { PLANES[usize::from(planes[1])] };
            format!("provoke {rate} errors a second on {on}")
        }
    })
}
