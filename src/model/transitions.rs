//! State machines defined by a table of legal transitions.

use std::fmt::{Display, Write};

/// All legal transitions, as (from, event, to).
pub type Transitions<S, E> = &'static [(S, E, S)];

/// Returns the state after `event`, or `None` if the table has no such transition.
pub fn next<S: Copy + Eq, E: Copy + Eq>(table: Transitions<S, E>, state: S, event: E) -> Option<S> {
    table.iter().find(|(from, on, _)| *from == state && *on == event).map(|(_, _, to)| *to)
}

/// Renders the table as a Graphviz graph. The flag in `states` marks the final states.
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
