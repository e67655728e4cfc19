//! The verb `calm`: ends the faults that `Action::Calm` lists, such as lossy links and slow disks,
//! and cancels the crashes that the verb `doom` has set up for a later step.

use super::Verb;
use crate::action::Action;

pub(super) const VERB: Verb = Verb { usage: "calm", read, write };

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    (words == ["calm"]).then_some(Ok(Action::Calm))
}

fn write(action: &Action) -> Option<String> {
    (*action == Action::Calm).then(|| "calm".to_owned())
}
