//! Dispatches each command to the capability (a feature such as drills or leases) that applies it.

use std::sync::Arc;

use super::access::apply::{change_token, logins_failed};
use super::access::proposer::{author, beyond_role};
use super::alarm::apply::{acknowledge, notified, update_alarms};
use super::approval::answer::answer;
use super::approval::apply::{close_obsolete_request, request_approval};
use super::author::{OperatorChange, RequestKey};
use super::database::apply as database;
use super::database::order::give_order;
use super::drill::apply::{abort_drill, cut_drill_short, start_drill};
use super::drill::journey::journey_called;
use super::drill::schedule::run_schedule;
use super::evacuation::apply::{abort_evacuation, begin_evacuation};
use super::freeze::apply::{freeze, freeze_window};
use super::freeze::exclusion::drain;
use super::freeze::work::announce_work;
use super::gateway::{outrank, remove_gateway};
use super::lease::device::{DeviceReport, ask_device, certify, confirm, device_failed};
use super::lease::fence::{
    RegisteringProcess, dissolve, forget_seats, register, remove_holder, returned, started,
};
use super::member::apply::{advance_replacement, grant, release};
use super::outage::impact::note_impact;
use super::outage::records::note_faults;
use super::rewind::rewind_time;
use super::round::apply::{open_round, vote};
use super::round::reports::{observer_lost, report};
use super::settings::apply::{configure, keep_text, reconfigure};
use super::shift::apply::{begin_shift, shift_compared, steer_shift};
use super::shift::relief::relieve;
use super::standby::apply::{on_news, start_site_drill};
use super::state::{Entry, Ledger};
use super::switchover::apply::advance_switchover;
use super::switchover::hooks::{hook_ended, note_lag};
use super::switchover::operator::{intervene, switch};
use super::switchover::propose::propose;
use super::switchover::ratify::decide;
use super::switchover::step::Transition;
use super::switchover::user_hold::hold_users;
use super::switchover::wake::wake_ended;
use super::upgrade::apply::{finish_upgrade, raise_ruleset};
use super::users::errors::users_fail;
use super::users::trial::trial_failed;
use super::users::way_in::judge_way_in;
use super::users::withdrawn::withdraw;
use super::{Applied, Command, MemberCommand, Outcome, RefusalReason, Refused, Ruleset};
use crate::switchover::Origin;

/// Applies one command. The match is laid out as a table, with one line per command.
#[rustfmt::skip]
pub(super) fn apply_command(l: &mut Ledger, e: &mut Entry, command: Command) {
    if let Some(reason) = refusal_if_unsupported(l.ruleset(), &command) {
        return e.refuse(Refused::Command, reason);
    }
    if let Some((request, by)) = author(&command)
        && let Some(reason) = beyond_role(l, &command, by).or_else(|| l.against_keeping_away(&command))
    {
        return once(l, e, request, |_, _| Outcome::Refused(reason));
    }
    match command {
        Command::Tick {} | Command::Slow { .. } => {}
        Command::RewindTime { to } => rewind_time(l, e, to),
        Command::Raise { ruleset } => raise_ruleset(l, e, ruleset),
        Command::Upgrade(it) => once(l, e, it.request, |l, e| finish_upgrade(l, e, it)),
        Command::Configure(cluster) => configure(l, e, *cluster),
        Command::Reconfigure(it) => once(l, e, it.request, |l, e| reconfigure(l, e, it)),
        Command::ConfigText { version, text } => keep_text(l, e, version, text),
        Command::Members(MemberCommand::Request { request, by, reason, wish: operation }) => once(l, e, request, |l, e| grant(l, e, by, reason, operation)),
        Command::Members(MemberCommand::Step { plan, step }) => advance_replacement(l, e, plan, step),
        Command::Members(MemberCommand::Release { member }) => release(l, member),
        Command::Token { request, by, name, change } => once(l, e, request, |l, e| change_token(l, e, by, name, change)),
        Command::LoginsFailed { member, incarnation, seq, count, from } => logins_failed(l, e, member, (incarnation, seq), count, &from),

        Command::Report { observer, incarnation, seq, isolated, states } => report(l, e, observer, (incarnation, seq), isolated, states),
        Command::Faults { observer, faults } => note_faults(l, e, observer, faults),
        Command::ObserverLost { observer, incarnation } => observer_lost(l, e, observer, incarnation),
        Command::UsersFail { group, plane, gateways, context } => users_fail(l, e, &group, plane, &gateways, context.as_ref()),
        Command::Impact { group, outage, impact } => note_impact(l, e, &group, outage, impact),
        Command::TrialFailed { switchover, is_worse, after, evidence } => trial_failed(l, e, switchover, is_worse, after, evidence.as_ref()),
        Command::WayIn { group, votes } => judge_way_in(l, e, &group, votes.as_ref()),
        Command::Withdraw { group, addresses } => withdraw(l, e, &group, addresses),
        Command::HoldUsers { switchover, stage } => hold_users(l, e, switchover, stage),
        Command::Question { groups, config, why } => open_round(l, e, groups, config, why),
        Command::Ballot { question, observer, incarnation, seq, isolated, states } =>
            vote(l, e, question, observer, (incarnation, seq), isolated, states),

        Command::Decide { question, moves } => decide(l, e, question, moves),
        Command::Switch(it) => once(l, e, it.request, |l, e| switch(l, e, it)),
        Command::Propose(it) => once(l, e, it.request, |l, e| propose(l, e, it).map(Outcome::Asked)),
        Command::Intervene(it) => once(l, e, it.request, |l, e| intervene(l, e, it)),
        Command::Advance { switchover, event, question, proof, converging, note, verification } =>
            advance_switchover(l, e, switchover, Transition { event, question, proof, verification }, converging, note),
        Command::HookEnded { switchover, receipt } => hook_ended(l, e, switchover, receipt),
        Command::WakeEnded { group, waking, receipt } => wake_ended(l, e, &group, waking, receipt),
        Command::Lag { group, plane, lag_ms } => note_lag(l, &group, plane, lag_ms),
        Command::Lost { switchover, connections } => l.switchovers.note_lost(switchover, connections),

        Command::Freeze { request, by, groups, on, reason, for_ms, abort } =>
            once(l, e, request, |l, e| freeze(l, e, by, groups, OperatorChange { on, reason: reason.into(), for_ms }, abort)),
        Command::FreezeWindow { name, at, left_ms } => freeze_window(l, e, &name, at, left_ms),
        Command::Work { request, by, site, for_ms, reason } => once(l, e, request, |l, e| announce_work(l, e, &by, site, for_ms, reason)),
        Command::Drain { request, by, plane, on, reason, for_ms } =>
            once(l, e, request, |l, e| drain(l, e, by, plane, OperatorChange { on, reason: reason.into(), for_ms })),

        Command::Ask { question, moves } => request_approval(l, e, question, moves),
        Command::AskOver { ask, why } => close_obsolete_request(l, e, ask, why),
        Command::Answer { request, by, ask, approve, reason } => once(l, e, request, |l, e| answer(l, e, by, ask, approve, reason)),

        Command::Alarms { raised, cleared } => update_alarms(l, e, raised, cleared),
        Command::Acknowledge { request, by, alarm, reason } => once(l, e, request, |l, e| acknowledge(l, e, by, alarm, reason)),
        Command::Notified { target, notice } => notified(l, target, notice),
        Command::RemoveGateway { request, by, name, reason } => once(l, e, request, |l, e| remove_gateway(l, e, &by, name, reason)),
        Command::Outrank { group, above } => outrank(l, e, &group, above),

        Command::Drill(it) => once(l, e, it.request, |l, e| start_drill(l, e, it)),
        Command::AbortDrill { request, by, drill, reason } => once(l, e, request, |l, e| abort_drill(l, e, by, drill, reason)),
        Command::Scheduled { group, at, skip } => run_schedule(l, e, &group, at, skip),
        Command::CutShort { drill, why } => cut_drill_short(l, e, drill, why),
        Command::JourneyCalled { drill, passed, failure } => journey_called(l, e, drill, passed, failure),
        Command::Shift(it) => once(l, e, it.request, |l, e| begin_shift(l, e, it, Origin::Operator).map(Outcome::Shift)),
        Command::Compared { shift, epoch, compared } => shift_compared(l, e, shift, epoch, compared),
        Command::Relieve(it) => relieve(l, e, it),
        Command::Steer(it) => once(l, e, it.request, |l, e| steer_shift(l, e, it)),
        Command::Evacuate(it) => once(l, e, it.request, |l, e| begin_evacuation(l, e, it).map(Outcome::Evacuation)),
        Command::AbortEvacuation(it) => once(l, e, it.request, |l, e| abort_evacuation(l, e, it)),
        Command::SiteDrill(it) => once(l, e, it.request, |l, e| start_site_drill(l, e, it)),
        Command::Standby(news) => on_news(l, e, news),

        Command::Register { request, holder, host, planes, groups, after, gateway } =>
            once(l, e, request, |l, e| register(l, e, &holder, RegisteringProcess { host, after, gateway }, &planes, groups)),
        Command::Started { request, holder, acts, unwell, processes } =>
            once(l, e, request, |l, e| started(l, e, &holder, acts, unwell, processes)),
        Command::Return { request, holder, fences, after, resigns } =>
            once(l, e, request, |l, e| returned(l, e, &holder, &after, &resigns, fences)),
        Command::Database { request, holder, group, report, stores } =>
            once(l, e, request, |l, e| database::report(l, e, &holder, group, *report, stores)),
        Command::Rejoin { request, by, group, fork, reason } => once(l, e, request, |l, e| database::rejoin(l, e, &by, &group, fork, reason)),
        Command::Order { request, by, group, wish, reason } => once(l, e, request, |l, e| give_order(l, e, by, &group, wish, reason)),
        Command::RemoveHolder { request, by, name, reason } => once(l, e, request, |l, e| remove_holder(l, e, &by, &name, reason)),
        Command::ForgetSeats { group, seats } => forget_seats(l, e, &group, &seats),
        Command::Dissolve { group, proof } => dissolve(l, e, &group, proof),
        Command::AskDevice { device, host, fences } => ask_device(l, e, device, host, fences),
        Command::Confirm { device, host, asked, fences, said: output } => confirm(l, e, DeviceReport { device, host, asked, fences, said: output.into() }),
        Command::DeviceFailed { device, host, asked, fences, why: output } =>
            device_failed(l, e, DeviceReport { device, host, asked, fences, said: output }),
        Command::Certify { request, by, group, plane, fence, reason } =>
            once(l, e, request, |l, e| certify(l, e, &by, &group, &plane, fence, reason).map(Outcome::Asked)),
    }
}

/// Applies a request at most once. A repeated request gets the stored outcome.
fn once<T: Into<Outcome>>(
    ledger: &mut Ledger,
    entry: &mut Entry,
    request: RequestKey,
    how: impl FnOnce(&mut Ledger, &mut Entry) -> T,
) {
    if let Some(outcome) = ledger.settled.outcome(&request).cloned() {
        return entry.applied.push(Applied::Settled(request, outcome));
    }
    let earlier = request.client.and_then(|client| ledger.settled.outcome_of_key(client));
    let outcome = earlier.unwrap_or_else(|| how(ledger, entry).into().in_form(ledger.form()));
    if outcome.is_kept() {
        Arc::make_mut(&mut ledger.settled).settle(request, ledger.time, outcome.clone());
    }
    entry.applied.push(Applied::Settled(request, outcome));
}

/// Returns a refusal if `ruleset` lacks the command. It is the same refusal that a controller of
/// that older version gives.
fn refusal_if_unsupported(ruleset: u32, command: &Command) -> Option<RefusalReason> {
    let (since, why) = match command {
        Command::Reconfigure(_) => (Ruleset::V2, "unknown variant `reconfigure`"),
        Command::Upgrade(_) => (Ruleset::V9, "unknown variant `upgrade`"),
        Command::Faults { .. } => (Ruleset::V12, "unknown variant `faults`"),
        Command::UsersFail { .. } => (Ruleset::V12, "unknown variant `users-fail`"),
        Command::Impact { .. } => (Ruleset::V13, "unknown variant `impact`"),
        Command::TrialFailed { .. } => (Ruleset::V13, "unknown variant `trial-failed`"),
        Command::WayIn { .. } => (Ruleset::V13, "unknown variant `way-in`"),
        Command::Relieve(_) => (Ruleset::V12, "unknown variant `relieve`"),
        Command::RewindTime { .. } => (Ruleset::V12, "unknown variant `rewind-time`"),
        Command::Database { .. } => (Ruleset::V12, "unknown variant `database`"),
        Command::Rejoin { .. } => (Ruleset::V12, "unknown variant `rejoin`"),
        Command::Order { wish: crate::lease::OrderWish::Files(_), .. } => {
            (Ruleset::V15, "unknown variant `files`")
        }
        Command::Order { .. } => (Ruleset::V13, "unknown variant `order`"),
        Command::SiteDrill(_) => (Ruleset::V13, "unknown variant `site-drill`"),
        Command::Standby(super::StandbyNews::CutHurts { .. }) => {
            (Ruleset::V14, "unknown variant `cut-hurts`")
        }
        Command::Standby(_) => (Ruleset::V13, "unknown variant `standby`"),
        Command::Work { .. } => (Ruleset::V14, "unknown variant `work`"),
        Command::Slow { .. } => (Ruleset::V14, "unknown variant `slow`"),
        Command::Withdraw { .. } => (Ruleset::V14, "unknown variant `withdraw`"),
        Command::HoldUsers { .. } => (Ruleset::V14, "unknown variant `hold-users`"),
        Command::JourneyCalled { .. } => (Ruleset::V14, "unknown variant `journey-called`"),
        Command::WakeEnded { .. } => (Ruleset::V12, "unknown variant `wake-ended`"),
        Command::Members(_) => (Ruleset::V9, "unknown variant `members`"),
        Command::Token { change: super::TokenChange::LogOut { .. }, .. } => {
            (Ruleset::V15, "unknown variant `log-out`")
        }
        Command::Token { change, .. } if change.creates_proposer() => {
            (Ruleset::V11, "unknown variant `proposer`")
        }
        Command::Token { .. } => (Ruleset::V2, "unknown variant `token`"),
        Command::Ask { .. } => (Ruleset::V3, "unknown variant `ask`"),
        Command::AskOver { .. } => (Ruleset::V3, "unknown variant `ask-over`"),
        Command::Answer { .. } => (Ruleset::V3, "unknown variant `answer`"),
        Command::Alarms { .. } => (Ruleset::V3, "unknown variant `alarms`"),
        Command::Acknowledge { .. } => (Ruleset::V3, "unknown variant `acknowledge`"),
        Command::Notified { .. } => (Ruleset::V3, "unknown variant `notified`"),
        Command::LoginsFailed { .. } => (Ruleset::V3, "unknown variant `logins-failed`"),
        Command::RemoveGateway { .. } | Command::Outrank { .. } => {
            (Ruleset::V8, "gateways are not known yet")
        }
        Command::Register { .. }
        | Command::Started { .. }
        | Command::Return { .. }
        | Command::RemoveHolder { .. }
        | Command::ForgetSeats { .. }
        | Command::Dissolve { .. }
        | Command::AskDevice { .. }
        | Command::Confirm { .. }
        | Command::DeviceFailed { .. }
        | Command::Certify { .. } => (Ruleset::V4, "exclusive groups are not known yet"),
        // These commands exist in every ruleset, or their handlers check the ruleset.
        Command::Configure(_)
        | Command::ConfigText { .. }
        | Command::Tick { .. }
        | Command::Raise { .. }
        | Command::Report { .. }
        | Command::ObserverLost { .. }
        | Command::Question { .. }
        | Command::Ballot { .. }
        | Command::Decide { .. }
        | Command::Switch(_)
        | Command::Advance { .. }
        | Command::Freeze { .. }
        | Command::Drain { .. }
        | Command::HookEnded { .. }
        | Command::Lag { .. }
        | Command::Intervene(_)
        | Command::Drill(_)
        | Command::AbortDrill { .. }
        | Command::Scheduled { .. }
        | Command::FreezeWindow { .. }
        | Command::Propose(_)
        | Command::Lost { .. }
        | Command::CutShort { .. }
        | Command::Shift(_)
        | Command::Evacuate(_)
        | Command::AbortEvacuation(_)
        | Command::Compared { .. }
        | Command::Steer(_) => return None,
    };
    (ruleset < since.number()).then(|| RefusalReason::Unknown(why.into()))
}
