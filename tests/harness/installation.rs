//! The files that `biplane init` writes for a cluster, and the processes and clients that use them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use biplane_api::client::{ApiClient, ClientTimes};
use biplane_net::identity::api_client_tls;
use rustls::ClientConfig;
use serde_json::Value;

use crate::cluster::{NODES, init, write};
use crate::process::{Process, run};

/// A `biplane` program, and a directory with one cluster's files and logs.
#[derive(Clone, Debug)]
pub struct Installation {
    program: PathBuf,
    root: PathBuf,
    logs: PathBuf,
}

impl Installation {
    /// Runs `biplane init` on the text of a cluster file, with the further arguments `more`.
    pub fn init(
        program: impl Into<PathBuf>,
        root: &Path,
        cluster_file: &str,
        more: &[&str],
    ) -> Result<Self, String> {
        let installation =
            Self { program: program.into(), root: root.to_owned(), logs: root.to_owned() };
        let given = root.join("given.toml");
        write(&given, cluster_file)?;
        init(Command::new(&installation.program), &installation.cluster(), &given, more)?;
        Ok(installation)
    }

    /// Keeps the logs in another directory, for a root that does not outlast the run.
    #[must_use]
    pub fn with_logs_in(self, dir: &Path) -> Self {
        Self { logs: dir.to_owned(), ..self }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the directory that `biplane init` created.
    pub fn cluster(&self) -> PathBuf {
        self.root.join("cluster")
    }

    /// Returns a node's directory.
    pub fn node(&self, node: usize) -> PathBuf {
        self.cluster().join(NODES[node])
    }

    pub fn node_file(&self, node: usize) -> PathBuf {
        self.node(node).join("controller.toml")
    }

    /// Returns a node's data directory.
    pub fn data(&self, node: usize) -> PathBuf {
        self.node(node).join("data")
    }

    /// Returns the log file of a process. Restarts append to the same file.
    pub fn log(&self, name: &str) -> PathBuf {
        self.logs.join(format!("{name}.log"))
    }

    /// Returns the file of a gateway, agent or driver.
    pub fn settings(&self, name: &str) -> PathBuf {
        self.cluster().join(format!("{name}.toml"))
    }

    /// Writes the file of a gateway, agent or driver: its name, its way to the controllers, and
    /// `rest`.
    pub fn write_settings(&self, name: &str, rest: &str) -> Result<(), String> {
        let client = read(&self.settings("client"))?.replace("\"token\"", "\"gateway.token\"");
        write(&self.settings(name), &format!("name = \"{name}\"\n{client}{rest}"))
    }

    /// Replaces the text of a file with the result of `change`.
    pub fn edit(file: &Path, change: impl FnOnce(String) -> String) -> Result<(), String> {
        write(file, &change(read(file)?))
    }

    /// Starts `biplane WORDS… FILE`, which logs to `log(name)` and dies with the calling thread.
    /// `launcher` must exec its arguments, as `Network::command` does.
    pub fn start(
        &self,
        mut launcher: Command,
        words: &[&str],
        file: &Path,
        name: &str,
    ) -> Result<Process, String> {
        launcher.arg(&self.program).args(words).arg(file);
        launcher.args(["--parent", &std::process::id().to_string()]);
        Process::start(&mut launcher, &self.log(name))
    }

    /// Returns a command of the command line, with the admin's token.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(args).env("BIPLANE_DIR", self.cluster());
        command
    }

    /// Returns the standard output of a command that must succeed.
    pub fn run(&self, args: &[&str]) -> Result<String, String> {
        run(&mut self.command(args))
    }

    /// Returns the output of a command with `--json`.
    pub fn json(&self, args: &[&str]) -> Result<Value, String> {
        let printed = self.run(&[args, &["--json"]].concat())?;
        serde_json::from_str(&printed).map_err(|error| format!("{args:?}: {error}: {printed}"))
    }

    pub fn status(&self) -> Result<Value, String> {
        self.json(&["status"])
    }

    /// Returns the admin's token.
    pub fn token(&self) -> Result<String, String> {
        Ok(read(&self.cluster().join("token"))?.trim().to_owned())
    }

    /// Returns the TLS settings of the cluster's clients.
    pub fn tls(&self) -> Result<Arc<ClientConfig>, String> {
        api_client_tls(&self.cluster().join("ca.crt")).map_err(|error| error.to_string())
    }

    /// Returns the admin's client of these controllers.
    pub fn client(
        &self,
        controllers: Vec<std::net::SocketAddr>,
        times: ClientTimes,
    ) -> Result<ApiClient, String> {
        Ok(ApiClient::new(controllers, Some(self.tls()?), self.token()?).with_times(times))
    }
}

fn read(path: &Path) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}
