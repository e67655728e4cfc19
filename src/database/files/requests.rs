//! Takes the commands of `biplane files`: from this host by a socket, and from elsewhere by the controllers' log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use biplane_model::{AnswerState, FilesAction, FilesAnswer, FilesRequest};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::place::{create_private, run_path};
use super::tree::{About as _, if_there};
use super::{Files, locked, wire};

/// The file in the store's directory with the index of the last order that was begun.
const OBEYED: &str = "obeyed";
/// Time between two reports of progress. Each may be an entry of the log.
const TELL_EVERY: Duration = Duration::from_secs(1);
/// Time for which a command waits for an agent that has just been started, and then for its application.
const AGENT_STARTS: Duration = Duration::from_secs(5);
const CONNECT_EVERY: Duration = Duration::from_millis(50);

/// Tells the operator how far a request has got.
#[derive(Clone, Debug)]
pub(super) struct Tell {
    text: watch::Sender<String>,
    last: Arc<Mutex<Instant>>,
}

impl Tell {
    pub(super) fn nobody() -> Self {
        Self { text: watch::Sender::default(), last: Arc::new(Mutex::new(Instant::now())) }
    }

    pub(super) fn now(&self, text: impl Into<String>) {
        *locked(&self.last) = Instant::now();
        self.text.send_replace(text.into());
    }

    pub(super) fn now_and_then(&self, text: impl FnOnce() -> String) {
        if locked(&self.last).elapsed() >= TELL_EVERY {
            self.now(text());
        }
    }
}

pub(super) fn done(text: impl Into<String>) -> FilesAnswer {
    FilesAnswer::new(AnswerState::Done, text)
}

fn socket(directory: &Path) -> io::Result<PathBuf> {
    Ok(run_path("socket", &directory.canonicalize()?))
}

/// Waits for an agent that has yet to listen, as just after `systemctl restart`.
async fn connect(directory: &Path, progress: impl Fn(&str)) -> io::Result<UnixStream> {
    use io::ErrorKind::{ConnectionRefused, NotFound};
    let began = Instant::now();
    loop {
        let connected = async { UnixStream::connect(socket(directory)?).await }.await;
        let is_absent =
            matches!(&connected, Err(it) if matches!(it.kind(), NotFound | ConnectionRefused));
        if !is_absent || began.elapsed() >= AGENT_STARTS {
            return connected;
        }
        progress("waiting for the agent to start");
        tokio::time::sleep(CONNECT_EVERY).await;
    }
}

/// Asks the agent on this host, whose store has `directory`. `progress` gets what it is doing.
///
/// # Errors
/// Fails if the agent does not run, or this user may not ask it.
pub async fn ask(
    directory: &Path,
    request: &FilesRequest,
    progress: impl Fn(&str),
) -> io::Result<FilesAnswer> {
    let mut stream = connect(directory, &progress).await?;
    wire::send(&mut stream, request).await?;
    loop {
        let answer: FilesAnswer = wire::receive(&mut stream).await?;
        if answer.state != AnswerState::Working {
            return Ok(answer);
        }
        progress(&answer.text);
    }
}

impl Files {
    /// Returns the answer to the order that waits for one, with its log index.
    pub fn answer(&self) -> Option<(u64, FilesAnswer)> {
        let status = self.status();
        let (index, _) = status.entry.as_ref()?.order.as_ref()?;
        status.answer.clone().filter(|(it, _)| it == index)
    }

    /// Runs until the future is dropped.
    pub(super) async fn keep_answering(self: &Arc<Self>) {
        let listen = || {
            let path = socket(&self.directory)?;
            create_private(path.parent().unwrap_or(&path))?;
            if_there(std::fs::remove_file(&path))?;
            UnixListener::bind(&path).about(path)
        };
        let listener = match listen() {
            Ok(listener) => listener,
            Err(error) => {
                return tracing::warn!("`biplane files` cannot reach this agent: {error}");
            }
        };
        let mut connections = JoinSet::new();
        loop {
            while connections.try_join_next().is_some() {}
            match listener.accept().await {
                Ok((stream, _)) => drop(connections.spawn(Arc::clone(self).answer_at(stream))),
                Err(_) => tokio::time::sleep(TELL_EVERY).await,
            }
        }
    }

    /// The work goes on if the operator's terminal is lost.
    async fn answer_at(self: Arc<Self>, mut stream: UnixStream) -> io::Result<()> {
        let request = wire::receive(&mut stream).await?;
        let (sender, mut answers) = watch::channel(FilesAnswer::new(AnswerState::Working, ""));
        let work = self.carry_out(request, move |answer| drop(sender.send(answer)));
        let pass_on = async {
            while answers.changed().await.is_ok() {
                let answer = answers.borrow_and_update().clone();
                wire::send(&mut stream, &answer).await?;
            }
            Ok(())
        };
        tokio::join!(work, pass_on).1
    }

    /// Runs until the future is dropped.
    pub(super) async fn keep_obeying(&self) {
        let mut last = None;
        loop {
            let (index, request) = self
                .until(|it| it.entry.as_ref()?.order.clone().filter(|it| Some(it.0) != last))
                .await;
            last = Some(index);
            let report =
                |answer: FilesAnswer| self.status().answer = Some((index, answer.bounded()));
            report(FilesAnswer::new(AnswerState::Working, ""));
            let changes = request.action != FilesAction::List;
            match self
                .blocking(move |files| if changes { files.note_order(index) } else { Ok(()) })
                .await
            {
                Ok(()) => self.carry_out(request, report).await,
                Err(error) => report(FilesAnswer::new(AnswerState::Failed, error.to_string())),
            }
        }
    }

    /// A roll-back that was carried out twice would undo the writes in between.
    fn note_order(&self, index: u64) -> io::Result<()> {
        let (file, text) = (self.directory.join(OBEYED), index.to_string());
        if if_there(std::fs::read(&file))?.is_some_and(|it| it == text.as_bytes()) {
            return Err(io::Error::other(
                "the agent has restarted meanwhile: `biplane files list` shows what was done",
            ));
        }
        biplane_files::write_through(&file, &file.with_extension("next"), text.as_bytes())
            .about(file)
    }

    /// Gives `report` the progress, and then the result.
    async fn carry_out(&self, request: FilesRequest, report: impl Fn(FilesAnswer)) {
        let tell = Tell::nobody();
        let mut texts = tell.text.subscribe();
        let work = self.work(request, &tell);
        tokio::pin!(work);
        let result = loop {
            tokio::select! {
                result = &mut work => break result,
                Ok(()) = texts.changed() => report(FilesAnswer::new(AnswerState::Working, texts.borrow().as_str())),
            }
        };
        report(
            result.unwrap_or_else(|error| FilesAnswer::new(AnswerState::Failed, error.to_string())),
        );
    }

    async fn work(
        &self,
        FilesRequest { action, set, only }: FilesRequest,
        tell: &Tell,
    ) -> io::Result<FilesAnswer> {
        let is_busy = |_| {
            io::Error::other(
                "another command of `biplane files` is at work on this host: wait for its end",
            )
        };
        let _alone = (action != FilesAction::List)
            .then(|| self.asked.try_lock())
            .transpose()
            .map_err(is_busy)?;
        if matches!(action, FilesAction::MoveIn | FilesAction::MoveOut | FilesAction::RollBack) {
            let knows_role =
                self.until(|it| (!it.entry.as_ref()?.is_active || it.is_serving()).then_some(()));
            // Each action says what is wrong with a host that does not get there.
            let _ = tokio::time::timeout(AGENT_STARTS, knows_role).await;
        }
        let named = || set.clone().ok_or_else(|| io::Error::other("name a set"));
        let own = tell.clone();
        let answer = match action {
            FilesAction::List => {
                return self.blocking(move |files| files.list(set.as_deref())).await;
            }
            FilesAction::Restore => self.restore(set, &only, tell).await?,
            FilesAction::RollBack => self.roll_back(named()?, tell).await?,
            FilesAction::Discard => self.discard(named()?).await?,
            FilesAction::MoveIn => done(self.blocking(move |files| files.move_in(&own)).await?),
            FilesAction::MoveOut => done(self.blocking(move |files| files.move_out(&own)).await?),
        };
        tracing::info!(command = action.as_str(), "{}", answer.text);
        Ok(answer)
    }
}
