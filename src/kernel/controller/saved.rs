//! Serialises a whole controller for the replay journal. The functions live in this crate so that
//! the encoders for all of its state are compiled only once.

use biplane_model::{JsonError, read_json};

use super::{Boot, Controller};

impl Boot {
    /// Serialises the start-up parameters as JSON.
    ///
    /// # Errors
    ///
    /// Fails if a part cannot be serialised.
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }

    /// Parses the output of [`Self::to_json`].
    ///
    /// # Errors
    ///
    /// Fails if the bytes are damaged or have another layout.
    pub fn from_json(bytes: &[u8]) -> Result<Self, JsonError> {
        read_json(bytes)
    }
}

impl Controller {
    /// Serialises the controller's entire state as JSON. Only a controller returned by
    /// [`Self::copy`] can be serialised.
    ///
    /// # Errors
    ///
    /// Fails if a part cannot be serialised.
    pub fn to_json(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(self)
    }

    /// Parses the output of [`Self::to_json`]. May panic if the bytes describe a state that no
    /// controller could have had.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are damaged or have another layout. The layout is specific to a
    /// build, so a checkpoint from another build may be unreadable.
    pub fn from_json(bytes: &[u8]) -> Result<Self, JsonError> {
        read_json(bytes)
    }
}
