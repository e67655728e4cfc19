//! The record of users' requests, and the one meaning of *served*.
//!
//! A plane fails a request if it gives no response, a server error, a response that breaks off, or
//! a redirect or a 4xx status where the other plane does better. A gateway judges each request
//! once, in the [`Record`] of its group. Everything that it reports about users comes from there:
//!
//! | report | used by |
//! |---|---|
//! | [`Traffic`], for each plane and epoch | verification, shifts, splits, drills, the plane comparison, charts |
//! | [`Observation`](crate::experiment::Observation) | `max_errors` |
//! | [`UserTotals`], which controllers keep in a [`History`] | the alarm `users-fail`, trials, reports, the console |
//! | [`Outcomes`], for the writes and for each path | the test of [`Worse`] in shifts and trials |

mod changes;
mod clients;
mod history;
mod impact;
mod record;
mod report;
mod request;
mod routes;
pub(crate) mod tally;
mod totals;
pub(crate) mod worse;

#[cfg(test)]
mod tests;

pub use changes::CopyResult;
pub use clients::{Clients, WorstClient};
pub use history::{History, Stretch};
pub use impact::{Failing, UserImpact};
pub use record::Record;
pub use report::{ChangedPath, Page, PageResults, PagesToCheck, ServedReport};
pub use request::{Answer, Attempt, Request, plane_index};
pub use routes::{RouteName, UsualRoute};
pub use tally::{BUCKETS, Tally, Traffic, Waits};
pub use totals::{FailureKind, FailureScope, Share, UserTotals};
pub use worse::{Latest, Outcomes, Part, PathOutcomes, Worse};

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
    /// Fewest clients whose failures count against a plane, and whose path is named.
    pub const SEVERAL: u32 = 3;
    /// The same for paths that have never worked. Monitors ask for a broken URL again and again.
    pub const NEW_PATH_CLIENTS: u32 = 6;
    /// The number of clients, of 64 buckets, that stands for everybody.
    pub const MANY_CLIENTS: u32 = 16;
    /// Maximum number of routes of a group whose usual answers a gateway knows. The least used ones
    /// make room.
    pub const ROUTES: usize = 256;
    /// Maximum number of such routes in one report or response, over all groups.
    pub const ROUTES_SHARED: usize = 512;
    /// Time for which a plane is held to the answers that a route got on the other plane, and for
    /// which a change without a known cause is reported.
    pub const USUAL_KEPT: Duration = Duration::from_secs(3_600);
    /// Time for which a route that has mostly failed is counted apart.
    pub const ROUTE_WATCHED: Duration = Duration::from_secs(60);
    /// Maximum number of failing routes that a gateway names, and of pages that it asks another
    /// gateway to check.
    pub const ROUTES_NAMED: usize = 3;
    /// Maximum number of failing routes on which a gateway lets the planes be compared.
    pub const ROUTES_COMPARED: usize = 8;
    /// Maximum length of a route's name, in characters.
    pub const ROUTE_CHARS: usize = 100;
    /// Number of the latest checks of pages that a gateway reports for each plane.
    pub const PAGE_CHECKS: usize = 100;
}
