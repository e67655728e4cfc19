//! Oracle for generations (lineage): a controller from before a restore stops once it reaches a
//! controller of the restored cluster. Otherwise both would answer DNS queries, and resolvers
//! cannot tell whose answer is current.

use super::{Finding, Oracle};
use crate::queue::{Micros, SECOND};

/// Time within which the old controller must stop. It exceeds the longest delay between connection
/// attempts.
const STOPS_WITHIN: Micros = 5 * SECOND / 2;

#[derive(Clone, Debug)]
pub(super) struct Lineage;

impl Oracle for Lineage {
    fn name(&self) -> &'static str {
        "lineage"
    }

    fn old_runs(&mut self, holder: usize, in_reach_for: Micros) -> Finding {
        if in_reach_for <= STOPS_WITHIN {
            return Ok(());
        }
        Err(format!(
            "the old controller of node {} still runs, {in_reach_for} µs after it could reach the restored cluster",
            holder + 1
        ))
    }
}
