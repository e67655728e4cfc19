//! The verb `test`: tries what the leader claims about a group's future.

use super::Verb;
use crate::action::{Action, Forecast};
use crate::scenario::words::group;

pub(super) const VERB: Verb =
    Verb { usage: "test ready|ready-for-site|explain|dry-run of GROUP", read, write };

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let ["test", claim, "of", name] = words else { return None };
    let forecast = Forecast::ALL.into_iter().find(|it| it.as_str() == *claim)?;
    Some(group(name).map(|group| Action::Test { forecast, group }))
}

fn write(action: &Action) -> Option<String> {
    let Action::Test { forecast, group } = action else { return None };
    Some(format!("test {forecast} of {group}"))
}
