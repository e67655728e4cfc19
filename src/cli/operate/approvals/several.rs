//! `approve`, `deny` and `ack` for several requests or alarms. Each gets an API request of its own, so
//! that its record and the caller's limits are those of the single command.

use std::time::{Duration, Instant};

use biplane_kernel::controller::{AlarmStatus, AskStatus};
use biplane_kernel::ledger::{AlarmKind, ApprovalState};
use biplane_kernel::switchover::Kind;
use biplane_model::{AlarmId, GroupName, TeamName};

use super::{check_with, find, not_approved, read_asks, until_decided};
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::team::{for_each, until_ended};
use crate::team::{ItemResult, Team, report};

/// The requests or alarms that a command is for.
pub(super) enum Selection<'a, T> {
    Named(&'a [T]),
    Team(&'a TeamName),
    All,
}

impl<'a, T> Selection<'a, T> {
    pub(super) const fn of(named: &'a [T], team: Option<&'a TeamName>, all: bool) -> Self {
        match team {
            Some(team) => Self::Team(team),
            None if all => Self::All,
            None => Self::Named(named),
        }
    }

    /// Returns the sentence for a selection that is empty.
    fn has_no(&self, what: &str) -> String {
        match self {
            Self::Team(name) => format!("team {name} has no {what}"),
            _ => format!("there are no {what}"),
        }
    }
}

/// The answer to several approval requests.
#[derive(Clone, Copy)]
pub(super) enum Answer {
    /// `wait` is how long each result is awaited.
    Approve {
        wait: Option<Duration>,
    },
    Deny,
}

pub(super) async fn answer(
    reach: &Reach,
    selection: Selection<'_, String>,
    answer: Answer,
    reason: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let mut asks = read_asks(reach).await?;
    let mut next = "`biplane status` shows the groups".to_owned();
    match selection {
        // A mistyped name answers nothing.
        Selection::Named(words) => {
            asks = words.iter().map(|word| find(&asks, word)).collect::<Result<_, _>>()?;
            asks.sort_by_key(|ask| ask.id);
            asks.dedup_by_key(|ask| ask.id);
        }
        Selection::Team(name) => {
            let team = Team::read(reach, name).await?;
            asks.retain(|ask| ask.state == ApprovalState::Open && team.owns(&ask.group));
            next = format!("`biplane status --team {name}` shows its groups");
        }
        Selection::All => {
            let caller = Caller::read(reach).await;
            asks.retain(|ask| {
                ask.state == ApprovalState::Open && caller.may_act_on(Some(&ask.group))
            });
        }
    }
    let if_none = selection.has_no("pending approval requests");
    if asks.is_empty() {
        return Err(Failure::failed(if_none, next));
    }
    // All answers go out before any result is awaited, so that no group waits for another.
    let is_approval = matches!(answer, Answer::Approve { .. });
    let sent = for_each(&asks, async |ask| {
        let result = send_answer(reach, ask, is_approval, reason).await;
        ItemResult::new(&ask.group, Some(ask.id.to_string()), result)
    })
    .await;
    let Answer::Approve { wait: Some(limit) } = answer else { return report(sent, &if_none, json) };
    let (approved, mut results): (Vec<_>, Vec<_>) = sent.into_iter().partition(|it| it.ok);
    asks.retain(|ask| approved.iter().any(|it| it.id == Some(ask.id.to_string())));
    let began = Instant::now();
    let ended = for_each(&asks, async |ask| {
        ItemResult::new(
            &ask.group,
            Some(ask.id.to_string()),
            result_of(reach, ask, began, limit).await,
        )
    });
    results.extend(ended.await);
    report(results, &if_none, json)
}

/// The limits of the token in use, which `--all` keeps to. The controller still checks each request.
struct Caller(Option<biplane_api::Whoami>);

impl Caller {
    async fn read(reach: &Reach) -> Self {
        Self(reach.client.get_json("/v1/whoami").await.ok())
    }

    fn may_act_on(&self, group: Option<&GroupName>) -> bool {
        let limited = self.0.as_ref().filter(|it| !it.groups.is_empty() || !it.teams.is_empty());
        limited.is_none_or(|it| group.is_some_and(|group| it.groups.contains(group)))
    }
}

async fn send_answer(
    reach: &Reach,
    ask: &AskStatus,
    approves: bool,
    reason: &str,
) -> Result<String, Failure> {
    if let Some(what) = needs_own_look(ask).filter(|_| approves) {
        let next = format!("read it with `biplane pending`, then run `biplane approve {}`", ask.id);
        return Err(Failure::failed(format!("left open, because it {what}"), next));
    }
    let (verb, done) = if approves { ("approve", "approved") } else { ("deny", "denied") };
    reach
        .order(&format!("/v1/asks/{}/{verb}", ask.id), reason, &check_with("pending --all"))
        .await?;
    Ok(done.to_owned())
}

/// Returns why a request must not be approved unseen among others.
fn needs_own_look(ask: &AskStatus) -> Option<&'static str> {
    if ask.certifies.is_some() {
        return Some("confirms that a plane has stopped");
    }
    let proposal = ask.proposal.as_ref()?;
    if proposal.kind == Kind::Forced.as_str() {
        return Some("is for a forced switchover");
    }
    (!proposal.overrides.is_empty()).then_some("overrides a safety rule")
}

async fn result_of(
    reach: &Reach,
    ask: &AskStatus,
    began: Instant,
    limit: Duration,
) -> Result<String, Failure> {
    let ask = until_decided(reach, ask.id, limit).await?;
    match (ask.shift, ask.switchover) {
        (Some(shift), _) => Ok(format!("shift {shift} has started")),
        (None, Some(id)) => {
            until_ended(reach, &id.to_string(), limit.saturating_sub(began.elapsed())).await
        }
        (None, None) => Err(not_approved(ask, "see what prevents the switchover")),
    }
}

/// Returns the side effect of acknowledging an alarm, if it has one.
const fn side_effect(kind: AlarmKind) -> Option<&'static str> {
    match kind {
        AlarmKind::Budget | AlarmKind::Unstable => Some("allows failovers again"),
        AlarmKind::Restore => Some("confirms that the restored tokens are correct"),
        _ => None,
    }
}

pub(super) async fn acknowledge(
    reach: &Reach,
    selection: Selection<'_, AlarmId>,
    reason: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let mut alarms: Vec<AlarmStatus> = reach.client.get_json("/v1/alarms").await?;
    let mut results = Vec::new();
    match selection {
        Selection::Named(ids) => {
            alarms.retain(|it| ids.contains(&it.id));
            // An alarm may have ended since it was listed. That must not stop the others.
            for id in ids.iter().filter(|id| alarms.iter().all(|it| it.id != **id)) {
                let unknown = Failure::failed("there is no such open alarm", "");
                results.push(ItemResult::new(id, Some(id.to_string()), Err(unknown)));
            }
        }
        Selection::Team(name) => {
            Team::read(reach, name).await?;
            alarms.retain(|it| it.team.as_ref() == Some(name) && it.acknowledged.is_none());
        }
        Selection::All => {
            let caller = Caller::read(reach).await;
            alarms.retain(|it| it.acknowledged.is_none() && caller.may_act_on(it.group.as_ref()));
        }
    }
    let is_named = matches!(selection, Selection::Named(_));
    let sent = for_each(&alarms, async |AlarmStatus { id, kind, group, subject, .. }| {
        let result = match side_effect(*kind).filter(|_| !is_named) {
            Some(effect) => Err(Failure::failed(
                format!("left open, because acknowledging `{kind}` {effect}"),
                format!("if you want that, run `biplane ack {id}`"),
            )),
            None => {
                (reach.order(&format!("/v1/alarms/{id}/ack"), reason, &check_with("alarms")).await)
                    .map(|()| format!("{kind} acknowledged"))
            }
        };
        ItemResult::new(
            &group.as_ref().map_or(subject.as_str(), GroupName::as_str),
            Some(id.to_string()),
            result,
        )
    });
    results.extend(sent.await);
    report(results, &selection.has_no("unacknowledged alarms"), json)
}
