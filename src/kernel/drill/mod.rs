//! Drills: a practice switchover and the return from it. This module defines their state machine
//! and their record.

mod abort;
mod agent;
mod cut;
mod data;
mod fault;
mod journey;
mod peak;
mod record;
mod regular;
mod site;
mod table;

pub use abort::AbortRule;
pub use agent::{CrossingReport, CutOrder, SeenCrossing};
pub use cut::{
    AddressFamily, Crossing, Cut, CutExtent, CutScope, Exception, NamedCrossing, PageCopies,
    PageResult, RoundCopies, Transport,
};
pub use data::{DrillData, TestRow};
pub use fault::{DrillFault, FaultRequest};
pub use journey::Journey;
pub(crate) use journey::{Call, Leg};
pub use peak::Peaks;
pub use record::{Drill, DrillKind};
pub use regular::RegularDrill;
pub use site::{
    BrokenPage, CarriedLoad, DrillFinding, Pages, RegularSiteDrill, SiteDrill, SiteDrillKind,
    SiteDrillState, SiteDrillWish,
};
pub use table::{Event, State, TABLE, picture};

/// Time and retry limits of drills.
pub mod limits {
    use std::time::Duration;

    /// Default time for which a drill keeps a group on the other plane.
    pub const STAY: Duration = Duration::from_secs(60);
    /// Longest time for which a drill can keep a group on the other plane. A longer stay needs a
    /// switchover.
    pub const STAY_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
    /// Pause before another attempt to return a group to the plane on which its drill began.
    pub const HOME_PAUSE: Duration = Duration::from_secs(10);
    /// Number of failed attempts to return a group after a drill before an operator must step in.
    pub const HOME_TRIES: u32 = 30;
    /// An outage drill fails if no failover is decided within this time.
    pub const DECIDED_WITHIN: Duration = Duration::from_secs(60);
    /// Default time after which the errors of a drill end.
    pub const ERRORS_FOR: Duration = Duration::from_secs(60);
    /// Default time after which the delays of a drill end. A slow plane is left in steps.
    pub const DELAY_FOR: Duration = Duration::from_secs(5 * 60);
    /// Longest time for which gateways inject the fault of a drill.
    pub const FAULT_MAX: Duration = Duration::from_secs(15 * 60);
    /// Time after the end of a drill's fault in which gateways may still report its failures.
    pub const FAULT_OBSERVED: Duration = Duration::from_secs(10);
    /// Default percentage of requests that a drill fails, unless twice `max_errors` is more.
    pub const ERRORS_PERCENT: u8 = 20;
    /// Default time by which a drill delays requests.
    pub const DELAY: Duration = Duration::from_millis(500);
    /// Longest time by which a drill can delay a request.
    pub const DELAY_MAX: Duration = Duration::from_secs(60);
    /// A drill of a database fails if a primary's test row is not reported within this time.
    pub const ROW_WITHIN: Duration = Duration::from_secs(30);
    /// A drill goes on without test rows if a database's hooks report none within this time.
    pub const HOOK_ROW_WITHIN: Duration = Duration::from_secs(10);
    /// Time for which the plane that a database has left may fail its checks while it rejoins.
    pub const REJOIN_GRACE: Duration = Duration::from_secs(30);
    /// Time after its stay for which a drill waits until the old primary is a standby with the data.
    pub const STANDBY_WITHIN: Duration = Duration::from_secs(10 * 60);
    /// Default time for which a site drill keeps all groups on one plane.
    pub const SITE_STAY: Duration = Duration::from_secs(10 * 60);
    /// Shortest stay of a site drill or an isolation drill. Less would leave no time to see a failure.
    pub const SITE_STAY_MIN: Duration = Duration::from_secs(10);
    /// Default time for which a site drill keeps each share of the users.
    pub const SITE_STEP: Duration = Duration::from_secs(15);
    /// Longest such time.
    pub const SITE_STEP_MAX: Duration = Duration::from_secs(3_600);
    /// A site drill returns unless both planes are healthy this long after the last group has arrived.
    pub const SETTLED_WITHIN: Duration = Duration::from_secs(120);
    /// Longest time for which a drill cuts a plane off wholly.
    pub const CUT_MAX: Duration = Duration::from_secs(3_600);
    /// A drill ends unless all agents confirm its cut within this time.
    pub const CUT_WITHIN: Duration = Duration::from_secs(15);
    /// A cut ends in the operating system unless its agent renews it within this time.
    pub const CUT_LEASE: Duration = Duration::from_secs(5);
    /// Longest round of the search for what broken pages need.
    pub const SEARCH_ROUND: Duration = Duration::from_secs(20);
    /// Maximum number of crossings that a drill records, and cuts one at a time.
    pub const CROSSINGS_SEARCHED: usize = 32;
    /// Maximum number of crossings in an agent's report. The latest are kept.
    pub const CROSSINGS_REPORTED: usize = 256;
    /// Time for which an agent remembers a crossing.
    pub const CROSSING_KEPT: Duration = Duration::from_secs(24 * 3_600);
    /// Maximum number of pages that an isolation drill judges, over all groups.
    pub const PAGES_JUDGED: usize = 512;
    /// Number of days over which the peak of a group's load is taken.
    pub const PEAK_DAYS: u64 = 28;
    /// Time over which a load is averaged.
    pub const LOAD_OVER: Duration = Duration::from_secs(30);
    /// Fewest requests in a minute that count as a peak.
    pub const LEAST_PEAK: u64 = 60;
    /// Percentage of each group's peak from which a plane's capacity counts as shown. Peaks vary by chance.
    pub const PEAK_SHOWN_PERCENT: u64 = 90;
}

biplane_model::text_fields!(DrillKind);
