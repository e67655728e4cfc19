//! `biplane shift plan | start | status | list | pause | resume | abort`: gradual shifts.

use std::time::Duration;

use biplane_api::{ShiftBegun, ShiftBody};
use biplane_kernel::controller::{ShiftPlan, ShiftReport, SoFar};
use biplane_kernel::shift::{PlaneTrafficSummary, Shift, ShiftStep, State, StepComparisonResult};
use biplane_model::{GroupName, ShiftId, Verdict};

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::follow::{self, PollTarget};
use crate::operate::freeze::{in_ms, span};
use crate::output::render::{micros, printable};
use crate::output::show::comparison::labelled;
use crate::output::table::Table;
use crate::{Context, block_on, output, print, print_json, typed};

/// Interval at which the command line polls a running shift.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Commands on shifts.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum ShiftCommand {
    /// Show what a shift would do, and what prevents it
    Plan(PlanArgs),
    /// Send the users of a group to the other plane in steps. Roll back if that plane does worse
    Start(StartArgs),
    /// Show a shift with its steps and how the planes compared
    Status(WhichArgs),
    /// List stored shifts, newest first
    List,
    /// Pause a shift at its current step
    Pause(SteerArgs),
    /// Resume a paused shift
    Resume(ResumeArgs),
    /// Roll a shift back, one step at a time
    Abort(SteerArgs),
}

/// Arguments of `plan`.
#[derive(Clone, Debug, clap::Args)]
pub struct PlanArgs {
    /// The group
    #[arg(value_parser = typed::name::<GroupName>)]
    group: GroupName,
    /// Percentage of users to send at each step. After the last step all users move [default: 1,5,25,50]
    #[arg(long, value_name = "PERCENT,…", value_delimiter = ',')]
    steps: Option<Vec<u8>>,
    /// End at the group's `split` in the cluster file, instead of moving all users
    #[arg(long)]
    to_split: bool,
}

/// Arguments of `start`.
#[derive(Clone, Debug, clap::Args)]
pub struct StartArgs {
    #[command(flatten)]
    plan: PlanArgs,
    /// Shortest time to compare the planes at each step [default: 5m]
    #[arg(long, value_name = "TIME", value_parser = span)]
    bake: Option<Duration>,
    /// Connections that each plane must answer before a step ends; at least 500 [default: 1000]
    #[arg(long, value_name = "COUNT")]
    answers: Option<u64>,
    /// Continue only while the new plane answers at least this percentage of connections successfully, for example 99.5
    #[arg(long, value_name = "PERCENT", value_parser = permille)]
    admit: Option<u16>,
    /// Canary test: return all users after the last step, even if it went well
    #[arg(long, conflicts_with = "to_split")]
    trial: bool,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Start the shift and return at once
    #[arg(long)]
    no_wait: bool,
}

/// Arguments of `status`.
#[derive(Clone, Debug, clap::Args)]
pub struct WhichArgs {
    /// The shift, for example g120-0, or `last` for the newest [default: the running one, else the newest]
    #[arg(value_name = "last|ID")]
    which: Option<String>,
}

/// Arguments of `pause` and `abort`.
#[derive(Clone, Debug, clap::Args)]
pub struct SteerArgs {
    /// The shift, for example g120-0 [default: the running one]
    #[arg(value_name = "ID")]
    which: Option<ShiftId>,
    /// Reason, stored in the record
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Arguments of `resume`.
#[derive(Clone, Debug, clap::Args)]
pub struct ResumeArgs {
    #[command(flatten)]
    steer: SteerArgs,
    /// Take the next step now, without comparing the planes
    #[arg(long)]
    next: bool,
}

/// Parses a percentage with at most one decimal place into thousandths.
fn permille(text: &str) -> Result<u16, String> {
    let (whole, tenth) = text.split_once('.').unwrap_or((text, "0"));
    let digits = |part: &str| part.bytes().all(|digit| digit.is_ascii_digit());
    let read =
        (digits(whole) && digits(tenth) && tenth.len() == 1).then(|| format!("{whole}{tenth}"));
    let read =
        read.and_then(|text| text.parse().ok()).filter(|permille| (1..=1_000).contains(permille));
    read.ok_or_else(|| "write a percentage up to 100, for example 99 or 99.5".to_owned())
}

pub(crate) fn run(command: ShiftCommand, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let json = context.shared.json;
    match command {
        ShiftCommand::Plan(args) => block_on(plan(&reach, args, json))?,
        ShiftCommand::Start(args) => block_on(start(&reach, args, json))?,
        ShiftCommand::Status(WhichArgs { which }) => {
            let which = match which {
                Some(which) => which,
                None => block_on(newest(&reach))??.to_string(),
            };
            if which != "last" && which.parse::<ShiftId>().is_err() {
                let what = format!("`{which}` is not a shift");
                return Err(Failure::usage(what, "write its id, for example g120-0, or `last`"));
            }
            let path = format!("/v1/shifts/{which}");
            let report: ShiftReport = block_on(reach.show(&path))??;
            output(json, &report, || words(&report.shift, report.so_far.as_ref()))?;
            reach.shown()
        }
        ShiftCommand::List => {
            let shifts: Vec<Shift> = block_on(reach.show("/v1/shifts"))??;
            output(json, &shifts, || table(&shifts))?;
            reach.shown()
        }
        ShiftCommand::Pause(args) => block_on(steer(&reach, args, "pause", json))?,
        ShiftCommand::Resume(ResumeArgs { steer: args, next }) => {
            let what = if next { "skip" } else { "resume" };
            block_on(steer(&reach, args, what, json))?
        }
        ShiftCommand::Abort(args) => block_on(steer(&reach, args, "abort", json))?,
    }
}

/// Returns the running shift, or else the newest.
async fn newest(reach: &Reach) -> Result<ShiftId, Failure> {
    let shifts: Vec<Shift> = reach.show("/v1/shifts").await?;
    let live = shifts.iter().find(|shift| shift.verdict.is_none()).or_else(|| shifts.first());
    let next = "`biplane shift plan GROUP` shows what one would do";
    Ok(live.ok_or_else(|| Failure::failed("no shift has run yet", next))?.id)
}

async fn plan(reach: &Reach, args: PlanArgs, json: bool) -> Result<Exit, Failure> {
    let PlanArgs { group, steps, to_split } = args;
    let bake_ms = None;
    let answers = None;
    let reason = String::new();
    let admit_permille = None;
    let trial = false;
    let dry_run = true;
    let body = ShiftBody {
        group,
        steps,
        bake_ms,
        answers,
        admit_permille,
        trial,
        to_split,
        dry_run,
        reason,
    };
    let plan = reach.client.post_json::<_, ShiftPlan>("/v1/shifts", &body, None).await?.body;
    output(json, &plan, || plan_words(&plan))?;
    Ok(if plan.obstacles.is_empty() { Exit::Done } else { Exit::Failed })
}

fn plan_words(plan: &ShiftPlan) -> String {
    let ShiftPlan { group, home, to, to_split, steps, obstacles, warnings } = plan;
    let end =
        if *to_split { "which is the split" } else { "then all of them by a planned switchover" };
    let steps: Vec<String> = steps.iter().map(|step| format!("{step} %")).collect();
    let mut text =
        format!("shift of {group} from {home} to {to}: {} of its users, {end}\n", steps.join(", "));
    let much = if *to_split { "much " } else { "" };
    text.push_str(&format!(
        "if {to} fails more often or responds {much}more slowly, users return to {home} step by step\n"
    ));
    if obstacles.is_empty() {
        text.push_str("no obstacles now\n");
    }
    for obstacle in obstacles {
        text.push_str(&format!("obstacle: {}\n", printable(obstacle)));
    }
    text.extend(warnings.iter().map(|warning| labelled("warning", warning)));
    text
}

async fn start(reach: &Reach, args: StartArgs, json: bool) -> Result<Exit, Failure> {
    let StartArgs { plan, bake, answers, admit: admit_permille, trial, reason, no_wait } = args;
    let PlanArgs { group, steps, to_split } = plan;
    let bake_ms = in_ms(bake);
    let dry_run = false;
    let body = ShiftBody {
        group,
        steps,
        bake_ms,
        answers,
        admit_permille,
        trial,
        to_split,
        dry_run,
        reason,
    };
    let sent = reach.client.post_json::<_, ShiftBegun>("/v1/shifts", &body, None).await;
    let ShiftBegun { shift: id, url } =
        sent.map_err(|error| Failure::unsettled(error, &check_with("list")))?.body;
    if no_wait {
        // A refused shift has already ended, so report the refusal even with `--no-wait`.
        let shift = reach.client.get_json::<Shift>(&format!("/v1/shifts/{id}")).await;
        if let Ok(shift) = shift
            && shift.verdict == Some(Verdict::Refused)
        {
            return ended(&shift);
        }
        let begun = ShiftBegun { shift: id, url: reach.url(&url) };
        output(json, &begun, || format!("shift {id} started: biplane shift status {id}\n"))?;
        return Ok(Exit::Done);
    }
    until_it_rests(reach, id, json).await
}

/// Follows a shift until it has ended or waits for an operator, and returns its result.
pub(super) async fn until_it_rests(
    reach: &Reach,
    id: ShiftId,
    json: bool,
) -> Result<Exit, Failure> {
    let shift = follow_shift(reach, id, json).await?;
    if json {
        print_json(&shift)?;
    }
    ended(&shift)
}

/// Polls a shift until it has ended or waits for an operator, and prints each change.
async fn follow_shift(reach: &Reach, id: ShiftId, json: bool) -> Result<Shift, Failure> {
    let shown_by = format!("biplane shift status {id}");
    let path = format!("/v1/shifts/{id}");
    let what = format!("shift {id}");
    let followed = PollTarget { path, what, shown_by: &shown_by, every: POLL_INTERVAL };
    let mut last_printed = None;
    let rests = |shift: &Shift| {
        let now = Some((shift.state, shift.share()));
        if last_printed != now && !json {
            last_printed = now;
            print(&news(shift));
        }
        matches!(shift.state, State::Ended | State::Paused)
    };
    follow::poll_until_settled(&reach.client, followed, rests).await
}

fn news(shift: &Shift) -> String {
    let Shift { id, group, home, to, state, .. } = shift;
    let share = shift.share();
    match state {
        _ if shift.awaits_target() => format!("{id}: waiting for {to} to wake\n"),
        State::Comparing => format!("{id}: {share} % of the users of {group} are routed to {to}\n"),
        State::Switching => format!("{id}: the remaining users of {group} switch to {to}\n"),
        State::Returning => {
            format!("{id}: {group} returns to {home}, {share} % of its users are routed to {to}\n")
        }
        State::Paused | State::Ended => words(shift, None),
    }
}

fn ended(shift: &Shift) -> Result<Exit, Failure> {
    let Shift { id, group, why, paused, .. } = shift;
    if let Some(paused) = paused {
        return Err(Failure::failed(
            format!("shift {id} waits for a person: {}", printable(&paused.to_string())),
            format!("run `biplane shift resume {id}` or `biplane shift abort {id}`"),
        ));
    }
    let next = match shift.verdict {
        None | Some(Verdict::Succeeded) => return Ok(Exit::Done),
        Some(Verdict::Refused) => {
            let flag = if shift.to_split { " --to-split" } else { "" };
            format!("`biplane shift plan {group}{flag}` shows what prevents this shift")
        }
        Some(_) => format!("see every step: biplane shift status {id}"),
    };
    let verdict = shift.verdict.map_or("not over", Verdict::as_str);
    Err(Failure::failed(format!("shift {id} {verdict}: {}", printable(&why.to_string())), next))
}

async fn steer(reach: &Reach, args: SteerArgs, what: &str, json: bool) -> Result<Exit, Failure> {
    let SteerArgs { which, reason } = args;
    let id = match which {
        Some(id) => id,
        None => only_running_shift(reach, what).await?,
    };
    let path = format!("/v1/shifts/{id}/{what}");
    reach.order(&path, &reason, &check_with(&format!("status {id}"))).await?;
    let shift: Shift = reach.client.get_json(&format!("/v1/shifts/{id}")).await?;
    output(json, &shift, || news(&shift))?;
    Ok(Exit::Done)
}

/// Returns the only running shift. Fails if there is none, or more than one.
async fn only_running_shift(reach: &Reach, what: &str) -> Result<ShiftId, Failure> {
    let shifts: Vec<Shift> = reach.client.get_json("/v1/shifts").await?;
    let live: Vec<&Shift> = shifts.iter().filter(|shift| shift.verdict.is_none()).collect();
    match live[..] {
        [one] => Ok(one.id),
        [] => {
            Err(Failure::failed("no shift is running", "`biplane shift list` shows earlier shifts"))
        }
        _ => {
            let each: Vec<String> =
                live.iter().map(|shift| format!("{} ({})", shift.id, shift.group)).collect();
            let message = format!("{} shifts are running: {}", live.len(), each.join(", "));
            let command = if what == "skip" { "resume --next" } else { what };
            Err(Failure::usage(message, format!("name one: biplane shift {command} ID")))
        }
    }
}

/// Returns the advice for a request whose outcome is unknown.
fn check_with(verb: &str) -> String {
    format!("`biplane shift {verb}` shows it; a group can only have one shift at a time")
}

fn words(shift: &Shift, so_far: Option<&SoFar>) -> String {
    let Shift { id, group, home, to, by, why, .. } = shift;
    let word = result(shift);
    let mut text =
        format!("shift {id}: {group} from {home} to {to}, by {}: {word}\n", printable(by));
    let mut line = |label: &str, value: &str| {
        if !value.is_empty() {
            text.push_str(&format!("{label}: {}\n", printable(value)));
        }
    };
    line("reason", &shift.reason);
    if shift.awaits_target() {
        line("waits for", &format!("{to} to wake"));
    }
    let why = why.to_string();
    line("why", &why);
    line("waits for a person", &shift.paused.clone().unwrap_or_default().to_string());
    let turned = shift.turned.as_ref().map(|(_, why)| why.to_string());
    line("returns because", &turned.filter(|it| *it != why).unwrap_or_default());
    let mut steps =
        Table::new(&["SHARE", "SINCE", "PLANE", "ANSWERED", "FAILED", "MEDIAN", "P99", "RESULT"]);
    for (number, ShiftStep { share, since, compared, .. }) in (1..).zip(&shift.rungs) {
        let first = [format!("{share} %"), since.wall.to_string()];
        let counted = so_far.filter(|_| number == shift.rungs.len());
        let Some(compared) = compared else {
            let nothing = PlaneTrafficSummary::default();
            let (here, there) = counted.map_or((&nothing, &nothing), |it| (&it.home, &it.to));
            let wanted = counted.map(|it| format!("so far; needs {} on each plane", it.wanted));
            steps.row(plane_row(first, home.as_str(), here, String::new()));
            let nobody = [String::new(), String::new()];
            steps.row(plane_row(nobody, to.as_str(), there, wanted.unwrap_or_default()));
            continue;
        };
        let found = match compared.found {
            StepComparisonResult::Fit => "good".to_owned(),
            StepComparisonResult::Worse | StepComparisonResult::Unsure => compared.why.to_string(),
        };
        steps.row(plane_row(first, home.as_str(), &compared.home, String::new()));
        steps.row(plane_row([String::new(), String::new()], to.as_str(), &compared.to, found));
    }
    if !steps.is_empty() {
        text.push_str(&steps.render());
    }
    text
}

fn plane_row(
    [share, since]: [String; 2],
    plane: &str,
    seen: &PlaneTrafficSummary,
    found: String,
) -> [String; 8] {
    let time = |us: Option<u64>| us.map(micros).unwrap_or_default();
    let PlaneTrafficSummary { answered, failed, half_us, most_us } = seen;
    let half = time(*half_us);
    let most = time(*most_us);
    [share, since, plane.to_owned(), answered.to_string(), failed.to_string(), half, most, found]
}

fn table(shifts: &[Shift]) -> String {
    let mut table = Table::new(&["SHIFT", "GROUP", "TO", "BEGAN", "BY", "SHARE", "VERDICT", "WHY"]);
    for shift in shifts {
        let word = result(shift);
        let why = shift.paused.as_ref().unwrap_or(&shift.why);
        table.row([
            shift.id.to_string(),
            shift.group.to_string(),
            shift.to.to_string(),
            shift.began.wall.to_string(),
            shift.by.clone(),
            format!("{} %", shift.share()),
            word.to_owned(),
            why.to_string(),
        ]);
    }
    table.render_or("no shift has run yet: `biplane shift plan GROUP` shows what one would do")
}

/// Returns the result of a shift as text, or its state if it has no result yet.
fn result(shift: &Shift) -> &'static str {
    let unverified =
        shift.reasons.get("why").and_then(|why| why.kind()) == Some("route_not_verified");
    if unverified {
        "not verified"
    } else {
        shift.verdict.map_or(shift.state.as_str(), Verdict::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shift(verdict: &str) -> Shift {
        serde_json::from_value(serde_json::json!({
            "id": "g9-0", "group": "shop", "home": "east", "to": "west", "by": "ann", "steps": [5], "bake_ms": 1000,
            "answers": 500, "state": "ended", "began": { "at": 1, "wall": 1 }, "verdict": verdict, "why": "west is worse",
            "rungs": [{
                "share": 5, "epoch": "1.2", "since": { "at": 1, "wall": 1 },
                "compared": {
                    "found": "worse", "why": "9 of 600 failed", "home": { "answered": 9000, "failed": 1, "half_us": 1500 },
                    "to": { "answered": 591, "failed": 9 }
                }
            }]
        }))
        .unwrap()
    }

    #[test]
    fn only_a_successful_shift_exits_with_success() {
        assert_eq!(ended(&shift("succeeded")), Ok(Exit::Done));
        for verdict in ["failed", "interrupted", "refused"] {
            let failure = ended(&shift(verdict)).unwrap_err();
            assert!(failure.what.contains("west is worse"), "{failure}");
        }
        let waits = Shift { paused: Some("too few".into()), verdict: None, ..shift("failed") };
        assert!(ended(&waits).unwrap_err().next.contains("resume g9-0"));
    }

    #[test]
    fn shift_summary_shows_the_measurements_of_both_planes() {
        let text = words(&shift("failed"), None);
        for part in ["5 %", "9000", "591", "1.5 ms", "9 of 600 failed"] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(table(&[shift("failed")]).contains("g9-0"));
        assert!(table(&[]).contains("shift plan"));
    }
}
