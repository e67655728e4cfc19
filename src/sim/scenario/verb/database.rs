//! The verb `database`: faults of a database's servers, links and agents.

use super::Verb;
use crate::action::Action;
use crate::cluster::PLANES;
use crate::database::DatabaseTrouble;
use crate::scenario::words::{both, micros, plane, time};

pub(super) const VERB: Verb = Verb {
    usage: "database on P crashes|hangs|starts-slowly|cannot-replicate|lags|loses-peer|hears-peer-badly|\
            loses-controllers|changes-agent|has-broken-application|has-failed-worker|has-unkillable-application for TIME",
    read,
    write,
};

fn read(words: &[&str]) -> Option<Result<Action, String>> {
    let ["database", "on", at, word, "for", span] = words else { return None };
    let trouble = DatabaseTrouble::from_name(word)?;
    Some(both(plane(at), micros(span)).map(|(plane, span)| Action::Database {
        plane,
        trouble,
        span,
    }))
}

fn write(action: &Action) -> Option<String> {
    let Action::Database { plane, trouble, span } = action else { return None };
    Some(format!("database on {} {trouble} for {}", PLANES[*plane], time(*span)))
}
