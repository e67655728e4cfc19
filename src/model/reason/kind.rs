//! Asks which kind a reason has. Code decides by that, and never by the text that people read.

use super::value::{Reason, Value};
use super::{catalogue, older};
use crate::labelled;

labelled! {
    /// The kinds of the catalogue that code decides by.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ReasonKind {
        AdviceClosestName = "advice_closest_name",
        AdviceList = "advice_list",
        AdviceReadStale = "advice_read_stale",
        ApplicationBroken = "application_broken",
        ApplicationFailedOnBoth = "application_failed_on_both",
        ApplicationNotStarted = "application_not_started",
        ApprovedAuthor = "approved_author",
        CatchUpTimedOut = "catch_up_timed_out",
        DatabaseCatchUpTimedOut = "database_catch_up_timed_out",
        DatabaseConcern = "database_concern",
        DrillFound = "drill_found",
        GatewayStaysAway = "gateway_stays_away",
        GroupHeldByPolicy = "group_held_by_policy",
        HoldRule = "hold_rule",
        HoldTargetLacksData = "hold_target_lacks_data",
        LagUnmeasured = "lag_unmeasured",
        MadeExclusive = "made_exclusive",
        Member = "member",
        NoQuorum = "no_quorum",
        NoSuchPath = "no_such_path",
        PrecheckFailed = "precheck_failed",
        PrecheckUnreachable = "precheck_unreachable",
        SkippedRule = "skipped_rule",
        SplitNeedsPaths = "split_needs_paths",
        StoreFilesWait = "store_files_wait",
        SwitchoverStuck = "switchover_stuck",
        TargetNotUp = "target_not_up",
        WorkLasts = "work_lasts",
    }
}

impl ReasonKind {
    fn legacy_template(self) -> &'static str {
        catalogue::find(self.as_str()).expect("a test finds each kind in the catalogue").legacy
    }
}

impl Reason {
    /// Returns this reason with its fields, if it has this kind. The sentence that an older
    /// controller sends in its place is recognised too.
    pub fn as_kind(&self, kind: ReasonKind) -> Option<Self> {
        match self.as_text() {
            Some(text) => older::parse(kind.as_str(), kind.legacy_template(), text),
            None => (self.kind() == Some(kind.as_str())).then(|| self.clone()),
        }
    }

    /// Returns whether this reason has this kind. See [`Self::as_kind`].
    pub fn is_kind(&self, kind: ReasonKind) -> bool {
        self.as_kind(kind).is_some()
    }

    /// Returns the text of the field `name`, if this reason has this kind.
    pub fn field_of(&self, kind: ReasonKind, name: &str) -> Option<String> {
        self.as_kind(kind)?.field(name).map(Self::to_string)
    }

    /// Returns whether this reason, or one within it, has this kind.
    pub fn mentions(&self, kind: ReasonKind) -> bool {
        match self.as_text() {
            Some(text) => older::mentions(kind.legacy_template(), text),
            None => self.holds_kind(kind),
        }
    }

    /// Like `mentions`, but a text is a field's value here. It comes from a person or a program, and
    /// has no kind whatever it says.
    fn holds_kind(&self, kind: ReasonKind) -> bool {
        match &self.0 {
            Value::Text(_) | Value::Number(_) => false,
            Value::List(items) => items.iter().any(|item| item.holds_kind(kind)),
            Value::Kind(node) => {
                node.kind == kind.as_str() || node.fields.iter().any(|(_, it)| it.holds_kind(kind))
            }
        }
    }

    /// Returns the items of a list, or none.
    pub fn items(&self) -> &[Self] {
        if let Value::List(items) = &self.0 { items } else { &[] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reasons;

    #[test]
    fn every_kind_is_recognised_in_its_legacy_sentence_and_in_no_other() {
        // No older controller knows these, so none sends their sentences.
        let new = [
            ReasonKind::ApplicationBroken,
            ReasonKind::ApplicationNotStarted,
            ReasonKind::StoreFilesWait,
            ReasonKind::WorkLasts,
        ];
        for kind in ReasonKind::ALL.into_iter().filter(|it| !new.contains(it)) {
            let fields = catalogue::find(kind.as_str()).unwrap().fields.iter();
            let fields = fields.map(|name| ((*name).into(), Reason::from(format!("<{name}>"))));
            let reason = Reason::of_kind(kind.as_str().into(), fields.collect());
            let sentence = Reason::from(reason.legacy());
            assert_eq!(sentence.as_kind(kind), Some(reason), "{sentence}");
            assert!(!Reason::from("the plane is down").mentions(kind), "{kind}");
        }
    }

    #[test]
    fn kind_is_found_within_another_reason_in_both_forms() {
        let outcome = reasons::routed_back(&reasons::target_not_up(&"web down"), &"east");
        for outcome in [Reason::from(format!("s1-0: {}", outcome.legacy())), outcome] {
            assert!(outcome.mentions(ReasonKind::TargetNotUp), "{outcome}");
            assert!(!outcome.is_kind(ReasonKind::TargetNotUp), "{outcome}");
            assert!(!outcome.mentions(ReasonKind::PrecheckFailed), "{outcome}");
        }
    }

    #[test]
    fn words_of_an_operator_are_no_kind() {
        let aborted = reasons::operator_aborted(&"ann", &"the target is not up: see the ticket");
        assert!(!aborted.mentions(ReasonKind::TargetNotUp));
    }
}
