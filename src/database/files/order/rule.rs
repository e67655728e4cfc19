//! The firewall rule that sends the packets of one connection to the agent.
//!
//! Without an agent, Linux drops them. A rule that is left over costs only that connection: the standby's next has another port.

use std::io;
use std::net::IpAddr;

use biplane_model::ServiceName;
use tokio::process::Command;

use crate::engine::Ports;
use crate::tool;

/// A packet that has waited skips the rest of this chain. All other chains still see it.
const CHAIN: &str = "POSTROUTING";
const IPV4: &str = "iptables";
const IPV6: &str = "ip6tables";

fn command(program: &str, action: &str, words: &str) -> Command {
    let mut command = tool::command(program);
    command.args(["--wait", "1", "--table", "mangle", action]).args(words.split(' '));
    command
}

async fn run(program: &str, action: &str, words: &str) -> io::Result<String> {
    tool::output(&mut command(program, action, words)).await.map_err(io::Error::other)
}

/// The rules for one database, also those of an earlier process, or of a saved firewall.
pub(super) struct Rules {
    comment: String,
}

impl Rules {
    pub(super) fn of(database: &ServiceName) -> Self {
        Self { comment: format!("-m comment --comment biplane-{database}") }
    }

    pub(super) const fn for_connection(&self, ports: Ports, peer: IpAddr) -> Rule<'_> {
        Rule { rules: self, ports, peer }
    }

    /// Returns the words of each.
    async fn listed(&self, program: &str) -> io::Result<Vec<String>> {
        let all = run(program, "--list-rules", CHAIN).await?.replace('"', "");
        let own = all.lines().filter(|it| it.contains(&format!("{} ", self.comment)));
        Ok(own.filter_map(|it| it.strip_prefix("-A ")).map(str::to_owned).collect())
    }

    /// Fails if this host could have no rule.
    pub(super) async fn check(&self) -> io::Result<()> {
        self.listed(IPV4).await.map(drop)
    }

    pub(super) async fn clear(&self) -> io::Result<()> {
        // A kernel may lack IPv6.
        for words in self.listed(IPV6).await.unwrap_or_default() {
            run(IPV6, "--delete", &words).await?;
        }
        for words in self.listed(IPV4).await? {
            run(IPV4, "--delete", &words).await?;
        }
        Ok(())
    }
}

pub(super) struct Rule<'a> {
    rules: &'a Rules,
    ports: Ports,
    peer: IpAddr,
}

impl Rule<'_> {
    /// No two servers of a host have the same.
    pub(super) const fn queue(&self) -> u16 {
        self.ports.server
    }

    const fn program(&self) -> &'static str {
        if self.peer.is_ipv4() { IPV4 } else { IPV6 }
    }

    /// Returns the words as `iptables` lists them.
    fn words(&self) -> String {
        let Self { rules: Rules { comment }, ports: Ports { server, client }, peer } = self;
        let (bits, queue) = (if peer.is_ipv4() { 32 } else { 128 }, self.queue());
        format!(
            "{CHAIN} -d {peer}/{bits} -p tcp -m tcp --sport {server} --dport {client} {comment} -j NFQUEUE --queue-num {queue}"
        )
    }

    /// Makes this the database's only rule. It comes first, because an earlier one could accept the packets.
    pub(super) async fn ensure(&self) -> io::Result<()> {
        let (program, own) = (self.program(), self.words());
        let listed = self.rules.listed(program).await?;
        if !listed.contains(&own) {
            run(program, "--insert", &own).await?;
        }
        for other in listed.iter().filter(|it| **it != own) {
            run(program, "--delete", other).await?;
        }
        Ok(())
    }

    pub(super) fn remove(&self) {
        if let Err(error) =
            tool::output_blocking(&mut command(self.program(), "--delete", &self.words()))
        {
            tracing::debug!(%error, "the rule for the database's replication was not removed");
        }
    }
}
