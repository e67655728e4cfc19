//! The record of users' requests, and the one meaning of *served*.
//!
//! A plane fails a request if it gives no response, a server error, a response that breaks off, or
//! an answer that differs clearly from what the route usually gets. A gateway judges each request
//! once, in the [`Record`] of its group. Everything that it reports about users comes from there:
//!
//! | report | used by |
//! |---|---|
//! | [`Traffic`], for each plane and epoch | verification, shifts, splits, drills, the plane comparison, charts |
//! | [`Observation`](crate::experiment::Observation) | `max_errors` |
//! | [`UserTotals`], which controllers keep in a [`History`] | the alarm `users-fail`, trials, reports, the console |

mod history;
mod impact;
mod record;
mod report;
pub(crate) mod tally;
mod totals;
mod usual;
mod worst_client;

#[cfg(test)]
mod tests;

pub use history::{History, Stretch};
pub use impact::{Failing, UserImpact};
pub use record::{Answer, Attempt, Record, Request, plane_index};
pub use report::{Page, PageResults, PagesToCheck, ServedReport};
pub use tally::{BUCKETS, Tally, Traffic, Waits};
pub use totals::{FailureKind, FailureScope, Share, UserTotals};
pub use usual::{RouteName, UsualRoute};
pub use worst_client::WorstClient;

/// Limits and thresholds of the record of what users got.
pub mod limits {
    use std::time::Duration;

    /// The percentage of failed requests from which users count as failing, unless `max_errors` is
    /// lower.
    pub const FAILING_PERCENT: u8 = 5;
    /// Users must fail for this long before an alarm opens, so that a restart pages no one.
    pub const LASTING: Duration = Duration::from_secs(10);
    /// Users must fail for this long after a move before it counts against the new plane.
    pub const LASTING_AFTER_MOVE: Duration = Duration::from_secs(3);
    /// Shortest time without failures after which users count as served again.
    pub const SERVED_AFTER: Duration = Duration::from_secs(3);
    /// Failures that begin within this time after others have ended belong to the same outage.
    pub const SAME_OUTAGE: Duration = Duration::from_secs(15);
    /// Time for which a controller keeps each second's counts. Failures also count as over after
    /// it, if too few requests have come to show that.
    pub const HISTORY: Duration = Duration::from_secs(180);
    /// Maximum number of routes of a group whose usual answers a gateway knows. The least used one
    /// makes room.
    pub const ROUTES: usize = 256;
    /// Maximum number of such routes in one report or response, over all groups.
    pub const ROUTES_SHARED: usize = 512;
    /// Time for which a plane is held to the answers that a route got on the other plane.
    pub const USUAL_KEPT: Duration = Duration::from_secs(3_600);
    /// Time for which a route that has mostly failed is counted apart.
    pub const ROUTE_WATCHED: Duration = Duration::from_secs(60);
    /// Maximum number of failing routes that a gateway names, and of pages that it asks another
    /// gateway to check.
    pub const ROUTES_NAMED: usize = 3;
    /// Maximum length of such a name, in characters.
    pub const ROUTE_CHARS: usize = 100;
    /// Number of the latest checks of pages that a gateway reports for each plane.
    pub const PAGE_CHECKS: usize = 100;
}
