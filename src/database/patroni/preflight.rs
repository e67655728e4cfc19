//! Checks whether the site could be switched, and could rejoin.

use std::time::Duration;

use biplane_model::MaxLoss;

use super::dynamic::{Dynamic, Mode};
use super::miss::{self, Miss, within};
use super::server::{Server, missed};
use super::state::{Look, furthest};
use super::{NO_SYNCHRONOUS, Patroni, host_and_port};
use crate::engine::Severity::{self, Error, Warning};
use crate::engine::{Finding, Scope, Topology};
use crate::postgresql::left_behind::LeftBehind;
use crate::postgresql::survey::survey;
use crate::tool;

const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Findings(Vec<Finding>);

impl Findings {
    fn pass(&mut self, text: impl Into<String>) {
        self.fail(Severity::Ok, text, "");
    }

    fn fail(&mut self, severity: Severity, text: impl Into<String>, advice: &str) {
        self.0.push(Finding { severity, text: text.into(), advice: advice.to_owned() });
    }
}

/// The settings of PostgreSQL that matter here.
struct Parameters {
    major: i32,
    superuser: bool,
    can_rewind: bool,
    retry_ms: i32,
    keep_mb: i32,
    archives_only_as_primary: bool,
    findings: Vec<Finding>,
}

async fn parameters(server: &Server, disposable: &[String]) -> Result<Parameters, Miss> {
    let query = "SELECT current_setting('server_version_num')::int / 10000,
        current_setting('is_superuser')::bool,
        current_setting('wal_log_hints')::bool OR current_setting('data_checksums')::bool,
        (SELECT setting::int FROM pg_settings WHERE name = 'wal_retrieve_retry_interval'),
        coalesce((SELECT setting::int FROM pg_settings WHERE name = 'wal_keep_size'), 0),
        current_setting('archive_mode') = 'on'";
    let client = server.connect().await?;
    let row = client.query_one(query, &[]).await.map_err(missed)?;
    let (major, superuser): (i32, _) =
        (row.try_get(0).map_err(missed)?, row.try_get(1).map_err(missed)?);
    let mut findings = Vec::new();
    if superuser {
        let surveyed = survey(&client, &server.to_string(), major.cast_unsigned()).await;
        findings = surveyed.map_err(Miss::failed)?;
        findings
            .extend(LeftBehind::find(&client, disposable).await.map_err(Miss::failed)?.findings());
    }
    Ok(Parameters {
        major,
        superuser,
        findings,
        archives_only_as_primary: row.try_get(5).map_err(missed)?,
        can_rewind: row.try_get(2).map_err(missed)?,
        retry_ms: row.try_get(3).map_err(missed)?,
        keep_mb: row.try_get(4).map_err(missed)?,
    })
}

impl Patroni {
    pub(super) async fn check(&self, topology: &Topology, scope: Scope) -> Vec<Finding> {
        let mut found = Findings::default();
        if topology.max_loss == MaxLoss::None {
            found.fail(Error, NO_SYNCHRONOUS, "set `max_loss` to a time");
        }
        self.discover().await;
        let looks = self.look_at_all().await;
        let mut config = None;
        for look in &looks {
            let api = &look.member.api;
            match api.wake().await {
                Ok(read) => {
                    found.pass(format!("{api} accepts changes"));
                    config = Some(read);
                }
                // A site can take over without one of its replicas.
                Err(miss) if scope == Scope::Own && !look.leads() => {
                    found.fail(Warning, format!("{api} {miss}"), "start that member");
                    continue;
                }
                Err(miss) => found.fail(Error, format!("{api} {miss}"), "check `api`"),
            }
            self.check_server(&look.member.server, &mut found).await;
        }
        if let Some(config) = &config {
            self.check_config(config, &looks, scope, &mut found).await;
        }
        self.check_endpoints(topology, &looks, &mut found).await;
        found.0
    }

    async fn check_server(&self, server: &Server, found: &mut Findings) {
        let it = match within(TIMEOUT, parameters(server, &self.settings.disposable)).await {
            Ok(parameters) => parameters,
            Err(miss) => {
                let advice = "check `login`, `port` and pg_hba.conf";
                return found.fail(Error, format!("{server} {miss}"), advice);
            }
        };
        let before = found.0.len();
        found.0.extend(it.findings);
        let mut unless = |holds: bool, severity, text: &str, advice| {
            if !holds {
                found.fail(severity, format!("{server} {text}"), advice);
            }
        };
        unless(it.major >= 13, Error, "is older than version 13", "upgrade PostgreSQL");
        unless(it.superuser, Error, "has no superuser of that name", "make `login` a superuser");
        let advice = "set wal_log_hints to on";
        unless(it.can_rewind, Error, "cannot be rewound after a failover", advice);
        let advice = "set wal_retrieve_retry_interval to 500ms, or planned switchovers wait for it";
        unless(it.retry_ms <= 1_000, Warning, "is slow to reconnect", advice);
        let advice = "raise wal_keep_size to the WAL of the longest outage, and to at least 1GB";
        unless(it.keep_mb >= 1_024, Warning, "keeps little WAL for the other site", advice);
        let advice = "set archive_mode to always, or take a new base backup after each move";
        unless(
            !it.archives_only_as_primary,
            Warning,
            "may not archive its last WAL in a move",
            advice,
        );
        let waldump = tool::output(tool::command(self.waldump(it.major)).arg("--version")).await;
        let advice = "install it on this host, or set `bin_dir`; else a fork cannot be counted";
        let matches = waldump.is_ok_and(|text| text.contains(&format!(") {}", it.major)));
        unless(matches, Warning, "needs the pg_waldump of its version", advice);
        if found.0.len() == before {
            found.pass(format!("{server} has the settings for a switchover and a rejoin"));
        }
    }

    async fn check_config(
        &self,
        config: &Dynamic,
        looks: &[Look],
        scope: Scope,
        found: &mut Findings,
    ) {
        if config.is_on("pause") {
            found.fail(Error, "Patroni is paused, and promotes nothing", "run `patronictl resume`");
        }
        match looks.iter().find(|look| look.leads()) {
            Some(leader) if config.mode() == Mode::Standby && !leader.streams() => {
                let text = "the standby leader does not stream from the other site";
                found.fail(Error, text, "read the log of its PostgreSQL");
            }
            Some(leader) => found.pass(format!("{} is the leader", leader.member.api)),
            None => found.fail(Error, "no member in `api` is the leader", "list every member"),
        }
        if self.settings.api.len() > 1 {
            let text = "the site has one agent, so the loss of its host stops the database until a person acts";
            found.fail(
                Warning,
                text,
                "run an agent on every member, as docs/guides/patroni.md shows",
            );
        }
        if !self.settings.names_only_own_member()
            && let Ok((_, api)) = self.config().await
            && let Ok(size) = api.members().await.map(|it| it.len())
            && size > self.members().len()
        {
            let text = format!("the cluster has {size} members, and `api` has {}", looks.len());
            found.fail(Error, text, "list every member, or a fence cannot check them all");
        }
        if !config.get("standby_cluster", "primary_slot_name").is_null() {
            let text = "with primary_slot_name, Patroni may not read the last WAL of a fenced site";
            found.fail(Warning, text, "remove it from standby_cluster, and raise wal_keep_size");
        }
        let asks = config.get("postgresql", "pre_promote").as_str();
        if let Some(command) = asks.filter(|it| it.contains("/may-act/") && self.is_shared()) {
            self.check_agents(command, looks, found).await;
        } else if asks.is_some_and(|command| command.contains("/may-act/")) {
            found.pass("each member asks the agent before it promotes");
        } else if self.members().len() > 1 || self.settings.start.is_empty() {
            let text = "after a power loss, Patroni would accept writes without a lease";
            let advice = "set postgresql.pre_promote as docs/guides/patroni.md shows";
            found.fail(Error, text, advice);
        } else if tool::output(tool::command("systemctl").args(["is-enabled", "patroni"]))
            .await
            .is_ok_and(|answer| answer.trim() == "enabled")
        {
            let text = "Patroni starts at boot, and would accept writes without a lease";
            found.fail(Error, text, "run `systemctl disable patroni`");
        }
        if self.settings.config.is_none() {
            let text = "while no member's Patroni runs, the agent cannot confirm a fence";
            found.fail(Warning, text, "set `config` to Patroni's configuration file");
        } else if scope == Scope::Both {
            // Starting Python costs too much to do it every few seconds.
            match self.config_by_ctl().await {
                Ok(read) if read.mode() == config.mode() => found.pass("patronictl reads the DCS"),
                Ok(_) => found.fail(Error, "patronictl reads another cluster", "check `config`"),
                Err(error) => found.fail(Error, error.0, "check `config` and `patronictl`"),
            }
        }
    }

    /// Checks that `pre_promote`, which is `command`, finds an agent on each member's own host.
    async fn check_agents(&self, command: &str, looks: &[Look], found: &mut Findings) {
        let port_after =
            |host| command.split_once(host)?.1.split_once("/may-act/")?.0.parse::<u16>().ok();
        let Some(port) =
            ["//127.0.0.1:", "//localhost:", "//[::1]:"].into_iter().find_map(port_after)
        else {
            let text = "pre_promote does not ask the agent on the member's own host";
            return found.fail(
                Error,
                text,
                "let it ask 127.0.0.1, as docs/guides/patroni.md shows",
            );
        };
        found.pass("each member asks its own agent before it promotes");
        for host in looks.iter().filter(|it| it.patroni.is_ok()).map(|it| &it.member.api.url.host) {
            if matches!(miss::connect(&self.names, host, port).await, Err(Miss::Refused)) {
                found.fail(
                    Warning,
                    format!("no agent runs on {host}, so that member cannot become the primary"),
                    "start one there",
                );
            }
        }
    }

    async fn check_endpoints(&self, topology: &Topology, looks: &[Look], found: &mut Findings) {
        let Some((_, own)) = furthest(looks) else { return };
        let mut primaries = 0;
        for endpoint in [&topology.own, &topology.other] {
            let (host, port) = host_and_port(endpoint);
            let server = Server::new(&host, port, &self.settings.login, &self.names);
            let advice = "each of `endpoints` must lead to the leader of its site";
            match server.read(TIMEOUT).await {
                Ok(it) if it.progress.as_ref().is_some_and(|it| it.beyond(own).is_none()) => {
                    found.fail(Error, format!("{server} has another database"), advice);
                }
                Ok(it) => primaries += usize::from(it.is_primary),
                Err(miss) => return found.fail(Error, format!("{server} {miss}"), advice),
            }
        }
        if primaries == 1 {
            found.pass("one of the endpoints is a primary, and the other a standby");
        } else {
            let advice = "one site must be a standby cluster, and each endpoint its site's leader";
            found.fail(Error, format!("{primaries} of the endpoints are primaries"), advice);
        }
    }
}
