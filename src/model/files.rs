//! What operators ask of a store of files, and what its agents answer.

use serde::{Deserialize, Serialize};

use crate::{DATABASE_TEXT, named};

/// Maximum number of sets, and of names, in an answer that passes through the log.
const LISTED: usize = 100;
/// Maximum length of a name or a directory in such an answer, in bytes.
const NAME_BYTES: usize = 200;

named! {
    /// A command of `biplane files`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum FilesAction {
        /// Name the sets that the host keeps, or the files of one.
        List = "list",
        /// Add a set's files that the active plane lacks.
        Restore = "restore",
        /// Replace the application's data by a set, and keep the present data as another.
        RollBack = "roll-back",
        /// Delete a set.
        Discard = "discard",
        /// Move the directories into the volume.
        MoveIn = "move-in",
        /// Move them back to the host's own disk.
        MoveOut = "move-out",
    }
}

/// A request to one store of files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FilesRequest {
    pub action: FilesAction,
    /// The id of a set. Without one, `restore` takes every set that has diverged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<String>,
    /// Limits `restore` to these files and directories.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
}

named! {
    /// The reason why a host keeps a set.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum SetKind {
        /// It has writes that never reached the other plane. It stays until an operator decides.
        Diverged = "diverged",
        /// The directories as they were before they moved into the volume.
        Original = "original",
        /// An earlier moment. It expires by itself.
        Past = "past",
        /// The standby's newest copy.
        Newest = "newest",
        /// A volume from which all directories have moved out.
        Volume = "volume",
    }
}

/// Files that a host keeps apart from the application's present ones.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FileSet {
    pub id: String,
    pub kind: SetKind,
    /// Where root can read it on that host.
    pub directory: String,
    /// Of a diverged set, the files that the other plane never got. Of a past one, those that the next copy deleted or changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The first of those files.
    #[serde(default)]
    pub files: Vec<String>,
    /// The time after which a diverged set goes by itself, because it holds no write that a gateway has confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_until: Option<crate::WallTime>,
}

named! {
    /// How far a request has got.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
    pub enum AnswerState {
        Working = "working",
        Done = "done",
        Failed = "failed",
    }
}

/// An agent's answer to a [`FilesRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct FilesAnswer {
    pub state: AnswerState,
    /// The progress, the result or the error, for operators.
    #[serde(default)]
    pub text: String,
    /// The sets that were listed, or that a restore has left files in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sets: Vec<FileSet>,
}

impl FilesAnswer {
    pub fn new(state: AnswerState, text: impl Into<String>) -> Self {
        Self { state, text: text.into(), sets: Vec::new() }
    }

    /// Shortens the answer so that it fits into an agent's report.
    #[must_use]
    pub fn bounded(mut self) -> Self {
        let shorten = |text: &mut String, bytes| text.truncate(text.floor_char_boundary(bytes));
        shorten(&mut self.text, 2 * DATABASE_TEXT);
        self.sets.truncate(LISTED);
        let mut names = LISTED;
        for set in &mut self.sets {
            set.files.truncate(names);
            names -= set.files.len();
            for text in set.files.iter_mut().chain([&mut set.id, &mut set.directory]) {
                // JSON takes six bytes for a control character.
                *text = text.replace(char::is_control, "?");
                shorten(text, NAME_BYTES);
            }
        }
        self
    }
}
