//! Serialises a whole controller for the replay journal. The functions live in this crate so that
//! the encoders for all of its state are compiled only once.

use super::{Boot, Controller};
use crate::domain::read_json;

impl Boot {
    /// Serialises the start-up parameters as JSON.
    ///
    /// # Errors
    ///
    /// Returns a message naming the part that cannot be serialised.
    pub fn to_json(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    /// Parses the output of [`Self::to_json`].
    ///
    /// # Errors
    ///
    /// Returns a message with the cause and position of the error.
    pub fn from_json(bytes: &[u8]) -> Result<Self, String> {
        read_json(bytes)
    }
}

impl Controller {
    /// Serialises the controller's entire state as JSON. Only a controller returned by
    /// [`Self::copy`] can be serialised.
    ///
    /// # Errors
    ///
    /// Returns a message naming the part that cannot be serialised.
    pub fn to_json(&self) -> Result<Vec<u8>, String> {
        serde_json::to_vec(self).map_err(|error| error.to_string())
    }

    /// Parses the output of [`Self::to_json`]. May panic if the bytes describe a state that no
    /// controller could have had.
    ///
    /// # Errors
    ///
    /// Returns a message with the cause and position of the error. The layout is specific to a
    /// build, so a checkpoint from another build may be unreadable.
    pub fn from_json(bytes: &[u8]) -> Result<Self, String> {
        read_json(bytes).map_err(|why| { format!("this build cannot read the checkpoint ({why}): replay it with the build that wrote it") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_with_other_layout_is_refused_with_advice() {
        let why = Controller::from_json(br#"{"me":1,"leading":{}}"#).unwrap_err();
        assert!(why.contains("missing field") && why.contains("the build that wrote it"), "{why}");
    }
}
