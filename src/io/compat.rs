//! Deprecated functions of earlier versions. The crate `biplane` offers them at their former paths.

use std::net::SocketAddr;

use biplane_model::{Moment, ProbeResult};
use biplane_net::names::Names;
use rustls::RootCertStore;
use tokio::sync::mpsc;

use crate::probe::{ProbeRunner, ProbeSettings};

impl ProbeRunner {
    #[doc(hidden)]
    #[deprecated(note = "use `with_roots`")]
    pub fn with_names_and_roots(
        settings: ProbeSettings,
        now: impl Fn() -> Moment + Send + Sync + 'static,
        results: mpsc::Sender<ProbeResult>,
        name_servers: &[SocketAddr],
        roots: RootCertStore,
    ) -> Self {
        Self::with_roots(settings, now, results, Names::of_servers(name_servers), roots)
    }
}

biplane_model::errors_as_text!(
    crate::device::DeviceError,
    crate::dns::KeyConflict,
    crate::dns::QueryError,
    crate::notify::PreflightError,
    crate::probe::FrontDoorError,
    crate::probe::HistoryError,
    crate::probe::HookError,
);

pub mod task {
    use std::pin::Pin;

    use tokio::task::JoinHandle;

    #[deprecated(note = "use `tokio::task::JoinHandle`")]
    pub type Blocking<T> = JoinHandle<T>;

    #[deprecated(note = "use `tokio::spawn`")]
    pub fn spawn<T: Send + 'static>(
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        tokio::spawn(task)
    }

    #[deprecated(note = "use `tokio::task::spawn_blocking`")]
    pub fn spawn_blocking<T: Send + 'static>(
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        tokio::task::spawn_blocking(work)
    }

    #[deprecated(note = "use `Box::pin`")]
    pub fn boxed<'a, T>(
        task: impl Future<Output = T> + Send + 'a,
    ) -> Pin<Box<dyn Future<Output = T> + Send + 'a>> {
        Box::pin(task)
    }
}
