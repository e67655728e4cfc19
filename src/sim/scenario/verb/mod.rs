//! The actions of the scenario language. Each file holds one verb or a few related ones: the
//! parser, the writer, and the usage line that `docs/development/scenarios.md` explains.

mod agent;
mod api;
mod ask;
mod calm;
mod certificates;
mod chore;
mod claim;
mod clock;
mod crash;
mod crash_point;
mod cut;
mod database;
mod device;
mod disk;
mod frames;
mod gateway;
mod lifecycle;
mod member;
mod path;
mod pause;
mod plane;
mod program;
mod receiver;
mod room;
mod sight;
mod users;

use crate::action::Action;

/// The parser and the writer of one family of actions.
pub(super) struct Verb {
    /// The syntax, as `docs/development/scenarios.md` shows it.
    pub(super) usage: &'static str,
    /// Parses an action. Returns `None` if the words belong to another verb.
    read: fn(&[&str]) -> Option<Result<Action, String>>,
    /// Formats an action. Returns `None` if it belongs to another verb.
    write: fn(&Action) -> Option<String>,
}

/// All verbs, in the order in which they are tried.
pub(super) const VERBS: [Verb; 26] = [
    plane::VERB,
    room::VERB,
    sight::VERB,
    crash::VERB,
    crash_point::VERB,
    pause::VERB,
    cut::VERB,
    // Must precede `frames`, whose `lose KIND` would match `lose disk`.
    member::VERB,
    lifecycle::VERB,
    certificates::VERB,
    frames::VERB,
    clock::VERB,
    disk::VERB,
    gateway::VERB,
    path::VERB,
    users::VERB,
    agent::VERB,
    database::VERB,
    program::VERB,
    receiver::VERB,
    device::VERB,
    api::VERB,
    ask::VERB,
    calm::VERB,
    claim::VERB,
    chore::VERB,
];

/// Parses an action.
pub(super) fn read(words: &[&str]) -> Result<Action, String> {
    VERBS.iter().find_map(|verb| (verb.read)(words)).unwrap_or_else(|| {
        let known = || VERBS.iter().map(|verb| verb.usage).flat_map(|usage| usage.split(" · "));
        let first = words.first().copied().unwrap_or_default();
        let alike: Vec<&str> =
            known().filter(|form| form.split(' ').next() == Some(first)).collect();
        let forms = if alike.is_empty() { known().collect() } else { alike };
        Err(format!("`{}` cannot be done: write {}", words.join(" "), forms.join(" · ")))
    })
}

/// Formats an action so that it parses back to the same value.
pub(crate) fn write(action: &Action) -> String {
    let words = VERBS.iter().find_map(|verb| (verb.write)(action));
    words.expect("a test writes an action of every kind")
}
