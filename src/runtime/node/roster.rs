//! Keeps a controller's peer links in line with the membership in the log, and stops a controller
//! that has been replaced.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

use biplane_io::transport::{Gone, Peer, Roster, Rosters};
use biplane_kernel::controller::View;
use biplane_kernel::ledger::{self, Cluster, Ledger, Member};
use biplane_model::{MemberId, MemberName};
use biplane_net::identity::member_server_name;
use biplane_storage::STORE_FILE;
use tokio::sync::watch;

use crate::limits::ROSTER_EVERY;

/// A marker file in the data directory of a replaced controller.
const REPLACED_FILE: &str = "replaced";

/// Returns the address and TLS name of a controller.
pub(crate) fn peer(controller: &Member, cluster: &MemberName) -> (MemberId, Peer) {
    let server_name = member_server_name(controller.name.as_str(), cluster.as_str());
    (controller.id, Peer { address: controller.member_address.clone(), server_name })
}

fn roster(ledger: &Ledger, file: &Cluster, joins: bool) -> Roster {
    let known = ledger::Roster { ledger, file };
    let peers =
        known.ids().filter_map(|id| known.get(id)).map(|controller| peer(controller, &file.name));
    let gone = ledger.members().retired.iter().map(|(id, retired)| {
        let server_name = member_server_name(retired.name.as_str(), file.name.as_str());
        (*id, Gone { server_name, released: retired.released })
    });
    // A new controller's cluster file lacks the member that it replaces, which may be the leader.
    // So until the log provides a configuration, set `highest_id` to 0: the transport then treats
    // every unknown id as a controller that joined recently.
    let blank = joins && ledger.config().is_none();
    let highest_id = if blank { MemberId(0) } else { known.highest_id() };
    Roster { peers: peers.collect(), gone: gone.collect(), highest_id }
}

/// Updates `rosters` from each state that the kernel publishes, until the future is dropped.
/// `joins` means that this controller's store was created to join a running cluster.
pub(crate) async fn follow(
    mut views: watch::Receiver<Option<Arc<View>>>,
    file: Arc<Cluster>,
    joins: bool,
    rosters: Rosters,
) {
    loop {
        let view = views.borrow_and_update().clone();
        if let Some(view) = view {
            rosters.set(roster(&view.ledger, &file, joins));
        }
        tokio::time::sleep(ROSTER_EVERY).await;
        if views.changed().await.is_err() {
            return;
        }
    }
}

/// Returns whether the store in this directory belongs to a replaced controller.
pub(crate) fn was_replaced(data_dir: &Path) -> bool {
    data_dir.join(REPLACED_FILE).exists() && data_dir.join(STORE_FILE).exists()
}

/// Writes the marker that prevents a restart. Otherwise the controller would serve DNS from its
/// last state while it reaches no peer.
pub(crate) fn note_replaced(data_dir: &Path) -> io::Result<()> {
    let mut file = File::create(data_dir.join(REPLACED_FILE))?;
    file.write_all(b"This controller was replaced, and never starts again.\n")?;
    file.sync_all()?;
    File::open(data_dir)?.sync_all()
}
