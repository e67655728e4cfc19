//! The first configuration of a new cluster: the leader logs its own cluster file, and then the
//! file's text.

use biplane_model::Moment;
use serde::{Deserialize, Serialize};

use crate::controller::member::cluster_file::ClusterFile;
use crate::controller::{Context, Level, Sink, limits};
use crate::ledger::Command;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Bootstrap {
    /// Whether the event about waiting for the other controllers has been emitted.
    waits_for_all: bool,
    /// Whether the first configuration was proposed.
    configured: bool,
    /// When the file's text may be proposed again.
    text_at: Moment,
}

impl Bootstrap {
    /// Proposes a new cluster's first configuration as soon as the ruleset that it needs is active.
    pub(super) fn configure_first(&mut self, cx: &Context, out: &mut Sink) {
        if cx.ledger.config().is_some() || self.configured {
            return;
        }
        let needed = cx.file.needs_ruleset();
        if needed > cx.ledger.ruleset() {
            if !std::mem::replace(&mut self.waits_for_all, true) {
                let text = format!(
                    "the cluster file needs ruleset {needed}: it takes effect when every controller runs a version \
                     that supports it"
                );
                out.event(Level::Warn, "config", None, text);
            }
            return;
        }
        self.configured = true;
        let cluster = cx.file.as_ref().clone();
        out.propose(Command::Configure(Box::new(cluster)));
    }

    /// Proposes the text of the first configuration, which is logged without one. Only a leader
    /// whose file matches that configuration does so.
    pub(super) fn keep_first_text(&mut self, cx: &Context, out: &mut Sink, file: &ClusterFile) {
        let version = cx.ledger.config_version();
        if version == 0
            || cx.ledger.configs().contains_key(&version)
            || cx.now < self.text_at
            || file.text().is_empty()
            || file.differs()
        {
            return;
        }
        self.text_at = cx.now + limits::RESEND_CONFIG;
        let text = file.text().to_string();
        out.propose(Command::ConfigText { version, text });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::RULESET;

    #[test]
    fn first_configuration_waits_for_ruleset_and_is_proposed_once() {
        let mut f = Fixture::unconfigured(exclusive());
        let mut first = Bootstrap::default();
        first.configure_first(&f.cx, &mut f.out);
        assert_eq!(f.out.commands(), []);
        f.log(Command::Raise { ruleset: RULESET });
        first.configure_first(&f.cx, &mut f.out);
        first.configure_first(&f.cx, &mut f.out);
        assert!(matches!(f.out.commands(), [Command::Configure(_)]));
    }

    #[test]
    fn configuration_text_is_proposed_again_after_pause() {
        let mut f = Fixture::new(shared());
        let mut first = Bootstrap::default();
        for (wait, proposed) in [(MS, 1), (MS, 1), (limits::RESEND_CONFIG, 2)] {
            f.pass(wait);
            first.keep_first_text(&f.cx, &mut f.out, &ClusterFile::new("text".into()));
            assert_eq!(f.out.commands().len(), proposed);
        }
    }
}
