//! `biplane pending | approve | deny | alarms | ack`: approval requests and alarms.

mod several;

use std::time::{Duration, Instant};

use biplane_kernel::controller::{AlarmStatus, AskStatus};
use biplane_kernel::ledger::{AlarmKind, ApprovalState};
use biplane_model::{AlarmId, AskId, ShiftId, TeamName, nearest};

use self::several::{Answer, Selection};
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::inspect::summary;
use crate::operate::follow::{self, WaitOutcome, is_transient};
use crate::operate::{shift, switch};
use crate::output::render::{millis, printable};
use crate::output::show;
use crate::output::show::comparison::{advice, labelled};
use crate::output::table::Table;
use crate::output::terminal::Terminal;
use crate::team::TeamFilter;
use crate::{Context, block_on, output, print, print_json, typed};

/// Interval at which the command line polls the state of an approval request.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Arguments of `pending`.
#[derive(Clone, Debug, clap::Args)]
pub struct PendingArgs {
    /// Include requests that are answered or expired
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    filter: TeamFilter,
}

/// Arguments of `approve`.
#[derive(Clone, Debug, clap::Args)]
pub struct ApproveArgs {
    /// The requests, for example p120-0, or their groups
    #[arg(value_name = "ASK|GROUP", required_unless_present_any = ["team", "all"])]
    which: Vec<String>,
    /// Approve all pending requests, except those that force a switchover, override a rule or confirm fencing
    #[arg(long, conflicts_with_all = ["which", "team"])]
    all: bool,
    /// Approve the pending requests of all groups of this team instead
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>, conflicts_with = "which")]
    team: Option<TeamName>,
    /// Reason, stored in the log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Return without waiting for the result
    #[arg(long)]
    no_wait: bool,
    /// Wait for at most this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60, conflicts_with = "no_wait")]
    wait: u64,
}

/// Arguments of `deny`.
#[derive(Clone, Debug, clap::Args)]
pub struct DenyArgs {
    /// The request, for example p120-0, or its group
    #[arg(value_name = "ASK|GROUP", required_unless_present = "team")]
    which: Option<String>,
    /// Deny the pending requests of all groups of this team instead
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>, conflicts_with = "which")]
    team: Option<TeamName>,
    /// Reason, stored in the log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Arguments of `alarms`.
#[derive(Clone, Debug, clap::Args)]
pub struct AlarmsArgs {
    /// List every alarm. Otherwise a terminal shows only the first few with the same cause and kind
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    filter: TeamFilter,
}

/// Arguments of `ack`.
#[derive(Clone, Debug, clap::Args)]
pub struct AckArgs {
    /// The alarms, for example a120-0
    #[arg(value_name = "ALARM", required_unless_present_any = ["team", "all"])]
    alarm: Vec<AlarmId>,
    /// Acknowledge all open alarms, except `budget`, `unstable` and `restore`, for which that is a decision
    #[arg(long, conflicts_with_all = ["alarm", "team"])]
    all: bool,
    /// Acknowledge the open alarms of this team instead
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>, conflicts_with = "alarm")]
    team: Option<TeamName>,
    /// Note, stored in the log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

pub(crate) fn pending(args: &PendingArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let mut asks: Vec<AskStatus> = block_on(reach.show("/v1/asks"))??;
    let is_selected = args.filter.selection(&reach)?;
    asks.retain(|ask| (args.all || ask.left_ms.is_some()) && is_selected(&ask.group));
    output(context.shared.json, &asks, || ask_table(&asks))?;
    reach.shown()
}

fn ask_table(asks: &[AskStatus]) -> String {
    let mut table = Table::new(&["REQUEST", "STATE", "GROUP", "TO", "CREATED", "TIME LEFT", "WHY"]);
    for ask in asks {
        let left = ask.left_ms.map(millis).unwrap_or_default();
        let by = ask.answered.as_ref().map(|done| format!(", by {}", done.by));
        let state = format!("{}{}", ask.state, by.unwrap_or_default());
        let end = ask.why.clone().or_else(|| ask.switchover.map(|id| format!("switchover {id}")));
        let end = end.or_else(|| ask.shift.map(|id| format!("shift {id}")));
        let tries = || {
            Some(format!(
                "an approval lets {} % of the users try {}",
                ask.steps.as_ref()?.first()?,
                ask.to
            ))
        };
        let end = end.or_else(|| ask.left_ms.and_then(|_| tries()));
        let why = end.map_or_else(|| ask.cause.clone(), |end| format!("{}; {end}", ask.cause));
        let id = ask.id.to_string();
        let at = ask.at.to_string();
        table.row([id, state, ask.group.to_string(), ask.to.to_string(), at, left, why]);
    }
    if table.is_empty() {
        return "no pending approval requests\n".to_owned();
    }
    let advised = |ask: &AskStatus| {
        let mut advice = advice(ask.advice.as_ref(), ask.capacity_warning.as_deref());
        advice.extend(ask.data_loss.as_deref().map(|loss| labelled("data", loss)));
        if advice.is_empty() { advice } else { format!("\n{} ({})\n{advice}", ask.id, ask.group) }
    };
    table.render() + &asks.iter().map(advised).collect::<String>()
}

/// Finds an approval request by its id, or the pending request of a group. A fencing confirmation
/// can only be found by its id, because a group name might refer to an older request.
fn find(asks: &[AskStatus], which: &str) -> Result<AskStatus, Failure> {
    let by_id = asks.iter().find(|ask| ask.id.to_string() == which);
    let moves = |ask: &&AskStatus| ask.left_ms.is_some() && ask.certifies.is_none();
    let mut of_group: Vec<_> = asks
        .iter()
        .filter(moves)
        .filter(|ask| ask.group.as_str().eq_ignore_ascii_case(which.trim()))
        .collect();
    // Prefer failovers to shifts, and to switchovers that an operator proposed.
    of_group.sort_by_key(|ask| ask.proposed_by.is_some() || ask.steps.is_some());
    let of_group = || of_group.first().copied();
    let meant = nearest(&which.to_lowercase(), asks.iter().map(|ask| ask.group.as_str()));
    let meant = meant.filter(|meant| !which.eq_ignore_ascii_case(meant));
    let meant = meant.map(|meant| format!("; did you mean `{meant}`?")).unwrap_or_default();
    by_id.or_else(of_group).cloned().ok_or_else(|| {
        Failure::failed(
            format!(
                "there is no approval request `{which}`, and no group `{which}` with a pending one{meant}"
            ),
            "`biplane pending` lists pending requests, and with --all also earlier ones; `biplane switch` switches a group \
             without a request",
        )
    })
}

async fn read_asks(reach: &Reach) -> Result<Vec<AskStatus>, Failure> {
    Ok(reach.client.get_json("/v1/asks").await?)
}

pub(crate) fn approve(args: &ApproveArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        let [which] = &args.which[..] else {
            let selection = Selection::of(&args.which, args.team.as_ref(), args.all);
            let answer =
                Answer::Approve { wait: (!args.no_wait).then(|| Duration::from_secs(args.wait)) };
            return several::answer(&reach, selection, answer, &args.reason, context.shared.json)
                .await;
        };
        let ask = find(&read_asks(&reach).await?, which)?;
        let path = format!("/v1/asks/{}/approve", ask.id);
        reach.order(&path, &args.reason, &check_with("pending --all")).await?;
        if args.no_wait {
            return print_decision(context, &ask, "approved");
        }
        let limit = Duration::from_secs(args.wait);
        wait_for(&reach, &ask, limit, context.shared.json).await
    })?
}

/// Waits for the result of an approval: a valid fencing confirmation, or the end of the switchover.
/// Before a failover, the observers check the group again.
async fn wait_for(
    reach: &Reach,
    ask: &AskStatus,
    limit: Duration,
    json: bool,
) -> Result<Exit, Failure> {
    if ask.certifies.is_some() {
        let status = until_certified(reach, ask.id, limit).await?;
        output(json, &status, || format!("{} approved: the confirmation is now valid\n", ask.id))?;
        return Ok(Exit::Done);
    }
    if ask.steps.is_some() {
        let ask = until(reach, ask.id, limit, |ask| ask.state != ApprovalState::Open).await?;
        let Some(id) = ask.shift else {
            return Err(not_approved(ask, "see the state of the group"));
        };
        return follow_shift(reach, ask.id, id, json).await;
    }
    if !json {
        let next = if ask.proposed_by.is_some() {
            "the switchover starts"
        } else {
            "the observers check again"
        };
        print(&format!("{} approved: {next}\n", ask.id));
    }
    until_switched(reach, ask.id, limit, json).await
}

async fn follow_shift(reach: &Reach, ask: AskId, id: ShiftId, json: bool) -> Result<Exit, Failure> {
    if !json {
        print(&format!("{ask} approved: shift {id} starts\n"));
    }
    shift::until_it_rests(reach, id, json).await
}

/// Waits until an approval request is decided, and its switchover or the steps of its trial have
/// ended.
pub(crate) async fn until_switched(
    reach: &Reach,
    id: AskId,
    limit: Duration,
    json: bool,
) -> Result<Exit, Failure> {
    let began = Instant::now();
    let ask = until_decided(reach, id, limit).await?;
    if let Some(shift) = ask.shift {
        return follow_shift(reach, id, shift, json).await;
    }
    let Some(switchover) = ask.switchover.map(|id| id.to_string()) else {
        return Err(not_approved(ask, "see what prevents the switchover"));
    };
    let mut printed_steps = 0;
    let print_progress = |record: &_| {
        if !json {
            print(&switch::news(record, &mut printed_steps));
        }
    };
    let left = limit.saturating_sub(began.elapsed());
    match follow::until_ended(&reach.client, &switchover, left, print_progress).await? {
        WaitOutcome::Yes(record) => switch::ended_of(reach, &record, json).await,
        WaitOutcome::NotYet => Err(not_yet(&switchover, limit)),
    }
}

/// Waits until a request has started a switchover or a shift, or has ended without one.
async fn until_decided(reach: &Reach, id: AskId, limit: Duration) -> Result<AskStatus, Failure> {
    let is_decided = |ask: &AskStatus| {
        ask.switchover.is_some()
            || ask.shift.is_some()
            || ask.state == ApprovalState::Over
            || ask.state == ApprovalState::Denied
    };
    until(reach, id, limit, is_decided).await
}

/// Waits until a second operator has approved a fencing confirmation.
pub(crate) async fn until_certified(
    reach: &Reach,
    id: AskId,
    limit: Duration,
) -> Result<AskStatus, Failure> {
    let ask = until(reach, id, limit, |ask| ask.state != ApprovalState::Open).await?;
    if ask.state == ApprovalState::Certified {
        return Ok(ask);
    }
    Err(not_approved(ask, "see which agents the switchover waits for"))
}

/// Polls an approval request until `settled` returns true, for at most `limit`.
async fn until(
    reach: &Reach,
    id: AskId,
    limit: Duration,
    settled: fn(&AskStatus) -> bool,
) -> Result<AskStatus, Failure> {
    let began = Instant::now();
    let path = format!("/v1/asks/{id}");
    loop {
        match reach.client.get_json::<AskStatus>(&path).await {
            Ok(ask) if settled(&ask) => return Ok(ask),
            Ok(_) => {}
            Err(error) if is_transient(&error) => {}
            Err(error) => return Err(error.into()),
        }
        if began.elapsed() >= limit {
            return Err(not_yet(&id.to_string(), limit));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Builds the error for an approval request that was denied or has ended. Its advice is `next`,
/// followed by the `biplane explain` command for the group.
pub(super) fn not_approved(ask: AskStatus, next: &str) -> Failure {
    let AskStatus { id, state, why, answered, group, .. } = ask;
    let by = answered.map(|done| format!(" by {}", done.by)).unwrap_or_default();
    let why = why.map(|why| format!(": {}", printable(&why))).unwrap_or_default();
    Failure::failed(format!("{id} is {state}{by}{why}"), format!("{next}: biplane explain {group}"))
}

pub(super) fn not_yet(what: &str, limit: Duration) -> Failure {
    Failure {
        exit: Exit::Unknown,
        what: format!("{what} has not ended after {} s", limit.as_secs()),
        next: "check again: biplane pending --all".to_owned(),
    }
}

pub(crate) fn deny(args: &DenyArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        if let Some(name) = &args.team {
            let team = Selection::Team(name);
            return several::answer(&reach, team, Answer::Deny, &args.reason, context.shared.json)
                .await;
        }
        let ask = find(&read_asks(&reach).await?, args.which.as_deref().unwrap_or_default())?;
        let path = format!("/v1/asks/{}/deny", ask.id);
        reach.order(&path, &args.reason, &check_with("pending --all")).await?;
        print_decision(context, &ask, "denied")
    })?
}

fn print_decision(context: &Context, ask: &AskStatus, what: &str) -> Result<Exit, Failure> {
    let value = serde_json::json!({ "ask": ask.id, "group": ask.group, "answer": what });
    output(context.shared.json, &value, || format!("{} {what}: {}\n", ask.id, ask.group))?;
    Ok(Exit::Done)
}

pub(crate) fn alarms(args: &AlarmsArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let mut alarms: Vec<AlarmStatus> = block_on(reach.show("/v1/alarms"))??;
    let mut footer = String::new();
    if let Some(team) = &args.filter.team {
        // Fails if the name is misspelt.
        args.filter.selection(&reach).map(drop)?;
        let general = alarms.iter().filter(|it| it.team.is_none() && it.group.is_none()).count();
        if general > 0 {
            footer = format!("{general} more about the cluster or its sites: `biplane alarms`\n");
        }
        alarms.retain(|alarm| alarm.team.as_ref() == Some(team));
    }
    output(context.shared.json, &alarms, || {
        let found = summary::fetch(&reach, summary::scope(None, &args.filter), reach.is_stale());
        let causes = found.map(|it| it.problems).unwrap_or_default();
        show::alarms(&alarms, &causes, args.all || Terminal::of_stdout().is_none()) + &footer
    })?;
    reach.shown()
}

pub(crate) fn acknowledge(args: &AckArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let [id] = args.alarm[..] else {
        let selection = Selection::of(&args.alarm, args.team.as_ref(), args.all);
        return block_on(several::acknowledge(
            &reach,
            selection,
            &args.reason,
            context.shared.json,
        ))?;
    };
    let open: Vec<AlarmStatus> = block_on(reach.client.get_json("/v1/alarms"))??;
    let opens = open.iter().any(|alarm| alarm.id == id && alarm.kind == AlarmKind::Budget);
    let path = format!("/v1/alarms/{id}/ack");
    block_on(reach.order(&path, &args.reason, &check_with("alarms")))??;
    if context.shared.json {
        print_json(&serde_json::json!({ "alarm": id, "acknowledged": true }))?;
    } else {
        let then = if opens {
            "a new budget has started, and groups that waited for it can fail over automatically again"
        } else {
            "the alarm ends when its cause is gone"
        };
        print(&format!("{id} acknowledged: {then}\n"));
    }
    Ok(Exit::Done)
}

/// Returns the advice for a request whose outcome is unknown.
pub(super) fn check_with(list: &str) -> String {
    format!("`biplane {list}` shows it; it is safe to repeat the command")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_table_shows_state_cause_and_time_left() {
        let ask = |state: &str, more: serde_json::Value| -> AskStatus {
            let mut ask = serde_json::json!({
                "id": "p7-0", "group": "shop", "to": "west", "base": "1.3",
                "cause": "web is down on east", "at": 951_827_696_789_u64, "state": state,
            });
            let more = more.as_object().unwrap().clone();
            ask.as_object_mut().unwrap().extend(more);
            serde_json::from_value(ask).unwrap()
        };
        let open = ask("open", serde_json::json!({ "left_ms": 61_000 }));
        let text = ask_table(&[open]);
        assert!(text.contains("p7-0     open") && text.contains("1 min 1 s"), "{text}");
        let over = ask("over", serde_json::json!({ "why": "it has expired" }));
        assert!(ask_table(&[over]).contains("down on east; it has expired"));
        assert_eq!(ask_table(&[]), "no pending approval requests\n");
    }
}
