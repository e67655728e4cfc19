//! `biplane database maintain | restart | rebuild`: orders to the agents of a database.

use std::time::{Duration, Instant};

use biplane_api::limits::MAINTENANCE_MAX_MS;
use biplane_api::{MaintenanceBody, StandbyBody};
use biplane_kernel::controller::{DatabaseSummary, GroupStatus, ServerSummary};
use biplane_model::{DatabaseRole, GroupName, PlaneName, ServiceName};
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::operate::follow::{self, PollTarget};
use crate::operate::freeze::{in_ms, span};
use crate::output::render::wrapped;
use crate::{Context, block_on, output, typed};

/// Time for which `biplane database maintain` and `rebuild` wait for an agent's confirmation.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(20);
/// Time for which `biplane database restart` waits until the standby streams.
const RESTARTED_WITHIN: Duration = Duration::from_secs(180);
/// Interval at which the command line polls a database.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Arguments of `biplane database maintain`.
#[derive(Clone, Debug, clap::Args)]
pub struct MaintainArgs {
    #[command(flatten)]
    which: Subject,
    /// The plane of the server [default: both servers]
    #[arg(long, value_parser = typed::name::<PlaneName>)]
    plane: Option<PlaneName>,
    /// Duration, for example 30m or 8h. The agents then take over again
    #[arg(long = "for", value_name = "TIME", value_parser = length, required_unless_present = "end")]
    span: Option<Duration>,
    /// End the maintenance now, or call off a restart or rebuild that has not begun
    #[arg(long, conflicts_with_all = ["plane", "span"])]
    end: bool,
}

fn length(text: &str) -> Result<Duration, String> {
    let most = Duration::from_millis(MAINTENANCE_MAX_MS);
    let too_long =
        || format!("maintenance lasts at most {}h: extend it later", most.as_secs() / 3600);
    Some(span(text)?).filter(|it| *it <= most).ok_or_else(too_long)
}

/// Arguments of `biplane database restart`.
#[derive(Clone, Debug, clap::Args)]
pub struct RestartArgs {
    #[command(flatten)]
    which: Subject,
}

/// Arguments of `biplane database rebuild`.
#[derive(Clone, Debug, clap::Args)]
pub struct RebuildArgs {
    #[command(flatten)]
    which: Subject,
    /// Do not ask before the data is deleted. Required without a terminal
    #[arg(long)]
    yes: bool,
}

/// Which database, and why.
#[derive(Clone, Debug, clap::Args)]
struct Subject {
    /// The database, or its group
    #[arg(value_parser = typed::name::<ServiceName>)]
    name: ServiceName,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// A database in a cluster that answers.
struct Target {
    reach: Reach,
    group: GroupName,
    name: ServiceName,
    standby: PlaneName,
    /// The standby's state before the order.
    server: ServerSummary,
}

impl Target {
    async fn find(reach: Reach, name: &ServiceName) -> Result<Self, Failure> {
        let groups: Vec<GroupStatus> = reach.client.get_json("/v1/groups").await?;
        let (group, database) = super::named(&groups, name)?;
        let active = groups.iter().find(|it| it.name == *group).map(|it| &it.plane);
        let standby = database.servers.iter().find(|(plane, _)| Some(*plane) != active);
        let unknown = || Failure::failed(format!("{name} has no standby"), "see `biplane status`");
        let (standby, server) = standby.ok_or_else(unknown)?;
        let (standby, server) = (standby.clone(), server.clone());
        Ok(Self { reach, group: group.clone(), name: database.name.clone(), standby, server })
    }

    /// Refuses a restart or a rebuild that the standby's agent would not carry out.
    fn check_standby(&self) -> Result<(), Failure> {
        let Self { name, standby, server, .. } = self;
        if server.stale_since.is_some() {
            let what = format!("the agent of {name} on {standby} has stopped reporting");
            return Err(Failure::failed(what, "start it, or read its log"));
        }
        if server.role == DatabaseRole::Forked && !server.may_discard {
            let what = format!("{name} on {standby} has transactions that the primary lacks");
            return Err(Failure::failed(what, format!("biplane database rejoin {name}")));
        }
        Ok(())
    }

    async fn send(&self, command: &str, body: &(impl Serialize + Sync)) -> Result<(), Failure> {
        let path = format!("/v1/groups/{}/{command}", self.group);
        let sent = self.reach.client.post_json::<_, ()>(&path, body, None).await;
        sent.map(drop).map_err(|it| Failure::unsettled(it, "`biplane status` shows the order"))
    }

    /// Polls the database until `is_done`, for at most `limit`, and returns its last state.
    async fn wait(
        &self,
        limit: Duration,
        is_done: impl Fn(&DatabaseSummary) -> bool,
    ) -> Result<DatabaseSummary, Failure> {
        let (path, began) = (format!("/v1/groups/{}", self.group), Instant::now());
        let what = self.name.to_string();
        let target = PollTarget { path, what, shown_by: "biplane status", every: POLL_INTERVAL };
        let ends =
            |it: &GroupStatus| it.database.as_ref().is_none_or(&is_done) || began.elapsed() > limit;
        let group = follow::poll_until_settled(&self.reach.client, target, ends).await?;
        let removed =
            || Failure::failed(format!("{} was removed", self.name), "see `biplane events`");
        group.database.ok_or_else(removed)
    }

    /// Describes why the standby has not carried out its order.
    fn not_done(&self, database: &DatabaseSummary, what: &str) -> Failure {
        let Self { name, standby, .. } = self;
        let note = database.servers.get(standby).and_then(|server| server.note.as_ref());
        let note = note.map(|it| format!(": {it}")).unwrap_or_default();
        let next = match database.order {
            Some(_) => format!(
                "check the agent there. The order stays for five minutes; `biplane database \
                 maintain {name} --end` calls it off"
            ),
            None => "the agent keeps trying; `biplane status` shows its progress".to_owned(),
        };
        Failure::failed(format!("{name} on {standby} {what}{note}"), next)
    }
}

fn tell(context: &Context, database: &DatabaseSummary, text: &str) -> Result<Exit, Failure> {
    output(context.shared.json, database, || wrapped(text, ""))?;
    Ok(Exit::Done)
}

pub(super) fn maintain(args: MaintainArgs, context: &Context) -> Result<Exit, Failure> {
    let MaintainArgs { which: Subject { name, reason }, plane, span, end } = args;
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        let target = Target::find(reach, &name).await?;
        let body = MaintenanceBody { on: !end, plane, for_ms: in_ms(span), reason };
        target.send("maintenance", &body).await?;
        let is_done = |it: &DatabaseSummary| match &it.order {
            Some(order) => !end && order.unconfirmed.is_empty(),
            None => end,
        };
        let (database, name) = (target.wait(CONFIRMED_WITHIN, is_done).await?, &target.name);
        let Some(order) = &database.order else {
            return tell(context, &database, &format!("the agents look after {name} again"));
        };
        if let Some(plane) = order.unconfirmed.first() {
            return Err(Failure::failed(
                format!("{name} is in maintenance, but the agent on {plane} has not confirmed it"),
                "if that agent runs, it may still start the server: read its log, or stop it",
            ));
        }
        let which =
            order.plane.as_ref().map_or_else(|| "both planes".to_owned(), ToString::to_string);
        let text = format!(
            "the agents leave {name} on {which} alone until {}. Meanwhile it moves only if its primary is lost; \
             to rule that out too, freeze its group",
            order.until
        );
        let end = format!("to end that earlier: biplane database maintain {name} --end\n");
        output(context.shared.json, &database, || wrapped(&text, "") + &end)?;
        Ok(Exit::Done)
    })?
}

pub(super) fn restart(args: RestartArgs, context: &Context) -> Result<Exit, Failure> {
    let Subject { name, reason } = args.which;
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        let target = Target::find(reach, &name).await?;
        target.check_standby()?;
        target.send("restart-standby", &StandbyBody { reason }).await?;
        let Target { name, standby, .. } = &target;
        let is_done = |it: &DatabaseSummary| {
            let server = it.servers.get(standby);
            it.order.is_none()
                && server.is_some_and(|it| it.role == DatabaseRole::Standby && it.streaming)
        };
        let has_failed = |it: &DatabaseSummary| {
            let server = it.servers.get(standby);
            server.is_some_and(|it| it.role == DatabaseRole::Stopped && it.note.is_some())
        };
        // At first, a note may be older than the order.
        target.wait(CONFIRMED_WITHIN, is_done).await?;
        let database = target.wait(RESTARTED_WITHIN, |it| is_done(it) || has_failed(it)).await?;
        if !is_done(&database) {
            return Err(target.not_done(&database, "has not restarted as a standby"));
        }
        tell(context, &database, &format!("{name} on {standby} has restarted, and streams"))
    })?
}

pub(super) fn rebuild(args: RebuildArgs, context: &Context) -> Result<Exit, Failure> {
    let RebuildArgs { which: Subject { name, reason }, yes } = args;
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        let target = Target::find(reach, &name).await?;
        target.check_standby()?;
        let Target { name, standby, .. } = &target;
        let question =
            format!("{name} cannot fail over until the copy ends.\nDelete its data on {standby}?");
        if !yes && !super::is_confirmed(&question).await {
            let next = format!(
                "to delete the data on {standby} without a question: biplane database rebuild {name} --yes"
            );
            return Err(Failure::failed(
                "the rebuild was not confirmed: nothing has changed",
                next,
            ));
        }
        target.send("rebuild-standby", &StandbyBody { reason }).await?;
        let database = target.wait(CONFIRMED_WITHIN, |it| it.order.is_none()).await?;
        if database.order.is_some() {
            return Err(target.not_done(&database, "has not begun its rebuild"));
        }
        let text =
            format!("{name} on {standby} gets a fresh copy; `biplane status` shows its progress");
        tell(context, &database, &text)
    })?
}
