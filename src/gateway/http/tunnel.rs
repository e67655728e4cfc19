//! Copies between a client and a plane that have switched protocols, as for a WebSocket.

use std::io;

use biplane_kernel::served::FailureKind;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy, split};
use tokio::time::timeout;

use super::failure::Failure;
use super::record::Record;
use super::session::{Flag, RequestGuard};
use super::visit::Visit;
use crate::budget::Charge;
use crate::limits;

/// The buffer that shows whether the plane sends anything. Later reads pass it by.
const FIRST_BYTES: usize = 256;

pub(super) struct Tunnel {
    pub(super) client: OnUpgrade,
    pub(super) plane: OnUpgrade,
    pub(super) record: Option<Box<Record>>,
    pub(super) visit: Option<Box<Visit>>,
    pub(super) busy: RequestGuard,
    pub(super) charge: Option<Charge>,
}

impl Tunnel {
    pub(super) async fn run(self) {
        let Self { client, plane, record, mut visit, busy: _busy, charge: _charge } = self;
        // A cut drops this future, and the record with it.
        record.iter().for_each(|record| record.set_error(Some(Failure::Interrupted)));
        let Ok((client, plane)) = tokio::try_join!(client, plane) else { return };
        let (mut from_client, mut to_client) = split(TokioIo::new(client));
        let (from_plane, mut to_plane) = split(TokioIo::new(plane));
        let has_client_closed = Flag::default();
        let upstream = async {
            copy(&mut from_client, &mut to_plane).await?;
            has_client_closed.set(true);
            to_plane.shutdown().await
        };
        let downstream = async {
            let mut from_plane = BufReader::with_capacity(FIRST_BYTES, from_plane);
            let first = timeout(limits::SOCKET_SERVED_AFTER, from_plane.fill_buf()).await;
            let first = first.map_or(Ok(false), |read| read.map(<[u8]>::is_empty));
            // A plane that only turns a user away says so in a message first.
            let is_dropped = !matches!(first, Ok(false)) && !has_client_closed.get();
            if let Some(mut visit) = visit.take().filter(|_| is_dropped) {
                visit.broke_off(FailureKind::Cut);
            }
            first?;
            copy(&mut from_plane, &mut to_client).await?;
            to_client.shutdown().await
        };
        let copied: io::Result<_> = tokio::try_join!(biased; downstream, upstream);
        if copied.is_ok() {
            record.inspect(|record| record.set_error(None));
        }
    }
}
