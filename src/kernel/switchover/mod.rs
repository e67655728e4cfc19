//! Switchovers: the plan, steps and verification that follow a decision. A switchover is a saga
//! whose state machine is a table.

mod conditions;
mod data_loss;
mod failed_check;
mod hooks;
mod plan;
mod record;
mod step;
mod table;
mod wake;

pub use biplane_model::Origin;
pub use conditions::Guards;
pub use data_loss::{DataLoss, StoreLoss};
pub use failed_check::FailedCheck;
pub use hooks::{
    AcceptedLoss, Hook, HookNote, HookNotes, HookProgram, Hooks, Intervention, KnownLag,
    Replication, Wake, parse_lag,
};
pub use plan::{
    FORCED_STEPS, FORCED_STEPS_EXCLUSIVE, PLANNED_STEPS, PLANNED_STEPS_EXCLUSIVE, forced_skips,
};
pub use record::{
    DONE_STEPS, Delay, Fencing, Handover, Impact, Kind, StepTime, Switchover, WorsePlane,
};
pub use record::{FAILBACK, FOLLOWS, HeldUsers, HoldStage};
pub use step::Step;
pub use table::{Event, IllegalEvent, State, TABLE, picture};
pub use wake::{BrokenPlane, LastWaking, Sleep, WakeHookResult, Waking, WakingCause, Wakings};

pub use biplane_model::lag_in_words;

biplane_model::text_fields!(AcceptedLoss, Hook, Kind, State);
