//! `biplane freeze | thaw | exclude | include`: limits for automatic switchovers.

use std::time::Duration;

use biplane_api::{DrainBody, FreezeBody};
use biplane_kernel::controller::Status;
use biplane_kernel::ledger::RestrictionAuthor;
use biplane_model::{GroupName, PlaneName, TeamName, WallTime, whole_ms};
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::team;
use crate::output::render::duration;
use crate::token::cluster_time;
use crate::{Context, block_on, output, print, print_json, typed};

/// Arguments of `freeze`.
#[derive(Clone, Debug, clap::Args)]
pub struct FreezeArgs {
    #[command(flatten)]
    whose: GroupSelection,
    /// Duration, for example 30m or 8h [default: until `biplane thaw`]
    #[arg(long = "for", value_name = "TIME", value_parser = span)]
    span: Option<Duration>,
    /// Also abort running switchovers that have not changed the route yet
    #[arg(long)]
    abort: bool,
}

/// Arguments of `thaw`.
#[derive(Clone, Debug, clap::Args)]
pub struct ThawArgs {
    #[command(flatten)]
    whose: GroupSelection,
}

/// Which groups, and why.
#[derive(Clone, Debug, clap::Args)]
struct GroupSelection {
    /// The group
    #[arg(value_parser = typed::name::<GroupName>, required_unless_present_any = ["all", "team"])]
    group: Option<GroupName>,
    /// All groups that this team has now
    #[arg(long, value_name = "TEAM", value_parser = typed::name::<TeamName>, conflicts_with_all = ["group", "all"])]
    team: Option<TeamName>,
    /// All groups that exist now
    #[arg(long, conflicts_with = "group")]
    all: bool,
    /// Reason, stored in the log. `status` shows the reason of a freeze
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

impl GroupSelection {
    fn path(&self) -> String {
        match &self.group {
            Some(group) => format!("/v1/groups/{group}/freeze"),
            None => "/v1/freeze".to_owned(),
        }
    }

    /// The argument as typed on the command line.
    fn argument(&self) -> &str {
        self.group.as_ref().map_or("--all", GroupName::as_str)
    }

    fn words(&self) -> String {
        match &self.group {
            Some(group) => format!("group {group} is"),
            None => "all current groups are".to_owned(),
        }
    }
}

/// Arguments of `exclude`.
#[derive(Clone, Debug, clap::Args)]
pub struct DrainArgs {
    /// The plane
    #[arg(value_parser = typed::name::<PlaneName>)]
    plane: PlaneName,
    /// Reason. `status` shows it
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Duration, for example 30m or 8h [default: until `biplane include`]
    #[arg(long = "for", value_name = "TIME", value_parser = span)]
    span: Option<Duration>,
}

/// Arguments of `include`.
#[derive(Clone, Debug, clap::Args)]
pub struct UndrainArgs {
    /// The plane
    #[arg(value_parser = typed::name::<PlaneName>)]
    plane: PlaneName,
    /// Reason, stored in the log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Parses a non-zero duration such as `90s` or `8h`.
pub(crate) fn span(text: &str) -> Result<Duration, String> {
    let span = biplane_config::duration(text).filter(|span| !span.is_zero());
    span.ok_or_else(|| format!("`{text}` is not a time: write for example 90s, 30m or 8h"))
}

pub(crate) fn span_or_zero(text: &str) -> Result<Duration, String> {
    if text == "0" || biplane_config::duration(text) == Some(Duration::ZERO) {
        Ok(Duration::ZERO)
    } else {
        span(text)
    }
}

pub(crate) fn in_ms(span: Option<Duration>) -> Option<u64> {
    span.map(whole_ms)
}

/// Formats the length of a restriction: `for 8 h`, or until the command `end` is run.
fn until(span: Option<Duration>, end: &str) -> String {
    span.map_or_else(|| format!("until `{end}`"), |span| format!("for {}", duration(span)))
}

pub(crate) fn freeze(args: FreezeArgs, context: &Context) -> Result<Exit, Failure> {
    let FreezeArgs { whose, span, abort } = args;
    let until = until(span, &format!("biplane thaw {}", whose.argument()));
    let confirmation = format!("{} frozen: no automatic switchovers {until}\n", whose.words());
    let body = FreezeBody { on: true, reason: whose.reason.clone(), for_ms: in_ms(span), abort };
    if let Some(name) = &whose.team {
        return set_for_team(name, &body, context);
    }
    set(&whose.path(), &body, "", context)?;
    if !context.shared.json {
        let longer = span.and_then(|span| longer_freezes(&whose, span, context));
        print(&longer.unwrap_or(confirmation));
    }
    Ok(Exit::Done)
}

/// Returns a message if an earlier freeze outlasts the new one and so stays in force.
fn longer_freezes(whose: &GroupSelection, span: Duration, context: &Context) -> Option<String> {
    let reach = Reach::open(&context.shared).ok()?;
    let status: Status = block_on(reach.client.get_json("/v1/status")).ok()?.ok()?;
    let now = cluster_time(&reach).ok()?;
    let mut longer = status.groups.iter().filter_map(|group| {
        let named = whose.group.as_ref().is_none_or(|name| *name == group.name);
        let by = group.frozen_by.as_ref().filter(|by| named && lasts_longer(by, span, now))?;
        Some((&group.name, by))
    });
    let (name, by) = longer.next()?;
    let until = by.until.map_or_else(|| "it is thawed".to_owned(), |until| until.to_string());
    let others = match (&whose.group, longer.count()) {
        (Some(_), _) => String::new(),
        (None, 0) => format!("all current groups are frozen for at least {}\n", duration(span)),
        (None, more) => format!(
            "all current groups are frozen for at least {}, and {} of them for longer\n",
            duration(span),
            more + 1
        ),
    };
    Some(format!(
        "{others}group {name} is already frozen by {} until {until}; to shorten this, run `biplane thaw {name}` first\n",
        by.by
    ))
}

/// Returns whether a freeze or exclusion has no end, or was set for longer than `span` and also
/// ends later than `span` after the cluster time `now`.
fn lasts_longer(by: &RestrictionAuthor, span: Duration, now: WallTime) -> bool {
    let ms = in_ms(Some(span)).unwrap_or(u64::MAX);
    let end = now.0.saturating_add(ms);
    by.until.is_none_or(|until| until.0 > end && until.0.saturating_sub(by.at.0) > ms)
}

pub(crate) fn thaw(args: ThawArgs, context: &Context) -> Result<Exit, Failure> {
    let confirmation = format!("{} thawed\n", args.whose.words());
    let path = args.whose.path();
    let body = FreezeBody { on: false, reason: args.whose.reason, for_ms: None, abort: false };
    match &args.whose.team {
        Some(name) => set_for_team(name, &body, context),
        None => set(&path, &body, &confirmation, context),
    }
}

fn set_for_team(name: &TeamName, body: &FreezeBody, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    block_on(team::freeze(&reach, name, body, context.shared.json))?
}

pub(crate) fn drain(args: DrainArgs, context: &Context) -> Result<Exit, Failure> {
    let DrainArgs { plane, reason, span } = args;
    let until = until(span, &format!("biplane include {plane}"));
    let confirmation = format!(
        "{plane} is excluded as a switchover target {until}; only --forced overrides this\n"
    );
    if let Some(span) = span
        && let Some(longer) = longer_drain(&plane, span, context)?
    {
        if context.shared.json {
            print_json(&longer)?;
        } else {
            let until = longer.until.map_or_else(
                || format!("until `biplane include {plane}`"),
                |until| format!("until {until}"),
            );
            print(&format!(
                "{plane} is already excluded by {}, {until}: nothing changes\n",
                longer.by
            ));
        }
        return Ok(Exit::Done);
    }
    let body = DrainBody { on: true, reason, for_ms: in_ms(span) };
    set(&format!("/v1/planes/{plane}/drain"), &body, &confirmation, context)
}

/// Returns the existing exclusion of `plane` if it outlasts the new one.
fn longer_drain(
    plane: &PlaneName,
    span: Duration,
    context: &Context,
) -> Result<Option<RestrictionAuthor>, Failure> {
    let reach = Reach::open(&context.shared)?;
    let status: Status = block_on(reach.client.get_json("/v1/status"))??;
    let excluded = status.planes.into_iter().find(|each| each.name == *plane);
    let Some(by) = excluded.and_then(|plane| plane.drained_by) else { return Ok(None) };
    Ok(lasts_longer(&by, span, cluster_time(&reach)?).then_some(by))
}

pub(crate) fn undrain(args: UndrainArgs, context: &Context) -> Result<Exit, Failure> {
    let UndrainArgs { plane, reason } = args;
    let body = DrainBody { on: false, reason, for_ms: None };
    let confirmation = format!("{plane} can be a switchover target again\n");
    set(&format!("/v1/planes/{plane}/drain"), &body, &confirmation, context)
}

fn set<B: Serialize + Sync>(
    path: &str,
    body: &B,
    confirmation: &str,
    context: &Context,
) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let sent = block_on(reach.client.post_json::<_, ()>(path, body, None))?;
    let next =
        "`biplane status` shows freezes and excluded planes; it is safe to repeat the command";
    sent.map_err(|error| Failure::unsettled(error, next))?;
    output(context.shared.json, body, || confirmation.to_owned())?;
    Ok(Exit::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_time_of_restriction_is_judged_by_cluster_time() {
        // The cluster time is far ahead of this host's clock.
        let hour = |nth: u64| WallTime(9_000_000_000_000 + nth * 3_600_000);
        let by = RestrictionAuthor { by: "ann".to_owned(), at: hour(0), until: Some(hour(8)) };
        let longer = |now| lasts_longer(&by, Duration::from_secs(2 * 3_600), now);
        assert_eq!([hour(5), hour(7)].map(longer), [true, false]);
    }

    #[test]
    fn duration_must_be_positive_and_have_a_unit() {
        assert_eq!(span("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(span("8h"), Ok(Duration::from_secs(8 * 3600)));
        for wrong in ["", "0s", "8", "h", "-1m"] {
            assert!(span(wrong).is_err(), "{wrong}");
        }
    }
}
