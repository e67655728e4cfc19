//! `biplane switch`: starts a switchover and follows it, or confirms that a plane is fenced.

use std::cell::Cell;
use std::time::Duration;

use biplane_api::client::{ApiError, ApiResponse};
use biplane_api::{AcceptedBody, AskedBody, CertifyBody, SwitchBody};
use biplane_kernel::controller::{GroupStatus, OnLoss, Plan, SwitchKind, SwitchoverRecord};
use biplane_kernel::switchover::{AcceptedLoss, Hook, State, Step};
use biplane_model::{
    Epoch, GroupName, PlaneName, ReasonKind, RuleName, TeamName, VerificationResult,
};
use biplane_runtime::clock::Clock;
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::approvals;
use crate::operate::follow::{self, WaitOutcome};
use crate::operate::team::{self, TeamSwitch};
use crate::output::{render, show};
use crate::{Context, block_on, output, print, print_json, typed};

/// Default for `biplane switch --wait`, in seconds.
const WAIT: u64 = 60;

/// Arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct SwitchArgs {
    /// The group to switch
    #[arg(value_parser = typed::name::<GroupName>, required_unless_present = "team")]
    group: Option<GroupName>,
    /// Switch all groups of this team instead
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>, requires = "to",
        conflicts_with_all = ["group", "accept_loss", "host_is_off", "certify_fenced", "epoch", "key"])]
    team: Option<TeamName>,
    /// Target plane. Required with `--forced` and `--team` [default: the other plane]
    #[arg(long, value_name = "PLANE", value_parser = typed::name::<PlaneName>)]
    to: Option<PlaneName>,
    /// Switch without prechecks. The record lists what was skipped
    #[arg(long)]
    forced: bool,
    /// With `--forced`, for an exclusive group whose target is behind: accept the loss of up to this much recent data (12s,
    /// 2m, any). Rows may then name files that are missing or incomplete
    #[arg(long, value_name = "TIME", requires = "forced")]
    accept_loss: Option<AcceptedLoss>,
    /// With `--forced`, for a database without a guarantee: confirm that the old primary's host is off. If it is only cut
    /// off, both planes write
    #[arg(long, requires = "forced")]
    host_is_off: bool,
    /// Ignore this safety rule. The record says so. Repeat the option for more rules
    #[arg(long = "override", value_name = "RULE", value_parser = typed::name::<RuleName>)]
    overrides: Vec<RuleName>,
    /// Ask a second person to approve first. The switchover starts when they do
    #[arg(long, conflicts_with = "dry_run")]
    with_approval: bool,
    /// Do not switch. Confirm that the service no longer runs on any host of this plane, so that the waiting switchover can
    /// continue. A second person must approve
    #[arg(long, value_name = "PLANE", value_parser = typed::name::<PlaneName>,
        conflicts_with_all = ["to", "forced", "dry_run", "epoch", "key", "overrides", "with_approval"])]
    certify_fenced: Option<PlaneName>,
    /// Confirm only this fence: the log index that `biplane status --json` shows [default: the current fence]
    #[arg(long, value_name = "INDEX", requires = "certify_fenced")]
    fence: Option<u64>,
    /// Show what would happen, without doing it
    #[arg(long)]
    dry_run: bool,
    /// Fail if the route has another epoch
    #[arg(long, value_name = "E")]
    epoch: Option<Epoch>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Idempotency key: a command that is repeated with the same key runs once [default: a new key]
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
    /// Start the switchover and return at once
    #[arg(long)]
    no_wait: bool,
    /// Follow the switchover for at most this many seconds [default: 60, after any waking of the target; not followed with `--with-approval`]
    #[arg(long, value_name = "SECONDS", conflicts_with = "no_wait")]
    wait: Option<u64>,
}

/// The `--json` output for a switchover that is not followed.
#[derive(Debug, Serialize)]
struct Started<'a> {
    switchover: &'a str,
    repeated: bool,
    url: String,
    idempotency_key: &'a str,
}

/// Starts the switchover, follows it and reports the result.
pub(crate) fn run(args: SwitchArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let Some(group) = args.group.clone() else { return switch_team(&args, context, &reach) };
    match args.certify_fenced.clone() {
        Some(plane) => block_on(certify(args, group, plane, context, &reach))?,
        None => block_on(switch(args, &group, context, &reach))?,
    }
}

impl SwitchArgs {
    fn body(&self, epoch: Option<Epoch>) -> SwitchBody {
        SwitchBody {
            to: self.to.clone(),
            kind: if self.forced { SwitchKind::Forced } else { SwitchKind::Planned },
            dry_run: self.dry_run,
            epoch,
            accept_loss: self.accept_loss.map(|loss| loss.to_string()),
            host_is_off: self.host_is_off,
            overrides: self.overrides.iter().cloned().collect(),
            reason: self.reason.clone(),
        }
    }
}

fn switch_team(args: &SwitchArgs, context: &Context, reach: &Reach) -> Result<Exit, Failure> {
    let (name, to) =
        args.team.as_ref().zip(args.to.clone()).expect("clap requires both without a group");
    let wait = (!args.no_wait).then(|| Duration::from_secs(args.wait.unwrap_or(WAIT)));
    let wish = TeamSwitch { to, body: args.body(None), with_approval: args.with_approval, wait };
    block_on(team::switch(reach, name, &wish, context.shared.json))?
}

/// Returns the plane that must be fenced before the group can continue, if any.
async fn fenced_plane(reach: &Reach, group: &GroupName) -> Option<PlaneName> {
    let status: GroupStatus = reach.client.get_json(&format!("/v1/groups/{group}")).await.ok()?;
    Some(status.lease?.fence?.plane)
}

/// Requests a second operator's approval that `plane` is fenced, and waits for it unless
/// `--no-wait` is given.
async fn certify(
    args: SwitchArgs,
    group: GroupName,
    plane: PlaneName,
    context: &Context,
    reach: &Reach,
) -> Result<Exit, Failure> {
    let SwitchArgs { fence, reason, no_wait, wait, .. } = args;
    let path = format!("/v1/groups/{group}/certify-fenced");
    let body = CertifyBody { plane: plane.clone(), fence, reason };
    let sent = reach.client.post_json::<_, AskedBody>(&path, &body, None).await;
    if sent.as_ref().is_err_and(|error| error.status() == Some(409))
        && let Some(fenced) = fenced_plane(reach, &group).await.filter(|fenced| *fenced != plane)
    {
        return Err(Failure::failed(
            format!("{group} waits for the fence of {fenced}, not of {plane}"),
            format!("if the service runs on no host of {fenced}, use --certify-fenced {fenced}"),
        ));
    }
    let next = "`biplane pending` shows it; it is safe to repeat the command";
    let AskedBody { ask, url } = sent.map_err(|error| Failure::unsettled(error, next))?.body;
    let json = context.shared.json;
    if !json {
        print(&awaits_approval(&ask));
    }
    if no_wait {
        if json {
            print_json(&AskedBody { ask, url: reach.url(&url) })?;
        }
        return Ok(Exit::Done);
    }
    let status =
        approvals::until_certified(reach, ask, Duration::from_secs(wait.unwrap_or(WAIT))).await?;
    if json {
        print_json(&status)?;
    } else {
        let by = status.answered.map(|done| format!(", approved by {}", done.by));
        print(&format!("{plane} is confirmed as fenced for {group}{}\n", by.unwrap_or_default()));
    }
    Ok(Exit::Done)
}

async fn switch(
    args: SwitchArgs,
    group: &GroupName,
    context: &Context,
    reach: &Reach,
) -> Result<Exit, Failure> {
    let path = format!("/v1/groups/{group}/switch");
    let json = context.shared.json;
    let body = args.body(expected_epoch(&args, group, reach, json).await?);
    let key = args.key.unwrap_or_else(fresh_key);
    if args.dry_run {
        let plan: ApiResponse<Plan> = reach.client.post_json(&path, &body, None).await?;
        output(json, &plan.body, || show::plan(&plan.body))?;
        return Ok(if plan.body.obstacles.is_empty() { Exit::Done } else { Exit::Failed });
    }
    if args.with_approval {
        let limit = args.wait.map(Duration::from_secs);
        return propose(reach, group, (&body, &key), limit, json).await;
    }
    let answer: ApiResponse<AcceptedBody> = reach
        .client
        .post_json(&path, &body, Some(&key))
        .await
        .map_err(|error| unsettled(error, reach, &key))?;
    let AcceptedBody { switchover, repeated, url } = answer.body;
    let url = reach.url(&url);
    if args.no_wait {
        let started = Started { switchover: &switchover, repeated, url, idempotency_key: &key };
        if json {
            print_json(&started)?;
        } else {
            print(&format!("switchover {switchover} started: biplane explain {switchover}\n"));
            let path = format!("/v1/switchovers/{switchover}");
            // Ignore a failure to read the record: the switchover has started regardless.
            if let Ok(record) = reach.client.get_json::<SwitchoverRecord>(&path).await {
                warn(json, &record.passed_over);
            }
        }
        return Ok(Exit::Done);
    }
    let mut printed_steps = 0;
    let waking = Cell::new(false);
    let mut print_progress = |record: &SwitchoverRecord| {
        waking.set(waking.get() || is_waking(record));
        if !json {
            if printed_steps == 0 {
                warn(json, &record.passed_over);
            }
            print(&news(record, &mut printed_steps));
        }
    };
    let wait = args.wait.unwrap_or(WAIT);
    let limit = Duration::from_secs(wait);
    let outcome = loop {
        let outcome =
            follow::until_ended(&reach.client, &switchover, limit, &mut print_progress).await?;
        // The cluster limits a waking, which may take longer than the default wait.
        if !(waking.take() && args.wait.is_none() && matches!(outcome, WaitOutcome::NotYet)) {
            break outcome;
        }
    };
    match outcome {
        WaitOutcome::Yes(record) => ended_of(reach, &record, json).await,
        WaitOutcome::NotYet => Err(Failure {
            exit: Exit::Unknown,
            what: format!("switchover {switchover} has not ended after {wait} s"),
            next: format!("check again: biplane explain {switchover} (GET {url})"),
        }),
    }
}

/// Returns whether the switchover waits for its target to wake.
fn is_waking(record: &SwitchoverRecord) -> bool {
    let last = record.steps.iter().rfind(|it| it.step != Step::LeaderChanged);
    last.is_some_and(|it| it.step == Step::Waking)
}

/// Runs the client-side checks, and returns the epoch on which the switchover is conditional:
/// `--epoch`, or else that of the current route.
async fn expected_epoch(
    args: &SwitchArgs,
    group: &GroupName,
    reach: &Reach,
    json: bool,
) -> Result<Option<Epoch>, Failure> {
    if args.forced && args.to.is_none() {
        // Without an explicit target, a repeated command, or the same one from a colleague, would
        // send users back to the failed plane.
        return Err(Failure::usage(
            "--forced does not check the target, so it needs --to PLANE",
            format!(
                "biplane switch {group} --to PLANE --forced; `biplane status` lists the planes"
            ),
        ));
    }
    let before = group_now(reach, group).await?;
    // With `--key`, the command may be a retry of the unfinished switchover. The cluster recognises
    // a retry, so do not refuse it here.
    if args.to.is_none()
        && args.key.is_none()
        && args.epoch.is_none_or(|epoch| epoch == before.epoch)
    {
        refuse_if_unfinished(&before)?;
    }
    if args.dry_run {
        return Ok(args.epoch);
    }
    warn(json, &silent_agent_warnings(&before));
    warn(json, &show::database::warnings(&before));
    Ok(args.epoch.or(Some(before.epoch)))
}

/// Refuses a switch without `--to` while a switchover is unfinished. A colleague may have just
/// moved the group, and a switch to "the other plane" would move it back.
fn refuse_if_unfinished(before: &GroupStatus) -> Result<(), Failure> {
    let GroupStatus { name, plane, switchover: Some(id), .. } = before else { return Ok(()) };
    Err(Failure::failed(
        format!("{name} has an unfinished switchover, {id}, and its route leads to {plane} now"),
        format!("see that switchover: biplane explain {id}; or name the target: --to PLANE"),
    ))
}

/// Requests the approval of a second operator. If `limit` is set, waits for the switchover.
async fn propose(
    reach: &Reach,
    group: &GroupName,
    (body, key): (&SwitchBody, &str),
    limit: Option<Duration>,
    json: bool,
) -> Result<Exit, Failure> {
    let path = format!("/v1/groups/{group}/propose");
    let sent = reach.client.post_json::<_, AskedBody>(&path, body, Some(key)).await;
    let AskedBody { ask, url } = sent.map_err(|error| unsettled(error, reach, key))?.body;
    if !json {
        print(&awaits_approval(&ask));
    }
    match limit {
        Some(limit) => approvals::until_switched(reach, ask, limit, json).await,
        None => {
            if json {
                print_json(&AskedBody { ask, url: reach.url(&url) })?;
            }
            Ok(Exit::Done)
        }
    }
}

/// Formats the line that announces a new approval request.
pub(crate) fn awaits_approval(ask: &impl std::fmt::Display) -> String {
    format!("{ask}: another person must approve it with `biplane approve {ask}`\n")
}

/// Reports how a switchover ended, and which agents may still run the service.
pub(crate) async fn ended_of(
    reach: &Reach,
    record: &SwitchoverRecord,
    json: bool,
) -> Result<Exit, Failure> {
    let exit = ended(record, json);
    warn(json, &stale_route_warnings(record));
    // Ignore a failure to read the group: the result is already final.
    if record.handover.enforcement.is_some()
        && let Ok(status) = group_now(reach, &record.group).await
    {
        warn(json, &unreturned(&status));
    }
    exit
}

async fn group_now(reach: &Reach, group: &GroupName) -> Result<GroupStatus, Failure> {
    Ok(reach.client.get_json(&format!("/v1/groups/{group}")).await?)
}

/// Returns warnings about unresponsive agents on the active plane, which will not receive the order
/// to stop.
fn silent_agent_warnings(status: &GroupStatus) -> Vec<String> {
    // A guard process stops a database when its lease ends.
    let lease =
        status.lease.iter().filter(|it| status.database.is_none() || it.on_loss == OnLoss::Keep);
    let holders = lease.flat_map(|lease| &lease.holders);
    let silent = holders.filter(|holder| holder.plane == status.plane);
    silent
        .filter_map(|holder| {
            let silent = Duration::from_millis(holder.silent_ms?);
            Some(format!(
                "agent {} on {} has not responded for {}: {} may still run there, and this switchover does not stop it",
                holder.name,
                holder.host,
                render::duration(silent),
                status.name
            ))
        })
        .collect()
}

/// Returns warnings about agents that never confirmed, after a switchover, that they stopped the
/// service.
fn unreturned(status: &GroupStatus) -> Vec<String> {
    let left = status.lease.iter().flat_map(|lease| &lease.unreturned);
    left.map(|left| {
        format!(
            "agent {} on {} never confirmed that it has stopped {}: make sure that it no longer runs there (`biplane alarms`)",
            left.name, left.host, status.name
        )
    })
    .collect()
}

/// Returns warnings about controllers and gateways that had not adopted the new route when the
/// switchover ended.
fn stale_route_warnings(record: &SwitchoverRecord) -> Vec<String> {
    let SwitchoverRecord { from, to, converging, .. } = record;
    let done = record.state == State::Done;
    let late = converging.iter().zip(record.reasons.list("converging", converging));
    let late = late.filter(|_| done).map(|(who, reason)| {
        let controller = reason.field_of(ReasonKind::Member, "name");
        let who = controller.as_ref().map_or_else(|| who.clone(), |name| format!("controller {name}"));
        let (what, alarm) = if controller.is_some() {
            ("its DNS server may still send users to", "dns-behind")
        } else {
            ("its users may still be on", "gateway-behind or gateway-lost")
        };
        format!(
            "{who} does not use {to} yet: {what} {from}. If this lasts, `biplane alarms` shows it ({alarm})"
        )
    });
    late.collect()
}

pub(super) fn warn(json: bool, warnings: &[String]) {
    for warning in warnings.iter().filter(|_| !json) {
        crate::eprint_line(&show::comparison::labelled("warning", warning));
    }
}

/// Generates a random idempotency key.
pub(super) fn fresh_key() -> String {
    hex::encode(&Clock.entropy()[..16])
}

/// Converts an API error. For an unknown outcome, the advice gives the URL to check and the key
/// that makes a retry safe.
fn unsettled(error: ApiError, reach: &Reach, key: &str) -> Failure {
    let ApiError::UnknownOutcome { why, settle } = error else { return error.into() };
    Failure {
        exit: Exit::Unknown,
        what: format!("{why}: the switchover may or may not have started"),
        next: format!(
            "check GET {} (`biplane explain last`), or repeat the command with --key {key}",
            reach.url(&settle)
        ),
    }
}

/// Formats the steps that have not been printed yet. `told` counts the printed ones and is updated.
pub(crate) fn news(record: &SwitchoverRecord, printed_steps: &mut usize) -> String {
    let mut text = String::new();
    if *printed_steps == 0 {
        let SwitchoverRecord { id, group, from, to, kind, .. } = record;
        text = format!("switchover {id}: {group} from {from} to {to}, {kind}\n");
    }
    let started = record.steps.first().map(|step| step.at).unwrap_or_default();
    for step in record.steps.iter().skip(*printed_steps) {
        let after = render::duration(step.at.since(started));
        text.push_str(&format!("  {:<12} +{after}\n", render::printable(step.word())));
    }
    *printed_steps = record.steps.len();
    text
}

pub(crate) fn ended(record: &SwitchoverRecord, json: bool) -> Result<Exit, Failure> {
    if json {
        print_json(record)?;
    }
    check_done(record)?;
    if !json {
        let SwitchoverRecord { group, to, .. } = record;
        let epoch = record.epoch.map_or_else(String::new, |epoch| format!(", epoch {epoch}"));
        print(&format!("{group} is on {to}{epoch}\n"));
        if let Some(data) = &record.handover.data {
            print(&show::comparison::labelled("data lost", &show::database::loss(data)));
        }
        let verification = record.impact.verification.as_ref();
        if let Some(found) = verification.filter(|it| it.result == VerificationResult::Unverified) {
            print(&format!("route changed, not verified\n{}", show::readiness::unproven(found)));
        }
    }
    Ok(Exit::Done)
}

/// Fails unless an ended switchover has moved the group, and no path to it is broken.
pub(super) fn check_done(record: &SwitchoverRecord) -> Result<(), Failure> {
    let SwitchoverRecord { id, state, outcome, group, to, .. } = record;
    let outcome = render::printable(outcome);
    if *state != State::Done {
        let what = format!("switchover {id} {}: {outcome}", record.result());
        return Err(Failure::failed(what, advice_after_failure(record)));
    }
    if record.impact.verification.as_ref().is_some_and(|it| it.is_broken()) {
        let next = format!("the route stays on {to}; `biplane ready {group}` says what to repair");
        return Err(Failure::failed(
            format!("switchover {id} {}: {outcome}", record.result()),
            next,
        ));
    }
    Ok(())
}

/// Returns what an operator can do about a switchover that has not succeeded, the most useful first.
fn advice_after_failure(record: &SwitchoverRecord) -> String {
    use ReasonKind::{
        CatchUpTimedOut, DatabaseCatchUpTimedOut, HoldTargetLacksData, PrecheckFailed,
        PrecheckUnreachable, TargetNotUp,
    };
    let SwitchoverRecord { id, state, group, to, .. } = record;
    let outcome = record.reasons.reason("outcome", &record.outcome);
    let is_stuck = *state == State::Stuck;
    let is_exclusive = record.handover.enforcement.is_some();
    let forced = format!("biplane switch {group} --to {to} --forced");
    let mut advice = Vec::new();
    // A stuck switchover that waits for data has advice of its own in its outcome.
    let lacks_data = [HoldTargetLacksData, CatchUpTimedOut, DatabaseCatchUpTimedOut];
    if lacks_data.into_iter().any(|it| outcome.is_kind(it) || (!is_stuck && outcome.mentions(it))) {
        let when = match record.handover.hooks.iter().find(|it| it.hook == Hook::Replication) {
            Some(note) if note.lag_ms.is_none() => "the hook `replication` works".to_owned(),
            _ => format!("{to} has the data (`biplane ready {group}` says what is missing)"),
        };
        advice.push(format!(
            "switch again when {when}, or accept the data loss: {forced} --accept-loss TIME (or any)"
        ));
    }
    if is_stuck {
        advice.push(format!("fix the cause, then retry: biplane switchover retry {id}"));
    } else if outcome.mentions(PrecheckUnreachable) {
        advice.push(format!(
            "`biplane ready {group}` says what to repair; to switch anyway: {forced}"
        ));
    } else if outcome.mentions(PrecheckFailed) && !is_exclusive {
        advice.push(format!("`biplane ready {group}` says what to repair; if you are sure that {to} works, skip the prechecks: {forced}"));
    }
    if is_exclusive && outcome.mentions(TargetNotUp) {
        advice.push(format!(
            "the health checks of {group} must pass on {to} while its service is on standby there: see `services` in the \
             cluster file, or use --forced"
        ));
    }
    advice.push(format!("see the full record: biplane explain {id}"));
    advice.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(state: &str, steps: usize) -> SwitchoverRecord {
        let steps: Vec<_> = ["planned", "routed", "verified"][..steps]
            .iter()
            .enumerate()
            .map(|(n, step)| serde_json::json!({"step": step, "at": 100 + 15 * n, "wall": 0}))
            .collect();
        serde_json::from_value(serde_json::json!({
            "id": "s9-0", "group": "shop", "from": "east", "to": "west", "kind": "planned",
            "state": state, "base": "1.7", "epoch": "1.8", "by": "admin", "cause": "", "ballots": {},
            "skipped": [], "steps": steps, "converging": [], "outcome": "west went down",
        }))
        .unwrap()
    }

    #[test]
    fn each_step_is_printed_once() {
        let mut reported = 0;
        let first = news(&record("routing", 1), &mut reported);
        assert_eq!(
            first,
            "switchover s9-0: shop from east to west, planned\n  planned      +0 ms\n"
        );
        assert_eq!(news(&record("routing", 1), &mut reported), "");
        let rest = news(&record("done", 3), &mut reported);
        assert_eq!(rest, "  routed       +15 ms\n  verified     +30 ms\n");
    }

    #[test]
    fn only_a_done_switchover_exits_with_success() {
        assert_eq!(ended(&record("done", 3), false), Ok(Exit::Done));
        for state in ["undone", "stuck", "overtaken"] {
            let failure = ended(&record(state, 2), false).unwrap_err();
            assert_eq!(failure.exit, Exit::Failed);
            assert!(failure.what.contains("west went down"), "{failure}");
        }
    }

    #[test]
    fn idempotency_keys_are_unique() {
        let key = fresh_key();
        assert_eq!(key.len(), 32);
        assert_ne!(key, fresh_key());
    }

    #[test]
    fn advice_follows_the_kind_of_the_outcome_whatever_its_words() {
        use biplane_model::{Reasons, reasons};

        for (outcome, flags) in [
            (reasons::precheck_failed(&"web", &"down", &"west"), "--forced; see"),
            (reasons::precheck_unreachable(&"west", &"no gateway"), "to switch anyway"),
            (reasons::hold_target_lacks_data(&"it is behind"), "--forced --accept-loss"),
            (
                reasons::catch_up_timed_out(&9_u64, &"it is behind", &1_u64),
                "--forced --accept-loss",
            ),
        ] {
            let reworded = SwitchoverRecord {
                reasons: Reasons::of("outcome", &outcome),
                ..record("undone", 1)
            };
            let of_older = SwitchoverRecord { outcome: outcome.legacy(), ..record("undone", 1) };
            let advice = advice_after_failure(&reworded);
            assert!(advice.contains(flags), "{advice}");
            assert_eq!(advice_after_failure(&of_older), advice);
        }
        assert!(!advice_after_failure(&record("undone", 1)).contains("--forced"));
    }

    #[test]
    fn endings_that_call_for_the_same_action_have_one_word() {
        use VerificationResult::{Broken, Unverified, Verified};

        for (state, result, step, word) in [
            ("done", Unverified, "unverified", "not verified"),
            ("done", Verified, "accepted", "not verified"),
            ("done", Broken, "broken", "needs attention"),
            ("stuck", Unverified, "stuck", "needs attention"),
            ("undone", Broken, "undone", "cancelled"),
            ("overtaken", Unverified, "overtaken", "cancelled"),
        ] {
            let mut record = record(state, 1);
            record.steps[0].step = step.into();
            record.impact.verification.get_or_insert_default().result = result;
            assert_eq!([record.result(), record.steps[0].word()], [word; 2]);
        }
        assert_eq!(record("done", 3).result(), "done");
    }

    #[test]
    fn late_controller_is_called_a_controller() {
        let late = SwitchoverRecord { converging: vec!["member a".into()], ..record("done", 3) };
        assert!(stale_route_warnings(&late)[0].starts_with("controller a does not use west yet"));
    }
}
