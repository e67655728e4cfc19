//! `biplane evacuate`: switches all groups away from a plane, tracked in a single record.

use std::time::Duration;

use biplane_api::{EvacuateBody, EvacuationBegun, EvacuationPlan, MoveOrder};
use biplane_kernel::controller::{Overview, SwitchoverRecord};
use biplane_kernel::ledger::Evacuation;
use biplane_kernel::switchover::State;
use biplane_model::{EvacuationId, GroupName, PlaneName, VerificationResult};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::inspect::dependencies::callee_words;
use crate::operate::follow::{self, PollTarget};
use crate::operate::freeze::{in_ms, span_or_zero};
use crate::output::render::{listed, millis, printable};
use crate::output::show::comparison::labelled;
use crate::{Context, block_on, output, print, typed};

/// Interval at which the command line polls a running evacuation.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Advice for a request whose outcome is unknown.
const CHECK: &str = "`biplane evacuate` shows the last evacuation; only one runs at a time";

/// Arguments of `biplane evacuate`.
#[derive(Clone, Debug, clap::Args)]
pub struct EvacuateArgs {
    /// The plane to evacuate. Without one, the command shows the last evacuation
    #[arg(value_parser = typed::name::<PlaneName>)]
    plane: Option<PlaneName>,
    /// How many groups switch at the same time [default: 10]
    #[arg(long, value_name = "COUNT")]
    at_once: Option<u32>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Show which groups would switch and which would stay, without doing it
    #[arg(long, requires = "plane", conflicts_with = "no_wait")]
    dry_run: bool,
    /// Start the evacuation and return at once
    #[arg(long)]
    no_wait: bool,
    /// Start no further switchover. Running ones finish
    #[arg(long, conflicts_with_all = ["plane", "at_once", "no_wait", "dry_run", "watch"])]
    abort: bool,
    /// Stop if users are served worse, until this long after the last switchover. 0s never stops [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = span_or_zero, requires = "plane")]
    watch: Option<Duration>,
    /// Return all groups of the last evacuation, and allow its plane again
    #[arg(long, conflicts_with_all = ["plane", "at_once", "abort", "dry_run", "watch"])]
    back: bool,
}

pub(crate) fn run(args: EvacuateArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    block_on(follow(&reach, args, context.shared.json))?
}

async fn follow(reach: &Reach, args: EvacuateArgs, json: bool) -> Result<Exit, Failure> {
    let EvacuateArgs { plane, at_once, reason, dry_run, no_wait, abort, watch, back } = args;
    if back {
        return go_back(reach, &reason, no_wait, json).await;
    }
    if abort {
        reach.order("/v1/evacuations/abort", &reason, CHECK).await?;
    }
    let Some(plane) = plane else {
        let kept: Vec<Evacuation> = reach.client.get_json("/v1/evacuations").await?;
        let next = "name the plane to evacuate: biplane evacuate PLANE";
        let last =
            kept.first().ok_or_else(|| Failure::failed("no plane has been evacuated yet", next))?;
        output(json, last, || words(last))?;
        return Ok(Exit::Done);
    };
    let path = format!("/v1/planes/{plane}/evacuate");
    let body = EvacuateBody { at_once, watch_ms: in_ms(watch), dry_run, reason };
    if dry_run {
        let plan = reach.client.post_json::<_, EvacuationPlan>(&path, &body, None).await?.body;
        output(json, &plan, || plan_words(&plan) + &advice_words(&plan.advice))?;
        let free = plan.stay.is_empty() && plan.obstacles.is_empty();
        return Ok(if free { Exit::Done } else { Exit::Failed });
    }
    let sent = reach.client.post_json::<_, EvacuationBegun>(&path, &body, None).await;
    let EvacuationBegun { evacuation, url } =
        sent.map_err(|error| Failure::unsettled(error, CHECK))?.body;
    if no_wait {
        let begun = EvacuationBegun { evacuation, url: reach.url(&url) };
        output(json, &begun, || format!("{evacuation} started: `biplane evacuate` shows it\n"))?;
        return Ok(Exit::Done);
    }
    let last =
        until_over(reach, evacuation, watch.is_some() || has_users(reach).await, json).await?;
    output(json, &last, || words(&last))?;
    judge(reach, &last, json).await
}

/// Empties a plane, and fails unless all groups have left it and are served.
pub(super) async fn evacuate_now(
    reach: &Reach,
    plane: &PlaneName,
    reason: &str,
    json: bool,
) -> Result<(), Failure> {
    let body =
        EvacuateBody { at_once: None, watch_ms: None, dry_run: false, reason: reason.to_owned() };
    let path = format!("/v1/planes/{plane}/evacuate");
    let sent = reach.client.post_json::<_, EvacuationBegun>(&path, &body, None).await;
    let id = sent.map_err(|error| Failure::unsettled(error, CHECK))?.body.evacuation;
    let last = until_over(reach, id, has_users(reach).await, json).await?;
    judge(reach, &last, json).await?;
    if !json {
        print(&format!("{id}: all groups have left {plane}\n"));
    }
    Ok(())
}

/// Without users, there is nothing to wait for after the last switchover.
async fn has_users(reach: &Reach) -> bool {
    let overview = reach.client.get_json::<Overview>("/v1/overview").await;
    overview.is_ok_and(|it| it.users.values().any(|rates| rates.per_minute > 0))
}

async fn judge(reach: &Reach, last: &Evacuation, json: bool) -> Result<Exit, Failure> {
    let (evacuation, plane, stay) = (last.id, &last.plane, last.left.len());
    if let Some(why) = &last.stopped {
        let next = if last.moved.is_empty() {
            "repair the other plane; `biplane drill site` tests it in steps"
        } else {
            "`biplane evacuate --back` returns the other groups; to leave anyway, add --watch 0s"
        };
        return Err(Failure::failed(
            format!("{evacuation} has stopped: {}", printable(&why.to_string())),
            next,
        ));
    }
    let broken = print_unverified(reach, evacuation, json).await;
    if stay == 0 && broken > 0 {
        let what =
            format!("{broken} groups have left {plane}, but not all of their users are served");
        return Err(Failure::failed(what, "`biplane ready` says what to repair"));
    }
    let Some(group) = last.left.keys().next() else { return Ok(Exit::Done) };
    let what = match stay {
        1 => format!("{group} stays on {plane}"),
        _ => format!("{stay} groups stay on {plane}"),
    };
    let next = format!(
        "`biplane switch {group} --dry-run` says why {group} stays, and what would move it anyway"
    );
    Err(Failure::failed(what, next))
}

async fn go_back(reach: &Reach, reason: &str, no_wait: bool, json: bool) -> Result<Exit, Failure> {
    let kept: Vec<Evacuation> = reach.client.get_json("/v1/evacuations").await?;
    if kept.first().is_none_or(|last| last.departed().next().is_none() && last.ended.is_some()) {
        let next = "`biplane switch GROUP` moves a single group";
        return Err(Failure::failed("no evacuation has left a group to return", next));
    }
    reach.order("/v1/evacuations/back", reason, CHECK).await?;
    let mut last: Evacuation = reach.client.get_json("/v1/evacuations/last").await?;
    if !no_wait {
        last = until_over(reach, last.id, false, json).await?;
    }
    output(json, &last, || words(&last))?;
    if last.not_returned.is_empty() {
        return Ok(Exit::Done);
    }
    let what = format!("{} did not return to {}", listed(last.not_returned.keys()), last.plane);
    Err(Failure::failed(what, "`biplane ready` says what to repair; then repeat the command"))
}

/// Prints the evacuation's finished switchovers that were not verified. Returns the number whose
/// verification found a broken path.
async fn print_unverified(reach: &Reach, id: EvacuationId, json: bool) -> usize {
    // The evacuation has already ended, so failing to read the records is not an error.
    let records: Vec<SwitchoverRecord> =
        reach.client.get_json("/v1/switchovers").await.unwrap_or_default();
    let mut broken = 0;
    for record in records.iter().filter(|it| it.evacuation == Some(id) && it.state == State::Done) {
        let doubted = record
            .impact
            .verification
            .as_ref()
            .filter(|it| it.result != VerificationResult::Verified);
        let Some(found) = doubted else { continue };
        broken += usize::from(found.is_broken());
        if !json {
            print(&format!("{}: {}\n", record.group, printable(&record.outcome)));
        }
    }
    broken
}

/// Polls an evacuation until no group moves, and with `awaits_watch` until its watch is over.
async fn until_over(
    reach: &Reach,
    id: EvacuationId,
    awaits_watch: bool,
    json: bool,
) -> Result<Evacuation, Failure> {
    let path = format!("/v1/evacuations/{id}");
    let what = id.to_string();
    let followed = PollTarget { path, what, shown_by: "biplane evacuate", every: POLL_INTERVAL };
    let mut last_printed = usize::MAX;
    let mut has_told = json;
    let over = |it: &Evacuation| {
        let watch = it.watch.filter(|_| awaits_watch && it.ended.is_some() && !it.moved.is_empty());
        if let Some(watch) = watch.filter(|_| !has_told) {
            has_told = true;
            print(&format!("{id}: watching the users for {}\n", millis(watch.for_ms)));
        }
        let settled = it.moved.len() + it.left.len();
        if it.ended.is_none() && last_printed != settled && !json {
            last_printed = settled;
            let all = settled + it.moving.len() + it.waiting.len();
            print(&format!("{id}: {} of {all} groups have left {}\n", it.moved.len(), it.plane));
        }
        it.ended.is_some() && it.returning.is_empty() && watch.is_none()
    };
    follow::poll_until_settled(&reach.client, followed, over).await
}

fn plan_words(plan: &EvacuationPlan) -> String {
    let EvacuationPlan { plane, leave, stay, obstacles, warnings, .. } = plan;
    let mut text = format!(
        "{plane} would be excluded as a target, and {} of {} groups would leave it\n",
        leave.len(),
        leave.len() + stay.len()
    );
    if !leave.is_empty() {
        let leave: Vec<&str> = leave.iter().map(GroupName::as_str).collect();
        text.push_str(&format!("would leave: {}\n", leave.join(", ")));
    }
    for (group, why) in stay {
        text.push_str(&format!("{group} would stay: {}\n", printable(why)));
    }
    for (what, all) in [("warning", warnings), ("obstacle", obstacles)] {
        for one in all {
            text.push_str(&format!("{what}: {}\n", printable(one)));
        }
    }
    text
}

fn advice_words(MoveOrder { order, together, unprotected }: &MoveOrder) -> String {
    let mut text = String::new();
    if order.len() > 1 {
        let steps: Vec<_> = order.iter().map(listed).collect();
        text += &labelled(
            "proposed order",
            &format!("{} (to enforce it, write a rule with `after`)", steps.join(", then ")),
        );
    }
    text.extend(together.iter().map(|it| labelled("move together", &listed(it))));
    text.extend(unprotected.iter().map(|it| {
        labelled("no group protects", &format!("{}, which {} uses", callee_words(it), it.from))
    }));
    text
}

fn words(it: &Evacuation) -> String {
    let Evacuation { id, plane, by, reason, moved, left, moving, waiting, .. } = it;
    let state = if it.ended.is_some() { "ended" } else { "running" };
    let mut text = format!("{id}: evacuation of {plane}, by {}: {state}\n", printable(by));
    if !reason.is_empty() {
        text.push_str(&format!("reason: {}\n", printable(reason)));
    }
    text.push_str(&format!("switched: {}\n", moved.len()));
    for (what, count) in [("switching now", moving.len()), ("waiting", waiting.len())] {
        if count > 0 {
            text.push_str(&format!("{what}: {count}\n"));
        }
    }
    for (group, why) in left {
        text.push_str(&format!("{group} stays: {}\n", printable(&why.to_string())));
    }
    text.extend(it.stopped.iter().map(|why| labelled("stopped", &why.to_string())));
    let back = [("returning", listed(it.returning.keys())), ("returned", listed(&it.returned))];
    text.extend(
        back.iter()
            .filter(|(_, groups)| !groups.is_empty())
            .map(|(what, groups)| labelled(what, groups)),
    );
    text.extend(
        it.not_returned
            .iter()
            .map(|(group, why)| labelled(&format!("{group} did not return"), &why.to_string())),
    );
    let has_turned =
        !(it.returning.is_empty() && it.returned.is_empty() && it.not_returned.is_empty());
    if it.drill.is_none() && !has_turned {
        text.push_str(&format!(
            "the evacuation excluded {plane} as a target; to allow it again: biplane include {plane}\n"
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dry_run_is_refused_beside_options_that_would_act() {
        for act in ["--back", "--abort"] {
            let words = ["biplane", "evacuate", act, "--dry-run"].map(std::ffi::OsString::from);
            assert!(crate::parse(words).is_err(), "{act}");
        }
    }

    #[test]
    fn summary_lists_remaining_groups_and_the_include_command() {
        let it: Evacuation = serde_json::from_value(serde_json::json!({
            "id": "v9-0", "plane": "east", "by": "ann", "reason": "fire", "at_once": 10, "began": { "at": 1, "wall": 1 },
            "ended": { "at": 2, "wall": 2 }, "moved": ["shop"], "left": { "mail": "the target is drained" },
        }))
        .unwrap();
        let text = words(&it);
        for part in
            ["by ann: ended", "switched: 1", "mail stays: the target is drained", "include east"]
        {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
