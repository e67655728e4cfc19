//! Compares this node's cluster file with the active configuration.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::controller::{Context, Level, Sink};
use crate::ledger::{Cluster, with_addresses_of};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ClusterFile {
    text: Arc<str>,
    /// The file's current content, if it has changed since this process started.
    changed: Option<Arc<Cluster>>,
    differs: bool,
    /// Whether the warning about the difference has been emitted.
    #[serde(rename = "told")]
    has_warned: bool,
}

impl ClusterFile {
    pub(crate) fn new(text: Arc<str>) -> Self {
        Self { text, ..Self::default() }
    }

    /// Returns the file's text at start-up, or an empty string if there was none.
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the result of the last comparison. Comparing after every input would cost too much.
    pub(crate) const fn differs(&self) -> bool {
        self.differs
    }

    /// Returns whether the file differs from the active configuration, ignoring the controllers'
    /// addresses.
    fn differs_now(&self, cx: &Context) -> bool {
        let Some(config) = cx.ledger.config() else { return false };
        let file = self.changed.as_ref().unwrap_or(&cx.file);
        config != file && **config != with_addresses_of(file.as_ref().clone(), config)
    }

    /// Records that the file has changed while this process is running.
    pub(crate) fn on_changed(&mut self, out: &mut Sink, cluster: Arc<Cluster>) {
        self.changed = Some(cluster);
        out.view_changed();
    }

    /// Compares the file with a new active configuration, without a warning: the runtime is about
    /// to update the file, and then reports its content.
    pub(crate) fn on_configured(&mut self, cx: &Context) {
        self.differs = self.differs_now(cx);
        self.has_warned &= self.differs;
    }

    /// Compares the file with the active configuration, and warns once of a difference.
    pub(crate) fn compare(&mut self, cx: &Context, out: &mut Sink, in_quorum: bool) {
        self.on_configured(cx);
        // Warn only when in a quorum, because older configurations are replayed at start-up.
        if self.differs && in_quorum && !self.has_warned {
            self.has_warned = true;
            let text = "this controller's cluster file differs from the active configuration, which is in the replicated log: the \
                file is ignored"
                .to_owned();
            out.event(Level::Warn, "config", None, text);
        }
    }
}
