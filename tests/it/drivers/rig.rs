//! The test rig for one server: the server, its driver process, and its group in the cluster.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use biplane_drivers::Target;
use biplane_harness::retry::retried;
use biplane_kernel::controller::RouteTable;
use biplane_kernel::driver::Wanted;
use biplane_net::names::Names;
use biplane_runtime::config::parse_driver;
use serde_json::Value;

use super::server::{Daemon, LIMIT, Server, http, write};
use crate::process::{BIPLANE, Running, until};
use crate::world::{Api, PLANES};

/// Returns the top-level settings of `driver.toml` for the cluster in the directory `cluster`.
pub(super) fn head(cluster: &Path, name: &str, port: u16) -> String {
    let gateway = std::fs::read_to_string(cluster.join("gateway.toml")).unwrap();
    let controllers = &gateway.parse::<toml::Table>().unwrap()["controllers"];
    let cluster = cluster.display();
    format!(
        "name = '{name}'\nowner = 'world'\ncontrollers = {controllers}\nca = '{cluster}/ca.crt'\n\
         token = '{cluster}/gateway.token'\ndata_dir = 'driver'\nadmin = '127.0.0.1:{port}'\n"
    )
}

pub(super) struct Rig {
    /// The name that the server, the driver, the group and the route share.
    pub(super) name: &'static str,
    pub(super) server: Box<dyn Server>,
    pub(super) daemon: Option<Daemon>,
    pub(super) driver: Option<Running>,
    pub(super) api: Api,
    /// The driver's admin port.
    pub(super) port: u16,
    dir: PathBuf,
    cluster: PathBuf,
}

impl Rig {
    /// Sets up and starts the server. The driver is not started yet.
    pub(super) fn new(
        name: &'static str,
        cluster: PathBuf,
        api: Api,
        port: u16,
        set_up: fn(&Path) -> Box<dyn Server>,
    ) -> Self {
        let dir = std::env::temp_dir().join(name);
        std::fs::create_dir_all(dir.join("routes")).unwrap();
        let server = set_up(&dir);
        let mut text = head(&cluster, name, port);
        for (index, keys) in server.targets().iter().enumerate() {
            let timers = "timeout = '20s'\ninterval = '1s'\npermission_interval = '2s'";
            // The benchmark uses the default timers.
            let timers = if super::setting("BIPLANE_LATENCY").is_some() { "" } else { timers };
            let _ = writeln!(text, "[targets.t{index}]\nroute = '{name}'\n{timers}\n{keys}");
        }
        write(dir.join("driver.toml"), &text);
        let mut rig = Self { name, server, daemon: None, driver: None, api, port, dir, cluster };
        rig.start_server();
        until(LIMIT, || rig.server.is_up());
        rig.server.prepare();
        rig
    }

    pub(super) fn start_server(&mut self) {
        self.daemon = Some(Daemon::start(&self.server.command(), &self.dir.join("server.log")));
    }

    fn file(&self) -> String {
        self.dir.join("driver.toml").display().to_string()
    }

    pub(super) fn start_driver(&mut self) {
        self.driver = Some(Running::biplane(&["driver", &self.file()]));
    }

    /// Runs `biplane driver --check`, and returns its exit code and the state of each target.
    /// Retries after a timeout, which a busy machine can cause.
    pub(super) fn check(&self) -> (Option<i32>, Vec<String>) {
        retried("driver --check", || {
            let arguments = ["driver", "--check", "--json", &self.file()];
            let ended = Command::new(BIPLANE).args(arguments).output().unwrap();
            let all: Vec<Value> = serde_json::from_slice(&ended.stdout).unwrap_or_default();
            if all.is_empty() || all.iter().any(|it| it["state"] == "unknown") {
                return Err(format!("{ended:?}"));
            }
            all.iter().for_each(|it| println!("{}: {it}", self.name));
            let states = all.iter().map(|it| it["state"].as_str().unwrap().to_owned());
            Ok((ended.status.code(), states.collect()))
        })
    }

    /// Starts a switchover, and waits until the driver has the new route.
    pub(super) fn begin_switch(&self, plane: usize) {
        let key = self.next_key();
        // The idempotency key makes it safe to retry when the cluster is busy.
        retried("switch", || {
            let mut switch = self.request_switch(plane, &key);
            if switch.ended(LIMIT).success() { Ok(()) } else { Err(switch.said.join("\n")) }
        });
        self.all_targets(|target| target["plane"] == PLANES[plane]);
    }

    /// Returns an idempotency key for the next switchover.
    pub(super) fn next_key(&self) -> String {
        format!("{}-{}", self.name, self.route().epoch.counter)
    }

    pub(super) fn request_switch(&self, plane: usize, key: &str) -> Running {
        let dir = self.cluster.to_str().unwrap();
        let options = ["--forced", "--reason", "test", "--no-wait", "--key", key, "--dir", dir];
        Running::biplane(&[&["switch", self.name, "--to", PLANES[plane]], &options[..]].concat())
    }

    /// Waits until clients reach `plane` and the switchover is verified.
    pub(super) fn end_switch(&self, plane: usize) {
        self.settles_on(plane);
        until(LIMIT, || {
            let record = self.switchover();
            if record["state"] == "done" && record["to"] == PLANES[plane] {
                return Ok(());
            }
            std::thread::sleep(std::time::Duration::from_millis(90));
            Err(record.to_string())
        });
    }

    pub(super) fn settles_on(&self, plane: usize) {
        self.all_targets(|target| target["state"] == "in-sync" && target["plane"] == PLANES[plane]);
        self.serves(plane);
    }

    pub(super) fn serves(&self, plane: usize) {
        until(LIMIT, || match self.server.serves()? {
            served if served == plane => Ok(()),
            served => Err(format!("it serves {}", PLANES[served])),
        });
    }

    /// Waits until `holds` is true for every target on the driver's admin port.
    pub(super) fn all_targets(&self, holds: impl Fn(&Value) -> bool) {
        until(LIMIT, || {
            let text = http(self.port, "GET", "/targets", "")?;
            let shown: Value = serde_json::from_str(&text).unwrap();
            if shown["targets"].as_object().unwrap().values().all(&holds) {
                return Ok(());
            }
            std::thread::sleep(std::time::Duration::from_millis(90));
            Err(text)
        });
    }

    /// Returns the group's latest switchover.
    pub(super) fn switchover(&self) -> Value {
        let all = until(LIMIT, || self.api.get(&format!("/v1/switchovers?group={}", self.name)));
        all[0].clone()
    }

    /// Returns the route according to the controllers.
    pub(super) fn route(&self) -> Wanted {
        let table = until(LIMIT, || self.api.get("/v1/routes"));
        let table: RouteTable = serde_json::from_value(table).unwrap();
        let (name, entry) = table.routes.get_key_value(self.name).unwrap();
        Wanted { revision: table.revision, ..Wanted::of("world", name, entry).unwrap() }
    }

    /// Opens the driver's targets in this process, to act as a competing writer.
    pub(super) fn second_writer(&self) -> Vec<Box<dyn Target>> {
        let text = std::fs::read_to_string(self.file()).unwrap();
        let settings = parse_driver(Path::new(&self.file()), &text).unwrap();
        let names = Names::of_servers(&[]);
        settings.targets.iter().map(|target| target.open(&settings.data_dir, &names)).collect()
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let last = |lines: Vec<&str>| lines[lines.len().saturating_sub(15)..].join("\n");
        let server = std::fs::read_to_string(self.dir.join("server.log")).unwrap_or_default();
        let driver =
            self.driver.iter_mut().flat_map(|it| it.output_so_far()).map(String::as_str).collect();
        let (server, driver) = (last(server.lines().collect()), last(driver));
        println!("--- {0}:\n{server}\n--- the driver of {0}:\n{driver}", self.name);
    }
}
