//! The controllers' addresses that a process has learned, beside those in its configuration file.
//!
//! Controllers announce their API addresses in every authenticated response. A client may reach
//! them under other names or through NAT, where the announced addresses do not work. So announced
//! addresses are tried last, until a check shows that they work and that an address in the file
//! does not.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use axum::http::HeaderMap;
use biplane_files::write_through;
use biplane_model::Address;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::super::admit::CONTROLLERS;
use super::ApiClient;

/// The file that keeps learned addresses. It exists only while the configuration file lacks some.
const FILE: &str = "controllers.json";
/// Maximum size of the file of learned addresses that is read, in bytes.
const FILE_BYTES: u64 = 64 << 10;
/// Maximum number of announced addresses that a client learns.
const ANNOUNCED_MAX: usize = 16;

/// What a process knows about the controllers' addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Addresses {
    /// `controllers` in the process's file. The other fields are void once this changes, because
    /// the file may then name another cluster.
    configured: Vec<Address>,
    /// The addresses that a controller announced last.
    announced: Vec<Address>,
    /// The configured addresses that no controller has any more; see `check_addresses`.
    outdated: Vec<Address>,
}

fn without(all: &[Address], others: &[Address]) -> Vec<Address> {
    all.iter().filter(|address| !others.contains(address)).cloned().collect()
}

impl Addresses {
    fn of(configured: Vec<Address>) -> Self {
        Self { configured, ..Self::default() }
    }

    /// Returns the announced addresses that the configuration file lacks.
    fn missing(&self) -> Vec<Address> {
        without(&self.announced, &self.configured)
    }

    /// Returns the configured addresses that are not announced: other names, and outdated ones.
    fn unannounced(&self) -> Vec<Address> {
        without(&self.configured, &self.announced)
    }

    fn order(&self) -> Order {
        if self.outdated.is_empty() {
            return Order { current: self.configured.clone(), fallback: self.missing() };
        }
        // A configured address that is not announced may be another name of an announced one. As a
        // current address, it would make one controller count twice.
        let unannounced = self.unannounced();
        let current = [without(&self.configured, &unannounced), self.missing()].concat();
        let fallback = [without(&unannounced, &self.outdated), self.outdated.clone()].concat();
        Order { current, fallback }
    }
}

/// The addresses of a client, in the order in which it tries them.
pub(super) struct Order {
    /// The addresses at which the client expects the controllers.
    pub(super) current: Vec<Address>,
    /// The addresses to try if none of those responds.
    pub(super) fallback: Vec<Address>,
}

/// The controllers' addresses for all clients of one process. Clones share them.
#[derive(Clone, Debug)]
pub struct KnownControllers {
    addresses: watch::Sender<Addresses>,
    file: Option<PathBuf>,
}

impl KnownControllers {
    /// Begins with the `configured` addresses, and those that an earlier process has saved in
    /// `dir`. A damaged file is ignored, and so is one that was saved for other configured
    /// addresses.
    pub fn load(configured: Vec<Address>, dir: Option<&Path>) -> Self {
        let file = dir.map(|dir| dir.join(FILE));
        let saved = file.as_deref().and_then(read).filter(|saved| saved.configured == configured);
        let addresses = watch::Sender::new(saved.unwrap_or_else(|| Addresses::of(configured)));
        Self { addresses, file }
    }

    /// Saves the learned addresses, unless they are saved already or there is no directory. Blocks.
    ///
    /// # Errors
    /// Fails if the file cannot be written or removed.
    pub fn save(&self) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let addresses = self.addresses.borrow().clone();
        if addresses.announced.is_empty() || read(file).as_ref() == Some(&addresses) {
            return Ok(());
        }
        if addresses.missing().is_empty() {
            return if file.exists() { fs::remove_file(file) } else { Ok(()) };
        }
        // Several commands, or a gateway and its successor, may save at once.
        let next = file.with_extension(format!("new-{}", std::process::id()));
        write_through(file, &next, &serde_json::to_vec(&addresses)?)
    }

    /// Waits until the addresses change, for at most `limit`.
    pub async fn changed(&self, limit: Duration) {
        let _ = tokio::time::timeout(limit, self.addresses.subscribe().changed()).await;
    }

    /// Returns what to correct in the configuration file `name`, if it is outdated.
    pub fn advice(&self, name: &str) -> Option<String> {
        let list = |addresses: &[Address]| {
            addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        };
        let addresses = self.addresses.borrow();
        (!addresses.outdated.is_empty()).then(|| {
            format!(
                "`controllers` in {name} is outdated: replace {} by {}",
                list(&addresses.unannounced()),
                list(&addresses.missing())
            )
        })
    }

    pub(super) fn is_outdated(&self) -> bool {
        !self.addresses.borrow().outdated.is_empty()
    }

    /// Forgets what was learned if the configured addresses have changed.
    pub(super) fn configure(&self, configured: &[Address]) {
        self.update(|addresses| {
            if addresses.configured != configured {
                *addresses = Addresses::of(configured.to_vec());
            }
        });
    }

    /// Records the addresses that a response announces, if any.
    fn learn(&self, headers: &HeaderMap) {
        let Some(list) = headers.get(CONTROLLERS).and_then(|list| list.to_str().ok()) else {
            return;
        };
        let parse = |address: &str| Address::try_from(address.trim().to_owned()).ok();
        let announced = list.split(',').take(ANNOUNCED_MAX).map(parse).collect();
        let Some(announced) = announced else { return };
        self.update(|addresses| {
            addresses.announced = announced;
            addresses.outdated = without(&addresses.outdated, &addresses.announced);
            if addresses.missing().is_empty() {
                addresses.outdated.clear();
            }
        });
    }

    fn update(&self, change: impl FnOnce(&mut Addresses)) {
        self.addresses.send_if_modified(|addresses| {
            let before = addresses.clone();
            change(addresses);
            *addresses != before
        });
    }
}

fn read(file: &Path) -> Option<Addresses> {
    let mut bytes = Vec::new();
    File::open(file).ok()?.take(FILE_BYTES).read_to_end(&mut bytes).ok()?;
    serde_json::from_slice(&bytes).ok()
}

impl ApiClient {
    /// Makes the client learn the controllers' addresses, and share them with the other clients
    /// that use `known`.
    #[must_use]
    pub fn learning(self, known: &KnownControllers) -> Self {
        Self { known: Some(known.clone()), ..self }
    }

    /// Returns the configured addresses. If some are outdated, returns the announced ones instead.
    pub fn current_controllers(&self) -> Vec<Address> {
        self.address_order().current
    }

    /// Finds out which configured addresses are outdated. Such an address is not announced and does
    /// not respond, although every announced address that the file lacks does. Without that last
    /// condition, an alias of a controller that is only down would count as outdated.
    pub async fn check_addresses(&self) {
        let Some(known) = &self.known else { return };
        let before = known.addresses.borrow().clone();
        let missing = before.missing();
        if missing.is_empty() {
            return;
        }
        let silent = self.silent(before.unannounced()).await;
        let outdated = if silent == before.outdated || silent.is_empty() {
            silent
        } else if self.silent(missing).await.is_empty() {
            // Ask again, because a controller may have started between the two checks.
            self.silent(silent).await
        } else {
            silent.into_iter().filter(|address| before.outdated.contains(address)).collect()
        };
        known.update(|addresses| {
            if *addresses == before {
                addresses.outdated = outdated;
            }
        });
    }

    /// Returns those of the addresses at which no controller completes a handshake.
    async fn silent(&self, addresses: Vec<Address>) -> Vec<Address> {
        let answers = join_all(addresses.iter().map(|address| self.connect(address))).await;
        let checked = addresses.into_iter().zip(answers);
        checked.filter(|(_, answer)| answer.is_err()).map(|(address, _)| address).collect()
    }

    pub(super) fn address_order(&self) -> Order {
        match self.known.as_ref().filter(|_| !self.pinned) {
            Some(known) => known.addresses.borrow().order(),
            None => Order { current: self.access.load().controllers.clone(), fallback: Vec::new() },
        }
    }

    /// Records the addresses in the response of a controller that is not from before a restore.
    pub(super) fn learn(&self, headers: &HeaderMap) {
        if let Some(known) = &self.known {
            known.learn(headers);
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;
    use tokio::net::{TcpListener, TcpSocket};

    use super::super::EventUpdate;
    use super::*;

    fn at(port: u16) -> Address {
        Address::Socket(([127, 0, 0, 1], port).into())
    }

    fn announce(known: &KnownControllers, addresses: &[&Address]) {
        let list: Vec<_> = addresses.iter().map(ToString::to_string).collect();
        let mut headers = HeaderMap::new();
        headers.insert(CONTROLLERS, HeaderValue::from_str(&list.join(", ")).unwrap());
        known.learn(&headers);
    }

    fn client(known: &KnownControllers) -> ApiClient {
        let configured = known.addresses.borrow().configured.clone();
        ApiClient::new(configured, None, String::new()).learning(known)
    }

    async fn listening() -> (TcpListener, Address) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = Address::Socket(listener.local_addr().unwrap());
        (listener, address)
    }

    /// Returns a socket that reserves an address and refuses connections to it.
    fn refusing() -> (TcpSocket, Address) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = Address::Socket(socket.local_addr().unwrap());
        (socket, address)
    }

    #[test]
    fn learned_addresses_survive_restart_until_configured_ones_change() {
        let dir = tempfile::tempdir().unwrap();
        let load = |ports: [u16; 2]| KnownControllers::load(ports.map(at).into(), Some(dir.path()));
        let known = load([1, 2]);
        announce(&known, &[&at(1), &at(3)]);
        known.save().unwrap();
        assert_eq!(client(&load([1, 2])).controllers(), [1, 2, 3].map(at));
        assert_eq!(client(&load([1, 4])).controllers(), [1, 4].map(at));
        known.configure(&[1, 3].map(at));
        announce(&known, &[&at(1), &at(3)]);
        known.save().unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "nothing is left to remember");
        fs::write(dir.path().join(FILE), "{\"configured\":").unwrap();
        assert_eq!(client(&load([1, 2])).controllers(), [1, 2].map(at));
    }

    #[test]
    fn unchecked_addresses_never_delay_configured_ones() {
        let known = KnownControllers::load([1, 2, 3].map(at).into(), None);
        announce(&known, &[&at(4), &at(5)]);
        let client = client(&known);
        let turn = || client.in_turn().map(|(_, address)| address).collect::<Vec<_>>();
        client.prefer_next(1);
        assert_eq!(turn(), [3, 1, 2, 4, 5].map(at));
        client.prefer_next(2);
        assert_eq!(turn(), [1, 2, 3, 4, 5].map(at));
        assert_eq!(client.of(at(2)).controllers(), [at(2)]);
    }

    #[tokio::test]
    async fn address_is_outdated_from_a_move_until_the_move_back() {
        let ((_a, stays), (_b, old), (moved, new)) =
            (listening().await, refusing(), listening().await);
        let known = KnownControllers::load(vec![old.clone(), stays.clone()], None);
        let client = client(&known);
        announce(&known, &[&stays, &new]);
        client.check_addresses().await;
        let advice = format!("`controllers` in agent.toml is outdated: replace {old} by {new}");
        assert_eq!(known.advice("agent.toml"), Some(advice));
        assert_eq!(client.current_controllers(), [stays.clone(), new]);
        drop(moved);
        client.check_addresses().await;
        assert!(known.is_outdated(), "also while the moved controller is down");
        announce(&known, &[&stays, &old]);
        assert_eq!((known.is_outdated(), client.controllers()), (false, vec![old, stays]));
    }

    #[tokio::test]
    async fn other_name_of_stopped_controller_is_not_outdated() {
        let ((_a, up), (_b, up_alias)) = (listening().await, listening().await);
        let ((_c, down), (_d, down_alias)) = (refusing(), refusing());
        let known = KnownControllers::load(vec![up_alias, down_alias], None);
        announce(&known, &[&up, &down]);
        client(&known).check_addresses().await;
        assert_eq!(known.advice("agent.toml"), None);
    }

    #[tokio::test]
    async fn controller_with_two_names_counts_once_after_another_has_moved() {
        let ((_a, stays), (_b, alias)) = (listening().await, listening().await);
        let ((_c, old), (_d, new)) = (refusing(), listening().await);
        let known = KnownControllers::load(vec![old.clone(), alias.clone()], None);
        announce(&known, &[&new, &stays]);
        let client = client(&known);
        client.check_addresses().await;
        let advice = known.advice("agent.toml").unwrap();
        assert!(advice.ends_with(&format!("replace {old}, {alias} by {new}, {stays}")), "{advice}");
        assert_eq!(client.current_controllers(), [new.clone(), stays.clone()]);
        assert_eq!(client.controllers(), [new, stays, alias, old]);
    }

    #[tokio::test]
    async fn event_watch_tries_unchecked_addresses_only_after_all_configured_ones() {
        let ((_a, first), (_b, second), (_c, unchecked)) = (refusing(), refusing(), refusing());
        let known = KnownControllers::load(vec![first.clone(), second.clone()], None);
        announce(&known, &[&unchecked]);
        let client = client(&known);
        client.prefer_next(0);
        let mut events = std::sync::Arc::new(client).events(None);
        for expected in [second, first, unchecked] {
            let EventUpdate::Lost { controller, .. } = events.next().await else { panic!() };
            assert_eq!(controller, expected);
        }
    }
}
