//! Watches a host's connections to the other plane with nftables, and drops their replies in a drill.
//!
//! Dropping replies looks like the loss of a site: requests leave, and hang. The other plane can still
//! connect to this host. The rule that drops depends on a set whose elements expire, so the cut ends
//! even if the agent is killed.

mod rules;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use biplane_kernel::drill::{AddressFamily, Crossing, SeenCrossing, Transport};
use biplane_model::HolderName;
use futures_util::future::join_all;
use rules::{FIRST_CLIENT_PORT, PROOF, Rules, SEEN, SEEN_FOR};
pub use rules::{Users, Wanted};
use serde_json::Value;
use tokio::net::TcpSocket;
use tokio::time::timeout;

use super::program::Nft;

/// Time for which the test of a cut waits for replies.
const TEST_FOR: Duration = Duration::from_secs(1);

/// The result of connecting through a cut.
#[derive(Debug)]
pub enum CutTest {
    /// No connection came about. The cut has dropped replies in these families.
    Dropped(BTreeSet<AddressFamily>),
    /// The cut does not hold.
    Reached(SocketAddr),
}

/// The nftables table of one agent.
#[derive(Debug)]
pub struct CutTable {
    nft: Nft,
    name: String,
}

impl CutTable {
    pub fn new(nft: PathBuf, agent: &HolderName) -> Self {
        // The packet-filter fence deletes the tables that begin with `biplane-NAME-`.
        Self { nft: Nft(nft), name: format!("biplane_cut_{agent}") }
    }

    /// Replaces the rules.
    ///
    /// # Errors
    /// Returns the message of `nft`.
    pub async fn apply(&self, cut: &Wanted<'_>) -> Result<(), String> {
        self.apply_with(cut, None).await
    }

    async fn apply_with(&self, cut: &Wanted<'_>, test_port: Option<u16>) -> Result<(), String> {
        let (listening, first_client_port) = (&listening_ports(), first_client_port());
        let rules = Rules { table: &self.name, cut, listening, first_client_port, test_port };
        self.nft.apply(&rules.to_string()).await
    }

    /// Like `apply`, but also connects to `servers` of the other plane through the cut.
    ///
    /// # Errors
    /// Returns the message of `nft`.
    pub async fn apply_and_test(
        &self,
        cut: &Wanted<'_>,
        servers: &[SocketAddr],
    ) -> Result<CutTest, String> {
        // The socket keeps other programs from getting the port while the rules treat it specially.
        let reserved = bound(Ipv6Addr::UNSPECIFIED.into(), 0)
            .or_else(|_| bound(Ipv4Addr::UNSPECIFIED.into(), 0));
        let port = reserved.as_ref().ok().and_then(|it| it.local_addr().ok()).map(|it| it.port());
        self.apply_with(cut, port).await?;
        let connect = async |server: &SocketAddr| {
            let any = if server.is_ipv4() {
                Ipv4Addr::UNSPECIFIED.into()
            } else {
                Ipv6Addr::UNSPECIFIED.into()
            };
            let connecting = bound(any, port?).ok()?.connect(*server);
            timeout(TEST_FOR, connecting).await.ok()?.ok().map(|_| *server)
        };
        if let Some(server) =
            join_all(servers.iter().map(connect)).await.into_iter().flatten().next()
        {
            return Ok(CutTest::Reached(server));
        }
        let dropped = self.read(PROOF).await;
        Ok(CutTest::Dropped(
            dropped.iter().map(|it| AddressFamily::of(it.crossing.server.ip())).collect(),
        ))
    }

    /// Deletes the table, if there is one.
    ///
    /// # Errors
    /// Returns the message of `nft`.
    pub async fn remove(&self) -> Result<(), String> {
        self.nft.apply(&format!("add table inet {0}\ndelete table inet {0}\n", self.name)).await
    }

    /// Returns the servers that have replied in the last minute.
    pub async fn seen(&self) -> Vec<SeenCrossing> {
        self.read(SEEN).await
    }

    async fn read(&self, prefix: &str) -> Vec<SeenCrossing> {
        let mut all = Vec::new();
        for family in AddressFamily::ALL {
            let set = format!("{prefix}_{}", rules::word(family));
            all.extend(read_set(&self.nft.set(&self.name, &set).await.unwrap_or_default()));
        }
        all
    }
}

fn bound(address: IpAddr, port: u16) -> std::io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind((address, port).into())?;
    Ok(socket)
}

/// Returns the first number in a file of /proc/sys/net.
fn sysctl(name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(format!("/proc/sys/net/{name}")).ok()?;
    text.split_whitespace().next()?.parse().ok()
}

fn first_client_port() -> u16 {
    let own = sysctl("ipv4/ip_local_port_range").and_then(|it| u16::try_from(it).ok());
    own.map_or(FIRST_CLIENT_PORT, |it| it.min(FIRST_CLIENT_PORT))
}

/// Returns how full the host's conntrack table is, if it has one.
pub fn conntrack_percent() -> Option<u8> {
    let used = sysctl("netfilter/nf_conntrack_count")? * 100;
    u8::try_from(used.checked_div(sysctl("netfilter/nf_conntrack_max")?)?.min(100)).ok()
}

/// Returns the id of a user, who may be given by that id.
pub fn user_id(name: &str) -> Option<u32> {
    let by_name = || Some(nix::unistd::User::from_name(name).ok()??.uid.as_raw());
    name.parse().ok().or_else(by_name)
}

fn read_set(json: &str) -> Vec<SeenCrossing> {
    let listed: Value = serde_json::from_str(json).unwrap_or_default();
    let objects = listed["nftables"].as_array().into_iter().flatten();
    let elements = objects.filter_map(|it| it["set"]["elem"].as_array()).flatten();
    let read = |element: &Value| {
        let [address, protocol, port] = element["elem"]["val"]["concat"].as_array()?.as_slice()
        else {
            return None;
        };
        // Without /etc/protocols, `nft` prints numbers.
        let is_udp = protocol == "udp" || protocol == 17;
        let address: IpAddr = address.as_str()?.parse().ok()?;
        let server = SocketAddr::new(address, port.as_u64()?.try_into().ok()?);
        let crossing =
            Crossing { server, protocol: if is_udp { Transport::Udp } else { Transport::Tcp } };
        // `expires` is rounded down.
        let left = element["elem"]["expires"].as_u64()?.saturating_add(1);
        Some(SeenCrossing { crossing, age_ms: SEEN_FOR.as_secs().saturating_sub(left) * 1_000 })
    };
    elements.filter_map(read).collect()
}

/// Returns the TCP ports on which this host accepts connections.
fn listening_ports() -> BTreeSet<u16> {
    biplane_net::listening::sockets().map(|it| it.port).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_is_read_with_protocols_as_names_or_numbers_and_junk_is_skipped() {
        let json = r#"{"nftables": [{"metainfo": {}}, {"set": {"elem": [
            {"elem": {"val": {"concat": ["192.0.2.7", "tcp", 389]}, "expires": 59}},
            {"elem": {"val": {"concat": ["2001:db8::7", 17, 53]}, "expires": 49}},
            {"elem": {"val": {"concat": ["192.0.2.7", "tcp", 70000]}, "expires": 1}}, 5]}}]}"#;
        let seen: Vec<_> =
            read_set(json).iter().map(|it| format!("{} {}", it.crossing, it.age_ms)).collect();
        assert_eq!(seen, ["192.0.2.7:389 0", "[2001:db8::7]:53/udp 10000"]);
        assert_eq!(read_set(&json[..60]), []);
    }

    #[test]
    fn port_of_a_listener_is_found_and_that_of_its_client_is_not() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let found = [listener.local_addr(), client.local_addr()]
            .map(|it| listening_ports().contains(&it.unwrap().port()));
        assert_eq!(found, [true, false]);
    }
}
