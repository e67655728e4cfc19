//! The readiness checks of a group whose standby may be scaled down.

use std::time::Duration;

use biplane_model::{reasons, spoken_span};

use super::super::finding::Finding;
use super::super::finding::ReadinessTopic::Standby;
use super::{Inspector, Subject};
use crate::switchover::{LastWaking, Sleep};

const DRILL: &str = "`biplane drill start GROUP` wakes it, and checks the paths to it";

impl Inspector<'_> {
    /// Returns the finding on the standby's health, if it is asleep or waking.
    pub(super) fn sleeping_standby(&self, group: Subject<'_>) -> Option<Finding> {
        let Subject { name, standby, .. } = group;
        let text = match self.survey.ledger.sleep(name, standby)? {
            Sleep::Asleep => format!("{standby} is asleep, so the paths to it are not checked"),
            Sleep::Waking => format!("{standby} is waking"),
        };
        Some(Finding::note(Standby, text))
    }

    /// Returns how the last waking of the standby went, if the group has a hook `wake`.
    pub(super) fn last_waking(&self, group: Subject<'_>) -> Option<Finding> {
        let Subject { name, standby, .. } = group;
        let ledger = self.survey.ledger;
        ledger.wake_hook(name)?;
        let Some(LastWaking { ended, took_ms, failure, .. }) = ledger.last_waking(name, standby)
        else {
            let text = format!("Biplane has never woken {standby} from sleep");
            return Some(Finding::unproven(Standby, text.into(), DRILL));
        };
        let Some(why) = failure else {
            let took = spoken_span(Duration::from_millis(*took_ms));
            let text = format!("the last waking of {standby} took {took}, at {}", ended.wall);
            return Some(Finding::ok(Standby, text));
        };
        let text = reasons::waking_failed(standby, why);
        let advice = "repair the hook or the plane; `biplane drill start GROUP` tries it again";
        Some(if self.survey.is_healthy(name, standby) {
            Finding::unproven(Standby, text, advice)
        } else {
            Finding::no(Standby, text, advice).quiet_if(true)
        })
    }
}
