//! Deprecated methods of earlier versions.

use crate::action::{AgentTrouble, DeviceTrouble};
use crate::frame::Kind;

impl AgentTrouble {
    #[doc(hidden)]
    #[deprecated(note = "use `as_str`")]
    pub const fn word(self) -> &'static str {
        self.as_str()
    }
}

impl DeviceTrouble {
    #[doc(hidden)]
    #[deprecated(note = "use `as_str`")]
    pub const fn word(self) -> &'static str {
        self.as_str()
    }
}

impl Kind {
    #[doc(hidden)]
    #[deprecated(note = "use `as_str`")]
    pub const fn word(self) -> &'static str {
        self.as_str()
    }
}
