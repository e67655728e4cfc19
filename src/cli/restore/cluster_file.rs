//! Builds the cluster file of a restored cluster: the old file with new Raft ids for the
//! controllers.

use std::io::ErrorKind;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::Path;
use std::time::Duration;

use biplane_config::{ClusterText, parse_cluster};
use biplane_kernel::ledger::{Backup, Cluster, Member, first_member_id};
use biplane_model::Address;

use crate::backup::config_text;
use crate::exit::Failure;
use crate::setup::member_text::{set_controller_value, set_value};

/// Connect timeout with which a restore checks that the old controllers are stopped.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The name of the backup's cluster file in error messages.
const IN_BACKUP: &str = "the cluster file in the backup";

/// The new cluster file, as text and parsed.
pub(super) struct NewFile {
    pub(super) text: String,
    pub(super) cluster: Cluster,
}

/// Returns the backup's configuration in two forms: as this version parses its text, and as it was
/// logged.
fn old_configs(backup: &Backup) -> Vec<Cluster> {
    let read = config_text(backup).and_then(|text| parse_cluster(IN_BACKUP, text).ok());
    let logged = backup.ledger.config().map(|config| Cluster::clone(config));
    read.map(|checked| checked.cluster).into_iter().chain(logged).collect()
}

impl NewFile {
    /// Builds the file from `given`, or else from the text in the backup.
    pub(super) fn new(
        backup: &Backup,
        given: Option<&Path>,
        generation: u32,
        isolated: bool,
    ) -> Result<Self, Failure> {
        let (name, source) = match (given, config_text(backup)) {
            (Some(file), _) => (file.display().to_string(), ClusterText::read(file)?),
            (None, Some(text)) => {
                (IN_BACKUP.to_owned(), ClusterText::received(IN_BACKUP, text.to_owned()))
            }
            (None, None) => {
                let what = "the backup has no text of its cluster file";
                return Err(Failure::failed(what, "pass your own copy with --cluster-file"));
            }
        };
        let read = source.parse()?.cluster;
        let mut text = source.into_text();
        let same = |old: Cluster| Cluster { members: read.members.clone(), ..old } == read;
        if !old_configs(backup).into_iter().any(same) {
            return Err(Failure::failed(
                format!("{name} differs from the backup in more than [controllers]"),
                "edit the output of `biplane backup --check FILE --show-config`; make other changes after the restore, with \
                 `biplane config apply`",
            ));
        }
        let unchanged = || {
            Failure::failed(format!("{name} cannot be edited"), "write [controllers.NAME] tables")
        };
        let ids = first_member_id(&backup.ledger, generation).0..;
        for (id, controller) in ids.zip(read.members.values()) {
            let changed =
                set_controller_value(&text, controller.name.as_str(), "id", &id.to_string());
            text = changed.ok_or_else(unchanged)?;
        }
        if isolated {
            let short: String = read.name.as_str().chars().take(50).collect();
            let renamed = set_value(&text, &[], "cluster", &format!("\"{short}-rehearsal\""));
            text = renamed.ok_or_else(unchanged)?;
        }
        Ok(Self { cluster: parse_cluster(&name, &text)?.cluster, text })
    }

    /// Fails if anything listens at the Raft address of an old or a new controller.
    pub(super) fn check_controllers_stopped(
        &self,
        backup: &Backup,
        behind_balancers: bool,
    ) -> Result<(), Failure> {
        let old = old_configs(backup);
        let controllers =
            old.iter().take(1).chain([&self.cluster]).flat_map(|it| it.members.values());
        let running = std::thread::scope(|scope| {
            let ask = |controller| {
                scope.spawn(move || {
                    Some(controller)
                        .filter(|it: &&Member| answers(&it.member_address, behind_balancers))
                })
            };
            let asked: Vec<_> = controllers.map(ask).collect();
            asked.into_iter().find_map(|asked| asked.join().ok()?)
        });
        running.map_or(Ok(()), |controller| {
            Err(Failure::failed(
                format!("controller {} answers at {}", controller.name, controller.member_address),
                "stop every old controller first: two clusters must never run at once. To rehearse, use `biplane restore \
                 --isolated`",
            ))
        })
    }
}

fn answers(address: &Address, behind_balancer: bool) -> bool {
    let mut sockets = address.to_string().to_socket_addrs().into_iter().flatten();
    sockets.any(|socket| {
        let connected = TcpStream::connect_timeout(&socket, CONNECT_TIMEOUT);
        connected.is_ok_and(|stream| !(behind_balancer && is_closed_unasked(&stream)))
    })
}

/// Returns whether the other side hangs up before a byte is sent. Some load balancers accept a
/// connection although no pod runs, and then do so. A controller waits for the TLS handshake.
fn is_closed_unasked(stream: &TcpStream) -> bool {
    let read = stream.set_read_timeout(Some(CONNECT_TIMEOUT)).and_then(|()| stream.peek(&mut [0]));
    read.map_or_else(|error| error.kind() == ErrorKind::ConnectionReset, |count| count == 0)
}
