//! The firewall rule that sends the packets of one connection to the agent. Without an agent, they pass.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use tokio::process::Command;

use crate::engine::Ports;
use crate::tool;

/// A packet that has waited skips the rest of this chain, so the rule comes last. All other chains still see it.
const CHAIN: &str = "POSTROUTING";

pub(super) struct Rule {
    ports: Ports,
    peer: IpAddr,
}

impl Rule {
    /// A reload of the firewall removes the rule.
    pub(super) const CHECK_EVERY: Duration = Duration::from_secs(2);

    pub(super) const fn new(ports: Ports, peer: IpAddr) -> Self {
        Self { ports, peer }
    }

    /// No two servers of a host have the same.
    pub(super) const fn queue(&self) -> u16 {
        self.ports.server
    }

    fn target(&self) -> String {
        let queue = self.queue();
        format!("-m comment --comment biplane -j NFQUEUE --queue-num {queue} --queue-bypass")
    }

    fn words(&self) -> String {
        let Self { ports: Ports { server, client }, peer } = self;
        format!("{CHAIN} -d {peer} -p tcp --sport {server} --dport {client} {}", self.target())
    }

    fn command(&self, action: &str, words: &str) -> Command {
        let mut command = tool::command(if self.peer.is_ipv4() { "iptables" } else { "ip6tables" });
        command.args(["--wait", "1", "--table", "mangle", action]).args(words.split(' '));
        command
    }

    async fn run(&self, action: &str, words: &str) -> io::Result<String> {
        tool::output(&mut self.command(action, words)).await.map_err(io::Error::other)
    }

    /// Returns the words of each rule for this queue.
    pub(super) async fn listed(&self) -> io::Result<Vec<String>> {
        let (all, target) = (self.run("--list-rules", CHAIN).await?, self.target());
        let own = all.lines().filter(|it| it.ends_with(&target));
        Ok(own.filter_map(|it| it.strip_prefix("-A ")).map(str::to_owned).collect())
    }

    /// Removes the rules of an agent that was killed.
    pub(super) async fn remove_leftovers(&self) -> io::Result<()> {
        for words in self.listed().await? {
            self.run("--delete", &words).await?;
        }
        Ok(())
    }

    pub(super) async fn ensure(&self) -> io::Result<()> {
        if self.listed().await?.is_empty() {
            self.run("--append", &self.words()).await?;
        }
        Ok(())
    }
}

impl Drop for Rule {
    fn drop(&mut self) {
        if let Err(error) = tool::output_blocking(&mut self.command("--delete", &self.words())) {
            tracing::debug!(%error, "the rule for the database's replication was not removed");
        }
    }
}
