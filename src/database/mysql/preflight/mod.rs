//! Checks whether a switchover and a rejoin would work, and changes nothing.

mod host;
mod pair;
mod server;

use std::time::Duration;

use biplane_model::MaxLoss;
use tokio::time::timeout;

use self::server::Server;
use super::Mysql;
use super::session::{Failure, Purpose, Session};
use crate::engine::{Finding, Scope, Severity, Topology};

/// The time that all checks may take.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The length of the longest password that a replica can store.
const PASSWORD_BYTES: usize = 32;

/// The findings so far.
#[derive(Debug, Default)]
struct Findings(Vec<Finding>);

impl Findings {
    fn add(&mut self, severity: Severity, text: impl Into<String>, advice: impl Into<String>) {
        self.0.push(Finding { severity, text: text.into(), advice: advice.into() });
    }

    fn passed(&mut self, text: impl Into<String>) {
        self.add(Severity::Ok, text, "");
    }

    fn warning(&mut self, text: impl Into<String>, advice: impl Into<String>) {
        self.add(Severity::Warning, text, advice);
    }

    fn error(&mut self, text: impl Into<String>, advice: impl Into<String>) {
        self.add(Severity::Error, text, advice);
    }

    /// Returns the value of `result`, or records its failure.
    fn require<T>(&mut self, result: Result<T, Failure>) -> Option<T> {
        let advice = "check that the server runs, that its address is right, and that the user of \
             `login` can log in from this host with the privileges in docs/guides/mysql.md";
        result.map_err(|failure| self.error(failure.text, advice)).ok()
    }
}

pub(super) async fn run(engine: &Mysql, topology: &Topology, scope: Scope) -> Vec<Finding> {
    let mut findings = Findings::default();
    if timeout(TIMEOUT, check(engine, topology, scope, &mut findings)).await.is_err() {
        findings.error("a server did not answer in time", "check that both servers work");
    }
    findings.0
}

async fn check(engine: &Mysql, topology: &Topology, scope: Scope, findings: &mut Findings) {
    let login = &engine.settings.login;
    if login.read_password().is_ok_and(|it| it.is_some_and(|it| it.len() > PASSWORD_BYTES)) {
        let advice = format!("use a password of at most {PASSWORD_BYTES} bytes");
        findings.error("the password is too long for replication", advice);
    }
    let is_synchronous = topology.max_loss == MaxLoss::None;
    let local = engine.connect(Purpose::Control).await;
    let mut own = Server::check("this server", local, is_synchronous, findings).await;
    let remote = Session::remote(login, &topology.other).await;
    let name = format!("the server at {}", topology.other);
    // The other agent reports on its server, but not on whether this host can enter it.
    let mut unreported = Findings::default();
    let of_other =
        if scope == Scope::Own && remote.is_ok() { &mut unreported } else { &mut *findings };
    let mut other = Server::check(&name, remote, is_synchronous, of_other).await;
    if let Some(own) = &mut own {
        host::check(engine, own, findings).await;
    }
    if let (Some(own), Some(other)) = (&mut own, &mut other)
        && (scope == Scope::Both || !own.snapshot.is_writable)
    {
        let checked = pair::check(own, other, topology, findings).await;
        findings.require(checked);
    }
}
