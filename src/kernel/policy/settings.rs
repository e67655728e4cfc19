//! The failover policy of a group, as configured in the cluster file.

use std::time::Duration;

use biplane_model::named;
use serde::{Deserialize, Serialize};

named! {
    /// Whether a failover is automatic, needs approval, or is off.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum Mode {
        /// Biplane detects the failure, and an operator approves the failover.
        #[default]
        Ask = "ask",
        /// Biplane fails over without approval.
        Auto = "auto",
        /// Biplane only reports what it observes.
        Observe = "observe",
    }
}

/// The rule for when the active plane counts as failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutWhen {
    /// Any critical service is down.
    #[default]
    AnyCritical,
    /// At least this many critical services are down.
    AtLeast(usize),
}

/// The behaviour when neither plane is healthy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WhenBothDown {
    /// The route stays, and DNS keeps serving it.
    #[default]
    Keep,
    /// The route stays, and a planned switchover is refused at once instead of being prechecked. A
    /// forced one is still accepted.
    Refuse,
}

named! {
    /// How a shift away from a slow plane starts.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum WhenSlow {
        /// An operator approves it.
        Ask = "ask",
        /// Biplane starts it.
        Auto = "auto",
    }
}

/// At most `switches` automatic switchovers of a group within `window`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    pub switches: u32,
    /// Measured in ledger time.
    pub window: Duration,
    /// Whether the operator has written the default's own values. Since ruleset 15.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeats_default: bool,
}

impl Budget {
    /// The budget of a group whose operator has written none. It only delays the failover from a dead plane.
    pub const DEFAULT: Self =
        Self { switches: 3, window: Duration::from_hours(1), repeats_default: false };

    /// Returns an operator's budget, which refuses every automatic switchover past it.
    pub fn written(switches: u32, window: Duration) -> Self {
        let budget = Self { switches, window, repeats_default: false };
        Self { repeats_default: budget == Self::DEFAULT, ..budget }
    }
}

/// A plane whose verdict went down `downs` times within `window` is unstable, and is not a target
/// until it is stable again, unless the other plane serves nobody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlapLimit {
    pub downs: u32,
    /// Measured in ledger time. The plane becomes a target again once fewer than `downs` failures
    /// lie within the window.
    pub window: Duration,
}

/// The settings that govern automatic moves of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    pub mode: Mode,
    /// The cooldown: minimum time between an automatic switchover and the next one. Below ruleset
    /// 8, every route change outside a drill starts it.
    pub dwell: Duration,
    /// Limit on automatic switchovers, or `None` for no limit.
    pub budget: Option<Budget>,
    /// Flap damping of planes, or `None` to disable it.
    pub flap_limit: Option<FlapLimit>,
    pub when_both_down: WhenBothDown,
    /// Whether a degraded active plane counts as failed.
    pub degraded_is_out: bool,
    /// Time after which an approval request expires.
    #[serde(default = "usual_ask", skip_serializing_if = "is_usual_ask")]
    pub ask_expires: Duration,
    /// The drill requirement: `auto` mode applies for this long after a successful drill. After
    /// that, a failover needs approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub license: Option<Duration>,
    /// After a failover, the group returns once its preferred plane has been healthy for this long.
    /// With `None`, an operator must move it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failback: Option<Duration>,
    /// A plane counts as failed if gateways prove that at least this percentage of its users'
    /// requests fails, and that the other plane serves them. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_errors: Option<u8>,
    /// The response to an active plane that the plane comparison finds worse. Since ruleset 12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_slow: Option<WhenSlow>,
}

impl Policy {
    /// Returns the mode in effect. `Auto` becomes `Ask` unless the drill requirement is met
    /// (`licensed`).
    pub const fn decides(&self, is_drilled: bool) -> Mode {
        match self.mode {
            Mode::Auto if !is_drilled => Mode::Ask,
            mode => mode,
        }
    }
}

/// Default time after which an unanswered approval request expires.
pub const ASK_EXPIRES: Duration = Duration::from_secs(15 * 60);

const fn usual_ask() -> Duration {
    ASK_EXPIRES
}

fn is_usual_ask(expires: &Duration) -> bool {
    *expires == ASK_EXPIRES
}
