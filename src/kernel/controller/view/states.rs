//! The values of fields that the API sends as text, so that a newer controller can add some.

use biplane_model::labelled;

labelled! {
    /// `role` of a controller or standalone observer in `status`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ControllerState {
        Leader = "leader",
        Follower = "follower",
        Observer = "observer",
        Apart = "apart",
        Lost = "lost",
    }
}

labelled! {
    /// `kind` of a controller or standalone observer in `status`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ObserverKind {
        Controller = "controller",
        Witness = "witness",
        Standalone = "observer",
    }
}

labelled! {
    /// `on_loss` of a lease: what a holder does when it cannot renew.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum OnLoss {
        Stop = "stop",
        Keep = "keep",
        Peer = "peer",
    }
}

labelled! {
    /// `guard` in `explain`: the conditions that get additions there.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(super) enum ConditionName {
        Freeze = "freeze",
        InFlight = "in-flight",
        Target = "target",
    }
}
