//! The decisions of a driver: which call to make to one target, and when. `biplane_drivers` makes
//! the calls in real time, and the simulator makes them in virtual time.

mod inspection;
pub mod limits;
mod reconcile;
mod target;

pub use inspection::{Inspection, compare};
pub use reconcile::{
    CONTESTED, Call, CallId, CallResult, ReconcileEvent, Reconciler, Request, State, Status, Timing,
};
pub use target::{ConfigVersion, Failure, Observed, Stamp, Wanted, detail};
