//! Carries an operator's question to the agents of a store of files, and keeps their answers for a while. Since ruleset 15.

use std::collections::BTreeMap;

use biplane_model::{
    AnswerState, EngineKind, FilesAction, FilesAnswer, GroupName, LedgerTime, PlaneName, reasons,
};
use serde::{Deserialize, Serialize};

use super::apply::change;
use super::state::DatabaseStatus;
use crate::lease::{FilesOrder, FilesQuestion, FilesReply};
use crate::ledger::author::shortened;
use crate::ledger::state::{Entry, Ledger};
use crate::ledger::{EventKind, RefusalReason};

/// Time in milliseconds without an answer after which a question lapses, so that an agent that was away does not carry it out
/// later. One that works on it reports at least every 10 s.
const QUESTION_LIFE_MS: u64 = 30_000;

/// The last question to a group's files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskedFiles {
    pub order: FilesOrder,
    pub answers: BTreeMap<PlaneName, FilesAnswer>,
    pub until: LedgerTime,
}

impl AskedFiles {
    /// Returns the order, until each agent that it is for has finished.
    pub(super) fn open_order(&self) -> Option<&FilesOrder> {
        let finished = self.answers.values().filter(|it| it.state != AnswerState::Working).count();
        let asked = if self.order.question.plane.is_some() { 1 } else { 2 };
        (finished < asked).then_some(&self.order)
    }
}

pub(super) fn ask(
    ledger: &mut Ledger,
    entry: &mut Entry,
    by: &str,
    group: &GroupName,
    question: FilesQuestion,
    reason: String,
) -> Result<(), RefusalReason> {
    let FilesQuestion { store, plane, request, .. } = &question;
    let has_store = |(settings, _): &(&crate::lease::Database, _)| {
        settings.stores().any(|(name, it)| name == store && it.engine == EngineKind::Files)
    };
    let Some((_, status)) = ledger.database(group).filter(has_store) else {
        return Err(RefusalReason::Database(reasons::store_has_no_files(group, store)));
    };
    if let Some(plane) = plane.as_ref().filter(|it| ledger.settings.plane_index(it).is_none()) {
        return Err(RefusalReason::NoSuchPlane(plane.clone()));
    }
    let open =
        status.files.as_ref().and_then(|it| it.open_order()).map(|it| it.question.request.action);
    if let Some(action) = open.filter(|it| *it != FilesAction::List) {
        return Err(RefusalReason::Database(reasons::store_is_busy(group, &action.as_str())));
    }
    if request.action != FilesAction::List {
        let text = reasons::store_is_asked(
            &by,
            &request.action.as_str(),
            store,
            plane,
            &request.set,
            &shortened(reason),
        );
        ledger.emit(entry, EventKind::Lease, Some(group.clone()), text);
    }
    let asked = AskedFiles {
        order: FilesOrder { index: entry.index, question },
        answers: BTreeMap::new(),
        until: LedgerTime(ledger.time.0.saturating_add(QUESTION_LIFE_MS)),
    };
    change(ledger, entry, group, |it| it.files = Some(Box::new(asked)));
    ledger.set_timers();
    Ok(())
}

impl DatabaseStatus {
    pub(super) fn note_reply(
        &mut self,
        plane: &PlaneName,
        FilesReply { index, answer }: FilesReply,
        now: LedgerTime,
    ) {
        let Some(asked) = self
            .files
            .as_mut()
            .filter(|it| it.order.index == index && it.order.question.is_for(plane))
        else {
            return;
        };
        let answer = answer.bounded();
        // An agent that has finished repeats its answer while the other one is silent.
        if answer.state == AnswerState::Working || asked.answers.get(plane) != Some(&answer) {
            asked.until = LedgerTime(now.0.saturating_add(QUESTION_LIFE_MS));
        }
        asked.answers.insert(plane.clone(), answer);
    }
}

pub(super) fn expire_questions(ledger: &mut Ledger, entry: &mut Entry) {
    let is_over = |group: &&GroupName| {
        ledger
            .database(group)
            .and_then(|(_, it)| it.files.as_ref())
            .is_some_and(|it| it.until <= ledger.time)
    };
    for group in Vec::from_iter(ledger.tenures().keys().filter(is_over).cloned()) {
        change(ledger, entry, &group, |it| it.files = None);
        ledger.set_timers();
    }
}
