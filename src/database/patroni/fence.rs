//! Stops all writes of the site, using nothing outside it.

use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;

use super::dynamic::Mode;
use super::miss::Miss;
use super::state::{LOOK_TIMEOUT, Look, Member};
use super::{POLL, Patroni};
use crate::engine::EngineError;

/// The time after which a primary that Patroni has not demoted is shut down directly.
const PATIENCE: Duration = Duration::from_millis(700);
/// The time after which a fence gives up and says why. The agent repeats it.
const GIVE_UP: Duration = Duration::from_secs(5);
/// The time for which a fence waits until a member has acted on the result of `pre_promote`.
const PRE_PROMOTE_TIMEOUT: Duration = Duration::from_millis(2500);
/// The time that a planned stop spends on a checkpoint.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether a member can still acknowledge a write, after the DCS has been changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Closed,
    /// Its Patroni does not answer. It may be the primary until its leader lock has expired.
    ClosedWithoutLock,
    Open,
}

/// `spared` is whether the site was a standby already, so that no promotion can be under way.
fn verdict(look: &Look, spared: bool) -> Verdict {
    let status = match (&look.patroni, &look.postgres) {
        _ if look.is_primary() => return Verdict::Open,
        (Ok(status), _) => status,
        (Err(Miss::Refused), Err(Miss::Refused)) => return Verdict::Closed,
        (Err(_), Ok(reading)) if spared || reading.fenced => return Verdict::Closed,
        (Err(Miss::Silent), Err(Miss::Silent)) if spared => return Verdict::Closed,
        (Err(_), Ok(_) | Err(Miss::Refused)) | (Err(Miss::Silent), Err(Miss::Silent)) => {
            return Verdict::ClosedWithoutLock;
        }
        (Err(_), Err(_)) => return Verdict::Open,
    };
    // Patroni starts a stopped server as a standby, and reads the DCS again before it promotes.
    let down = ["stopped", "crashed", "start failed"].contains(&status.state.as_str())
        // Patroni takes seconds to notice that the server has gone.
        || ["stopping", "unknown"].contains(&status.state.as_str()) && matches!(look.postgres, Err(Miss::Refused));
    let closed = match status.role.as_str() {
        "master" | "primary" | "promoted" => down,
        "demoted" | "uninitialized" => true,
        // A leader's promotion may be running in the background. Patroni applies the fence to
        // PostgreSQL only when it is not.
        _ if status.leads && !spared => {
            down || status.state == "starting" || look.postgres.as_ref().is_ok_and(|it| it.fenced)
        }
        _ => true,
    };
    if closed { Verdict::Closed } else { Verdict::Open }
}

impl Patroni {
    pub(super) async fn fence_site(&self) -> Result<(), EngineError> {
        // Writes must stop in time also if Patroni or its DCS hangs.
        let halt = async {
            tokio::time::sleep(PATIENCE).await;
            loop {
                self.halt_primaries().await;
                tokio::time::sleep(PATIENCE).await;
            }
        };
        let result = tokio::select! {
            result = self.demote() => result,
            never = halt => never,
        };
        if result.is_err() {
            self.halt_primaries().await;
        }
        result
    }

    /// Waits while a member has the leader lock and is not yet promoted.
    ///
    /// Patroni acts on a failed `pre_promote` only in a primary cluster. If the fence came first, the
    /// member would keep the failure, and at its next promotion give up the lock for `ttl`.
    pub(super) async fn await_pre_promote(&self) {
        let is_promoting = async || {
            let members = self.members();
            let mut looks: FuturesUnordered<_> = members.iter().map(Member::look).collect();
            while let Some(look) = looks.next().await {
                if look.is_primary() || look.leads() {
                    return look.postgres.is_ok_and(|it| !it.is_primary);
                }
            }
            false
        };
        let began = Instant::now();
        // A hung primary must not delay the fence.
        while tokio::time::timeout(PATIENCE / 2, is_promoting()).await == Ok(true)
            && began.elapsed() < PRE_PROMOTE_TIMEOUT
        {
            self.wake_all(POLL).await;
            tokio::time::sleep(POLL / 2).await;
        }
    }

    async fn halt_primaries(&self) {
        join_all(self.members().iter().map(|it| it.server.halt_primary(LOOK_TIMEOUT))).await;
        // A hung primary obeys neither Patroni nor SQL, and would accept writes when it wakes up.
        if let Some(run) = self.last_primary.get().and_then(|it| it.run)
            && let Err(error) = run.kill()
        {
            tracing::debug!("cannot kill the last primary: {error}");
        }
    }

    async fn demote(&self) -> Result<(), EngineError> {
        let spared = self.write_fence().await? == Mode::Standby;
        let began = Instant::now();
        loop {
            let (looks, ()) = tokio::join!(self.look_at_all(), self.wake_all(LOOK_TIMEOUT));
            let with = |wanted| looks.iter().find(|look| verdict(look, spared) == wanted);
            let why = if let Some(look) = with(Verdict::Open) {
                match &look.patroni {
                    Ok(_) => {
                        format!("{} has not demoted its server; read its log", look.member.api)
                    }
                    Err(miss) => format!("{} {miss}; stop its PostgreSQL", look.member.api),
                }
            } else if let Some(look) = with(Verdict::ClosedWithoutLock)
                && !looks.iter().any(Look::leads)
                && self.is_locked().await?
            {
                format!("{} does not answer, and its leader lock has not expired", look.member.api)
            } else {
                return Ok(());
            };
            if began.elapsed() > GIVE_UP {
                return Err(EngineError(format!("the site may still accept writes: {why}")));
            }
            tokio::time::sleep(POLL / 2).await;
        }
    }

    /// Patroni demotes with an immediate shutdown, and the other site gets the last writes only
    /// after the crash recovery. A checkpoint shortens that.
    pub(super) async fn checkpoint(&self) {
        let members = self.members();
        let on_primary = |member| async move {
            let member: &Member = member;
            let is_primary = member.server.read(LOOK_TIMEOUT).await.is_ok_and(|it| it.is_primary);
            is_primary && member.server.execute(CHECKPOINT_TIMEOUT, "CHECKPOINT").await.is_ok()
        };
        let all: FuturesUnordered<_> = members.iter().map(on_primary).collect();
        let first = all.any(std::future::ready);
        if tokio::time::timeout(CHECKPOINT_TIMEOUT, first).await.is_err() {
            tracing::info!("the site is fenced before its checkpoint has ended");
        }
    }
}
