//! A state machine as a table of its legal steps.

use std::fmt::{Display, Write};

/// Every legal step: from, event, to.
pub type Transitions<S, E> = &'static [(S, E, S)];

/// The state after an event; nothing where the table has no such step.
pub fn next<S: Copy + Eq, E: Copy + Eq>(table: Transitions<S, E>, state: S, event: E) -> Option<S> {
    table.iter().find(|(from, on, _)| *from == state && *on == event).map(|(_, _, to)| *to)
}

/// The table as a Graphviz picture. `states` says of each state whether it is an end.
pub fn picture<S: Display, E: Display>(
    name: &str,
    states: &[(S, bool)],
    table: Transitions<S, E>,
) -> String {
    let mut dot = format!("digraph {name} {{\n  rankdir = LR;\n");
    for (state, ended) in states {
        let shape = if *ended { "doubleoctagon" } else { "box" };
        let _ = writeln!(dot, "  \"{state}\" [shape = {shape}];");
    }
    for (from, event, to) in table {
        let _ = writeln!(dot, "  \"{from}\" -> \"{to}\" [label = \"{event}\"];");
    }
    dot + "}\n"
}
