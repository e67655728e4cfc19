//! The steps in the record of a switchover.

use biplane_model::labelled;

labelled! {
    /// A step, by the name under which the record stores it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Step {
        Detected = "detected",
        Decided = "decided",
        Waking = "waking",
        Prechecking = "prechecking",
        Preparing = "preparing",
        Paused = "paused",
        Resumed = "resumed",
        Abandoned = "abandoned",
        Stopping = "stopping",
        Fencing = "fencing",
        Fenced = "fenced",
        ActivatingAgain = "activating-again",
        Routed = "routed",
        Verifying = "verifying",
        VerifyingAgain = "verifying-again",
        Verified = "verified",
        Unverified = "unverified",
        Broken = "broken",
        Accepted = "accepted",
        Undoing = "undoing",
        Undone = "undone",
        Stuck = "stuck",
        Overtaken = "overtaken",
        LeaderChanged = "leader-changed",
    }
}
