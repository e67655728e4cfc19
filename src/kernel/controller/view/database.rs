//! Describes a group's database to operators: the role of each server, the lag, and why a failover
//! could lose more than `max_loss`. `status`, `ready` and the alarms share this description.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_model::{
    Concern, ConcernKind, DatabaseRole, DatabaseState, EngineKind, Field, Fork, GroupName, MaxLoss,
    PlaneName, Reason, ServiceName, WallTime, lag_in_words, reasons,
};
use serde::{Deserialize, Serialize};

use crate::lease::{Database, DatabaseReport, OrderKind, Store};
use crate::ledger::{DatabaseStatus, GivenOrder, Ledger, Logged};
use crate::switchover::{DataLoss, StoreLoss};

/// The age from which a report is stale. Agents report at least every 10 s.
const STALE_AFTER: Duration = Duration::from_secs(15);
/// The lag, in milliseconds, that polling alone can cause.
const POLLING_LAG_MS: u64 = 1_000;

/// The database of a group, in `GET /v1/groups/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DatabaseSummary {
    /// The database's name.
    pub name: ServiceName,
    /// The software with which the agents control it.
    pub engine: EngineKind,
    /// The most that a failover may lose, as configured.
    pub max_loss: MaxLoss,
    /// Whether an agent has run the primary under a lease. Until then, the agents change nothing.
    pub adopted: bool,
    /// The server on each plane.
    pub servers: BTreeMap<PlaneName, ServerSummary>,
    /// The most that a failover would lose now. Absent if a failover would not pass the data check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guarantee: Option<MaxLoss>,
    /// Why there is no guarantee.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_guarantee: Option<String>,
    /// The standby's lag in milliseconds. Absent if the primary's agent has not measured it lately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// The maintenance in force, or a restart or rebuild that has not been carried out yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderSummary>,
    /// Each store of a group that has several, or has files. `servers` then has the role of the one that is least ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stores: Vec<StoreSummary>,
}

/// One of the stores of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct StoreSummary {
    pub name: ServiceName,
    pub engine: EngineKind,
    /// The most that a failover loses of it, while the group has a guarantee.
    pub max_loss: MaxLoss,
    /// Its state on each plane.
    pub servers: BTreeMap<PlaneName, ServerSummary>,
    /// The standby's lag in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// For files, the time that the last complete copy took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_ms: Option<u64>,
}

/// Returns a warning for each group that serves its users at another site than a database that it needs.
pub(super) fn groups_apart(ledger: &Ledger) -> Vec<String> {
    let Some(config) = ledger.config() else { return Vec::new() };
    let plane =
        |group| {
            config.planes.get(config.plane_index(
                &ledger.routes().get(group).filter(|_| !ledger.in_flight(group))?.plane,
            )?)
        };
    let pairs = config
        .groups
        .iter()
        .flat_map(|(group, it)| it.needs.iter().map(move |needed| (group, needed)));
    let apart = pairs.filter_map(|(group, needed)| {
        let ((database, _), own, other) = (ledger.database(needed)?, plane(group)?, plane(needed)?);
        (own.site != other.site).then(|| {
            reasons::application_apart(group, &own.name, &database.name, &other.name).to_string()
        })
    });
    apart.collect()
}

/// An operator's order to the agents of a database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct OrderSummary {
    pub kind: OrderKind,
    /// The plane of the server. Absent for both servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plane: Option<PlaneName>,
    /// The operator.
    pub by: String,
    pub reason: String,
    /// The time at which it ends by itself.
    pub until: WallTime,
    /// The planes whose agents have not confirmed it yet.
    pub unconfirmed: Vec<PlaneName>,
}

/// One database server, as its agent last reported it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct ServerSummary {
    /// The server's role. `unknown` if no agent has reported.
    pub role: DatabaseRole,
    /// Whether a standby is connected to its primary.
    pub streaming: bool,
    /// Whether a primary waits for the standby at each commit.
    pub synchronous: bool,
    /// A problem, or the progress of a long step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The transactions that this server had and the primary lacks. They wait for a decision only
    /// while the role is `forked`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<Fork>,
    /// Whether a forked server has permission to discard those transactions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_discard: bool,
    /// The time of the last report, if the agent has stopped reporting. The other fields may then
    /// be out of date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_since: Option<WallTime>,
    /// The problems that its agent has found, the worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub concerns: Vec<Concern>,
}

impl StoreSummary {
    /// Says what a failover loses of this store, while its group has a guarantee.
    pub fn promise(&self) -> String {
        let name = &self.name;
        match self.max_loss {
            MaxLoss::None if self.engine == EngineKind::Files => {
                let lag = self.lag_ms.map(|it| format!(", now {}", lag_in_words(it.into())));
                format!(
                    "of {name}, a failover loses no write that a gateway in `http` mode has confirmed. Jobs, \
                     WebSockets, SSH and reads that write lose the standby's lag{}",
                    lag.unwrap_or_default()
                )
            }
            MaxLoss::None => format!("of {name}, a failover loses no acknowledged write"),
            limit => format!("of {name}, a failover loses at most the writes of the last {limit}"),
        }
    }
}

impl DatabaseSummary {
    /// Returns the server that has transactions which the primary lacks, with its plane and fork.
    pub fn forked(&self) -> Option<(&PlaneName, &ServerSummary, &Fork)> {
        self.servers.iter().find_map(|(plane, server)| {
            let fork = server.fork.as_ref().filter(|_| server.role == DatabaseRole::Forked)?;
            Some((plane, server, fork))
        })
    }
}

/// Describes the loss of a move that has not happened yet.
impl Field for DataLoss {
    fn reason(&self) -> Reason {
        let of_store = |(name, it): (&ServiceName, &StoreLoss)| {
            reasons::store_loss(name, &Self { bound: it.bound, ..Self::default() })
        };
        match self.bound {
            bound if self.stores.values().any(|it| it.bound != bound) => {
                reasons::several(&Vec::from_iter(self.stores.iter().map(of_store)))
            }
            Some(MaxLoss::None) if !self.is_nothing() => reasons::data_loss_only_unconfirmed(),
            Some(MaxLoss::None) => reasons::data_loss_none(),
            Some(bound) => reasons::data_loss_bounded(&bound, &self.estimate_ms),
            None => reasons::data_loss_unbounded(&self.estimate_ms),
        }
    }
}

/// The reason why a database has no guarantee, and the remedy.
pub(crate) struct NoGuarantee {
    pub(crate) why: Reason,
    pub(crate) advice: &'static str,
}

/// The logged state of one database at one moment.
#[derive(Clone, Copy)]
pub(crate) struct DatabaseView<'a> {
    ledger: &'a Ledger,
    group: &'a GroupName,
    pub(crate) settings: &'a Database,
    pub(crate) status: &'a DatabaseStatus,
    /// The plane that has the lease, or else the route.
    pub(crate) primary: &'a PlaneName,
    pub(crate) standby: &'a PlaneName,
    /// Whether a plane has the lease.
    pub(crate) leased: bool,
    wall: WallTime,
}

impl<'a> DatabaseView<'a> {
    /// Returns `None` if the group has no database. `wall` is the present cluster time.
    pub(crate) fn of(ledger: &'a Ledger, group: &'a GroupName, wall: WallTime) -> Option<Self> {
        let (settings, status) = ledger.database(group)?;
        let active = ledger.tenure(group)?.active().map(|(plane, _)| plane);
        let primary = active.or_else(|| ledger.routes().get(group).map(|route| &route.plane))?;
        let standby = ledger.config()?.other_plane(primary)?;
        let leased = active.is_some();
        Some(Self { ledger, group, settings, status, primary, standby, leased, wall })
    }

    /// The ledger's time does not advance while nothing is logged, and the wall time can be set back.
    /// So either may show that a report is old.
    fn is_stale<T>(&self, logged: &Logged<T>) -> bool {
        let by_wall = Duration::from_millis(self.wall.0.saturating_sub(logged.wall.0));
        by_wall.max(self.ledger.time().since(logged.at)) > STALE_AFTER
    }

    /// Returns whether a server's report is old, or was made under a lease that has since moved. The
    /// last report of a lost site would otherwise show a second primary.
    fn is_outdated(&self, logged: &Logged<DatabaseReport>) -> bool {
        let had_lease = logged.report.replication.is_some();
        self.is_stale(logged) || (had_lease && logged.report.plane != *self.primary)
    }

    /// Returns the state of a plane's server, unless its report is missing or stale.
    pub(crate) fn fresh(&self, plane: &PlaneName) -> Option<&'a DatabaseState> {
        let logged = self.status.servers.get(plane).filter(|it| !self.is_outdated(it))?;
        Some(&logged.report.state)
    }

    /// Returns the concerns in both agents' recent reports, each with its plane and its description.
    pub(crate) fn concerns(self) -> impl Iterator<Item = (&'a PlaneName, &'a Concern, Reason)> {
        [self.primary, self.standby].into_iter().flat_map(move |plane| {
            self.fresh(plane).into_iter().flat_map(|it| &it.concerns).map(move |it| {
                let text = reasons::database_concern(&self.settings.name, plane, &it.to_string());
                (plane, it, text)
            })
        })
    }

    pub(crate) fn maintenance(&self) -> Option<Reason> {
        self.ledger.maintenance(self.group)
    }

    pub(crate) fn lag_ms(&self) -> Option<u64> {
        self.status.replication.as_ref().filter(|it| !self.is_stale(it))?.report.lag_ms
    }

    /// Returns the most that a failover would lose now.
    pub(crate) fn guarantee(&self) -> Result<MaxLoss, NoGuarantee> {
        let given = self.status.replication.as_ref().and_then(|it| it.report.guarantee);
        let loss = self.ledger.data_loss(self.group, self.standby);
        let passes = loss.is_some_and(|it| it.is_allowed(self.settings));
        given.filter(|_| self.leased && self.status.adopted && passes).ok_or_else(|| {
            if let Some(why) = self.maintenance() {
                return NoGuarantee { why, advice: "" };
            }
            let mut found = self.obstacle();
            let commits_alone = self
                .fresh(self.primary)
                .is_some_and(|server| server.role == DatabaseRole::Primary && !server.synchronous);
            if self.settings.max_loss == MaxLoss::None && self.status.adopted && commits_alone {
                found.why = reasons::data_synchronous_suspended(&found.why);
            }
            found
        })
    }

    /// Returns the first thing that must change before there can be a guarantee.
    fn obstacle(&self) -> NoGuarantee {
        let Self { primary, standby, settings: Database { name, .. }, .. } = *self;
        let no = |why, advice| NoGuarantee { why, advice };
        if !self.leased {
            let advice = "`biplane explain GROUP` shows what its switchover waits for";
            return no(reasons::data_no_primary(name), advice);
        }
        if !self.status.adopted {
            let note = self.fresh(primary).and_then(|server| server.note.as_ref());
            return no(reasons::data_not_adopted(name, primary, &note), "");
        }
        if let Some((.., why)) = self.concerns().find(|(_, it, _)| it.kind == ConcernKind::Loss) {
            return no(why, "");
        }
        let start = "run `systemctl start biplane-database-agent` there; if it runs, its log says what fails";
        let Some(server) = self.fresh(standby) else {
            return match self.status.server(standby) {
                Some(_) => no(reasons::data_agent_silent(name, standby), start),
                None => no(reasons::database_target_silent(name, standby), start),
            };
        };
        if let Some(fork) = self.fork(standby) {
            return no(fork, "");
        }
        if let Some(why) = self.ledger.further_store_behind(self.group, standby) {
            return no(
                why,
                "`biplane status GROUP` shows each store, and the agents' logs say what fails",
            );
        }
        let noted = |why: Reason| reasons::data_server_note(&why, &server.note);
        let check = "read the agent's log on PLANE, and run `biplane database check /etc/biplane/agent.toml` there";
        if server.role != DatabaseRole::Standby {
            let rejoins = server.role == DatabaseRole::Rejoining;
            let advice = if rejoins {
                "wait until it has rejoined, or repair what made an attempt fail"
            } else {
                check
            };
            return no(
                noted(reasons::database_target_no_standby(name, standby, &server.role)),
                advice,
            );
        }
        if let Some(why) = self.ledger.closed_primary(self.group) {
            return no(why, "`biplane explain GROUP` shows whether it can fail over");
        }
        if !server.streaming {
            return no(noted(reasons::data_not_streaming(name, standby, primary)), check);
        }
        if self.fresh(primary).is_none() {
            return no(reasons::data_agent_silent(name, primary), start);
        }
        let address = self.settings.agents.get(standby);
        let link = "check the replication, and that the agents reach each other's `listen` port";
        match self.lag_ms() {
            None => no(noted(reasons::data_agents_apart(primary, standby, &address)), link),
            Some(lag) if lag > POLLING_LAG_MS => {
                no(noted(reasons::data_standby_behind(name, standby, &lag, &address)), link)
            }
            Some(_) => {
                no(reasons::data_unconfirmed(name, primary), "if this lasts, read that agent's log")
            }
        }
    }

    fn may_discard(&self, server: &DatabaseState) -> bool {
        let allowed = |fork: &Fork| self.status.discard.as_ref() == Some(&fork.id);
        server.role == DatabaseRole::Forked && server.fork.as_ref().is_some_and(allowed)
    }

    /// Returns whether a plane's server is giving up a fork that holds no acknowledged write.
    pub(crate) fn rejoins_by_itself(&self, plane: &PlaneName) -> bool {
        self.status.unconfirmed.as_ref().is_some_and(|it| it.plane == *plane)
            && self.status.server(plane).is_some_and(|it| self.may_discard(it))
    }

    /// Describes the fork of a plane's server with the next command, if that server is forked.
    pub(crate) fn fork(&self, plane: &PlaneName) -> Option<Reason> {
        let server = self.status.server(plane).filter(|it| it.role == DatabaseRole::Forked)?;
        let Fork { transactions, saved, .. } = server.fork.as_ref()?;
        let is_forked = |name: &ServiceName| {
            self.status
                .servers
                .get(plane)
                .and_then(|it| it.store(name))
                .is_some_and(|it| it.fork == server.fork)
        };
        let (name, store) = self
            .settings
            .stores()
            .find(|(name, _)| is_forked(name))
            .or_else(|| self.settings.stores().next())?;
        if store.engine == EngineKind::Files {
            return Some(reasons::store_files_forked(name, plane));
        }
        let extent = transactions
            .map_or_else(reasons::data_fork_uncounted, |it| reasons::data_fork_counted(&it));
        let next = if self.may_discard(server) {
            reasons::data_fork_discarded()
        } else {
            reasons::data_fork_waits(name)
        };
        Some(reasons::data_fork(name, plane, &extent, saved, &next))
    }

    /// Returns the state of one store on both planes, or without one, the joint state.
    fn servers(&self, store: Option<&ServiceName>) -> BTreeMap<PlaneName, ServerSummary> {
        [self.primary, self.standby]
            .map(|plane| (plane.clone(), self.server_summary(plane, store)))
            .into()
    }

    /// Returns nothing for a group whose only store is a database server.
    pub(crate) fn stores(&self) -> Vec<StoreSummary> {
        let Database { name: first, engine, others, .. } = self.settings;
        let measured = self.status.replication.as_ref().filter(|it| !self.is_stale(it));
        let stores =
            self.settings.stores().filter(|_| !others.is_empty() || *engine == EngineKind::Files);
        let summary = |(name, store): (&ServiceName, Store)| StoreSummary {
            name: name.clone(),
            engine: store.engine,
            max_loss: store.max_loss,
            servers: self.servers(Some(name)),
            lag_ms: if name == first {
                self.lag_ms()
            } else {
                measured.and_then(|it| it.progress(name)?.lag_ms)
            },
            copy_ms: measured.and_then(|it| it.stores.get(name)?.copy_ms),
        };
        stores.map(summary).collect()
    }

    fn server_summary(&self, plane: &PlaneName, store: Option<&ServiceName>) -> ServerSummary {
        let logged = self.status.servers.get(plane);
        let state =
            logged.and_then(|it| store.map_or(Some(&it.report.state), |name| it.store(name)));
        let state = state.cloned().unwrap_or_else(|| DatabaseState {
            note: Some("no agent has reported".to_owned()),
            ..DatabaseState::default()
        });
        ServerSummary {
            may_discard: self.may_discard(&state),
            role: state.role,
            streaming: state.streaming,
            synchronous: state.synchronous,
            note: state.note,
            fork: state.fork,
            concerns: state.concerns,
            stale_since: logged.filter(|it| self.is_outdated(it)).map(|it| it.wall),
        }
    }

    fn order_summary(&self) -> Option<OrderSummary> {
        let GivenOrder { order, by, reason, until } = self.status.order.clone()?;
        let is_unconfirmed = |plane: &&PlaneName| {
            order.is_for(plane)
                && self.status.server(plane).is_none_or(|it| it.obeyed != Some(order.index))
        };
        let unconfirmed = [self.primary, self.standby].into_iter().filter(is_unconfirmed);
        let unconfirmed = unconfirmed.cloned().collect();
        let (kind, plane, until) = (order.kind, order.plane, until.wall);
        Some(OrderSummary { kind, plane, by, reason, until, unconfirmed })
    }

    pub(crate) fn summary(&self) -> DatabaseSummary {
        let guarantee = self.guarantee();
        DatabaseSummary {
            name: self.settings.name.clone(),
            engine: self.settings.engine,
            max_loss: self.settings.max_loss,
            adopted: self.status.adopted,
            servers: self.servers(None),
            stores: self.stores(),
            guarantee: guarantee.as_ref().ok().copied(),
            no_guarantee: guarantee.err().map(|it| it.why.to_string()),
            lag_ms: self.lag_ms(),
            order: self.order_summary(),
        }
    }
}
