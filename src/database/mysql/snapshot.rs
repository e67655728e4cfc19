//! A server's role and transactions, as it reports them.

use std::path::Path;

use biplane_model::Address;

use super::binlog::Binlog;
use super::gtid::GtidSet;
use super::session::{Failure, Row, Session, host_of};
use crate::engine::EngineError;

/// The replication state of one server.
#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    pub(super) uuid: String,
    pub(super) data_dir: String,
    pub(super) is_writable: bool,
    /// Whether even administrators cannot write (`super_read_only`).
    pub(super) is_closed: bool,
    pub(super) executed: GtidSet,
    /// The transactions that are being committed. A replica can have them before `executed` does.
    pub(super) committing: GtidSet,
    /// The transactions that are no longer in the binary log.
    pub(super) purged: GtidSet,
    pub(super) channel: Option<Channel>,
    /// The binary log, if the server is no replica and each commit there survives a power cut.
    pub(super) binlog: Option<Binlog>,
}

/// A replica's link to its source.
#[derive(Clone, Debug)]
pub(super) struct Channel {
    /// The transactions that are complete in the relay log.
    pub(super) received: GtidSet,
    /// The row of `SHOW REPLICA STATUS`.
    pub(super) status: Row,
}

impl Snapshot {
    pub(super) async fn read(session: &mut Session) -> Result<Self, Failure> {
        // Transactions move from the relay log through `gtid_owned` to `gtid_executed`, and stop
        // when the server is read-only. Reading in this order misses none.
        let mut channels = session.rows("SHOW REPLICA STATUS").await?;
        let query = "SELECT @@server_uuid AS uuid, @@datadir AS data_dir, @@gtid_mode AS gtids, \
             @@read_only AS read_only, @@super_read_only AS closed, @@global.gtid_owned AS owned, \
             @@log_bin_index AS log_index, @@log_bin_basename AS log_base, \
             @@log_bin AND @@sync_binlog = 1 AS log_is_durable";
        let server = session.row(query).await?;
        let query = "SELECT @@global.gtid_executed AS executed, @@global.gtid_purged AS purged";
        let sets = session.row(query).await?;
        let unusable = |text: &str| Err(EngineError(text.to_owned()).into());
        if !server.is_on("gtids") {
            return unusable("GTIDs are off: set gtid_mode = ON and enforce_gtid_consistency = ON");
        }
        if channels.len() > 1 {
            return unusable("the server has several replication channels: remove all but one");
        }
        let channel = match channels.pop() {
            Some(status) => Some(Channel { received: status.gtids("Retrieved_Gtid_Set")?, status }),
            None => None,
        };
        let purged = sets.gtids("purged")?;
        // A server in a container knows its data directory by another path than the agent.
        let relative = |column| {
            let path = Path::new(server.text(column));
            path.strip_prefix(server.text("data_dir")).unwrap_or(path).to_owned()
        };
        let binlog = (channel.is_none() && server.is_on("log_is_durable")).then(|| Binlog {
            uuid: server.text("uuid").to_owned(),
            index: relative("log_index"),
            base: relative("log_base"),
            purged: purged.clone(),
        });
        Ok(Self {
            uuid: server.text("uuid").to_owned(),
            data_dir: server.text("data_dir").to_owned(),
            is_writable: !server.is_on("read_only"),
            is_closed: server.is_on("closed"),
            executed: sets.gtids("executed")?,
            committing: server.gtids("owned")?,
            purged,
            channel,
            binlog,
        })
    }

    /// Returns the channel of a server that is a read-only replica.
    pub(super) fn as_standby(&self) -> Option<&Channel> {
        self.channel.as_ref().filter(|_| !self.is_writable)
    }

    /// Returns all that a replica of this server can have received.
    pub(super) fn logged(&self) -> GtidSet {
        self.executed.union(&self.committing)
    }

    /// Returns all that this server would have after a promotion.
    pub(super) fn held(&self) -> GtidSet {
        let received = self.channel.as_ref().map(|channel| &channel.received);
        received.map_or_else(|| self.executed.clone(), |it| it.union(&self.executed))
    }
}

impl Channel {
    /// Returns the UUID of the source. It is empty until the replica has connected once.
    pub(super) fn source_uuid(&self) -> &str {
        self.status.text("Source_UUID")
    }

    pub(super) fn source_address(&self) -> Option<Address> {
        let (host, port) = (self.status.text("Source_Host"), self.status.text("Source_Port"));
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        Address::try_from(format!("{host}:{port}")).ok()
    }

    pub(super) fn leads_to(&self, address: &Address) -> bool {
        self.status.text("Source_Host").eq_ignore_ascii_case(&host_of(address))
            && self.status.number("Source_Port") == u64::from(address.port())
    }

    pub(super) fn is_receiving(&self) -> bool {
        self.status.is_on("Replica_IO_Running")
    }

    pub(super) fn is_applying(&self) -> bool {
        self.status.is_on("Replica_SQL_Running")
    }

    /// Returns the error that stopped the applier. The relay log is then of no use.
    pub(super) fn applier_error(&self) -> Option<String> {
        // The error's text can quote rows, which do not belong in the cluster's log.
        let number = self.status.number("Last_SQL_Errno");
        (number != 0 && !self.is_applying()).then(|| {
            format!(
                "the replica cannot apply a transaction (error {number}): see SHOW REPLICA STATUS"
            )
        })
    }

    /// Returns why the replica does not stream.
    pub(super) fn problem(&self) -> Option<String> {
        self.applier_error().or_else(|| match self.status.text("Last_IO_Error") {
            _ if self.is_receiving() && self.is_applying() => None,
            "" => Some("replication is not running".to_owned()),
            error => Some(error.to_owned()),
        })
    }
}
