//! A whole controller as bytes, and back, for a journal. Here, so that the code for all that it holds is made once.

use super::{Boot, Controller};
use crate::domain::read_json;

impl Boot {
    /// What a process was started with, as JSON.
    ///
    /// # Errors
    ///
    /// Says which part cannot be written.
    pub fn to_json(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    /// Reads what [`Self::to_json`] wrote.
    ///
    /// # Errors
    ///
    /// Says what is wrong, and where.
    pub fn from_json(bytes: &[u8]) -> Result<Self, String> {
        read_json(bytes)
    }
}

impl Controller {
    /// All that it knows, as JSON. Only [`Self::copy`] gives one that can be written.
    ///
    /// # Errors
    ///
    /// Says which part cannot be written.
    pub fn to_json(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    /// Reads what [`Self::to_json`] wrote. Of bytes that no controller ever was it may panic.
    ///
    /// # Errors
    ///
    /// Says what is wrong, and where. The layout belongs to one build: a checkpoint of another may be unreadable.
    pub fn from_json(bytes: &[u8]) -> Result<Self, String> {
        read_json(bytes).map_err(|why| { format!("this build cannot read the checkpoint ({why}): replay it with the build that wrote it") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_with_another_layout_is_refused_with_advice() {
        let why = Controller::from_json(br#"{"me":1,"leading":{}}"#).unwrap_err();
        assert!(why.contains("missing field") && why.contains("the build that wrote it"), "{why}");
    }
}
