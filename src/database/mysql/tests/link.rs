//! A TCP relay between two servers that a test can cut.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

/// Forwards connections to a server. Its tasks end with the test's runtime.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) address: SocketAddr,
    /// The number of bytes that the server may still send.
    budget: Arc<AtomicUsize>,
}

impl Link {
    pub(super) async fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = Self { address: listener.local_addr().unwrap(), budget: Arc::default() };
        link.mend();
        let budget = Arc::clone(&link.budget);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, server, Arc::clone(&budget)));
            }
        });
        link
    }

    pub(super) fn cut_after(&self, bytes: usize) {
        self.budget.store(bytes, Ordering::SeqCst);
    }

    pub(super) fn is_cut(&self) -> bool {
        self.budget.load(Ordering::SeqCst) == 0
    }

    pub(super) fn mend(&self) {
        self.cut_after(usize::MAX);
    }
}

async fn relay(
    mut client: TcpStream,
    server: SocketAddr,
    budget: Arc<AtomicUsize>,
) -> std::io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), server.split());
    let answers = async {
        let mut buffer = vec![0; 1 << 16];
        loop {
            let length = from_server.read(&mut buffer).await?;
            if length == 0 {
                return Ok(());
            }
            let spend = |left: usize| (left > 0).then(|| left.saturating_sub(length));
            while budget.try_update(Ordering::SeqCst, Ordering::SeqCst, spend).is_err() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            to_client.write_all(&buffer[..length]).await?;
        }
    };
    tokio::select! {
        ended = tokio::io::copy(&mut from_client, &mut to_server) => ended.map(drop),
        ended = answers => ended,
    }
}
