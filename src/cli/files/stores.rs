//! Reaches the stores of files: those of this host's agent by its socket, or those of a group through the controllers.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use biplane_api::{FilesAnswers, FilesBody};
use biplane_kernel::controller::GroupStatus;
use biplane_kernel::lease::FilesQuestion;
use biplane_model::{
    AnswerState, EngineKind, FilesAnswer, FilesRequest, GroupName, PlaneName, ServiceName,
};
use biplane_runtime::agent::FileStore;
use biplane_runtime::config::parse_agent;
use indicatif::ProgressBar;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::Target;
use crate::client::reach::{self, Reach};
use crate::exit::Failure;
use crate::output::render::{printable, wrapped};
use crate::{Context, eprint_line};

/// Time between two looks at the answers.
const POLL: Duration = Duration::from_millis(150);
/// Time after which a list goes on without an agent that has said nothing.
const SILENT_AFTER: Duration = Duration::from_secs(4);

/// One store on one plane.
#[derive(Clone, Debug)]
pub(super) struct Host {
    store: ServiceName,
    plane: PlaneName,
}

/// The answer of one host. It is also the `--json` output of a command that changes something.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Answered {
    pub(super) store: ServiceName,
    pub(super) plane: PlaneName,
    #[serde(flatten)]
    pub(super) answer: FilesAnswer,
}

impl Answered {
    pub(super) fn host(&self) -> Host {
        Host { store: self.store.clone(), plane: self.plane.clone() }
    }
}

enum Way {
    Socket(Vec<FileStore>),
    Controllers { reach: Box<Reach>, group: GroupName, reason: String },
}

pub(super) struct Stores {
    way: Way,
    names: Vec<ServiceName>,
    /// The planes to ask, the active one first.
    planes: Vec<PlaneName>,
}

/// Shows what an agent is doing: in one line at a terminal, and otherwise in a line each.
struct Progress {
    spinner: ProgressBar,
    last: std::cell::RefCell<String>,
}

impl Progress {
    fn new() -> Self {
        Self {
            spinner: ProgressBar::new_spinner().with_finish(indicatif::ProgressFinish::AndClear),
            last: std::cell::RefCell::default(),
        }
    }

    fn show(&self, text: &str) {
        if text.is_empty() || self.last.replace(text.to_owned()) == text {
            return;
        }
        if self.spinner.is_hidden() {
            return eprint_line(&printable(text));
        }
        self.spinner.set_message(printable(text));
        self.spinner.enable_steady_tick(POLL);
    }
}

impl Stores {
    pub(super) async fn open(target: &Target, context: &Context) -> Result<Self, Failure> {
        let Ok(name) = ServiceName::new(&target.name) else { return Self::of_agent(target) };
        if Path::new(&target.name).is_file() {
            return Self::of_agent(target);
        }
        let reach = Box::new(Reach::open(&context.shared)?);
        let groups: Vec<GroupStatus> = reach.client.get_json("/v1/groups").await?;
        let (group, database) = crate::database::named(&groups, &name).map_err(|_| {
            Failure::failed(
                format!("there is no group or store `{name}` with files"),
                "`biplane status` lists them",
            )
        })?;
        let of_files = || {
            database
                .stores
                .iter()
                .filter(|it| it.engine == EngineKind::Files)
                .map(|it| it.name.clone())
        };
        let names =
            Vec::from_iter(of_files().filter(|it| *it == name || of_files().all(|it| it != name)));
        if names.is_empty() {
            return Err(Failure::failed(
                format!("{group} has no store with engine = \"files\""),
                "`biplane status` lists the stores",
            ));
        }
        let mut planes = target
            .plane
            .clone()
            .map_or_else(|| database.servers.keys().cloned().collect(), |it| vec![it]);
        planes
            .sort_by_key(|plane| !groups.iter().any(|it| it.name == *group && it.plane == *plane));
        Ok(Self {
            way: Way::Controllers { group: group.clone(), reach, reason: target.reason.clone() },
            names,
            planes,
        })
    }

    fn of_agent(target: &Target) -> Result<Self, Failure> {
        let path = Path::new(&target.name);
        let file = parse_agent(path, &reach::read(path)?)?;
        let stores = FileStore::all(&file);
        if stores.is_empty() {
            let what = format!("{} has no store with engine = \"files\"", path.display());
            return Err(Failure::failed(what, "name the agent.toml of the application's host"));
        }
        if target.plane.as_ref().is_some_and(|it| *it != file.plane) {
            return Err(Failure::usage(
                format!("{} is for the plane {}", path.display(), file.plane),
                "name the group instead of the file",
            ));
        }
        Ok(Self {
            names: stores.iter().map(|it| it.name.clone()).collect(),
            planes: vec![file.plane],
            way: Way::Socket(stores),
        })
    }

    pub(super) const fn is_one_host(&self) -> bool {
        self.planes.len() == 1
    }

    /// Returns whether these are all the hosts that were to be asked.
    pub(super) const fn are_all(&self, hosts: &[Host]) -> bool {
        hosts.len() == self.names.len() * self.planes.len()
    }

    /// Returns each store on the plane that was named, or else on the active one.
    pub(super) fn for_move(&self) -> Vec<Host> {
        let on = |plane: &PlaneName| {
            Vec::from_iter(
                self.names.iter().map(|it| Host { store: it.clone(), plane: plane.clone() }),
            )
        };
        self.planes.first().map(on).unwrap_or_default()
    }

    /// Asks each store on each plane. It goes on without a plane that does not answer, and says so.
    pub(super) async fn ask_all(&self, request: &FilesRequest) -> Result<Vec<Answered>, Failure> {
        let mut all = Vec::new();
        for store in &self.names {
            all.extend(self.ask_planes(store, &self.planes, request).await?);
        }
        if let Some(failed) = all.iter().find(|it| it.answer.state == AnswerState::Failed) {
            return Err(Failure::failed(super::text::line(failed), ""));
        }
        Ok(all)
    }

    pub(super) async fn ask(
        &self,
        Host { store, plane }: &Host,
        request: &FilesRequest,
    ) -> Result<Answered, Failure> {
        Ok(self.ask_planes(store, std::slice::from_ref(plane), request).await?.remove(0))
    }

    /// Returns at least one answer.
    async fn ask_planes(
        &self,
        store: &ServiceName,
        planes: &[PlaneName],
        request: &FilesRequest,
    ) -> Result<Vec<Answered>, Failure> {
        let answered = |plane: &PlaneName, answer| Answered {
            store: store.clone(),
            plane: plane.clone(),
            answer,
        };
        let progress = Progress::new();
        let (reach, group, reason) = match &self.way {
            Way::Controllers { reach, group, reason } => (reach, group, reason),
            Way::Socket(stores) => {
                let own = stores.iter().find(|it| it.name == *store).unwrap_or(&stores[0]);
                let answer = own
                    .ask(request, |text| progress.show(text))
                    .await
                    .map_err(|error| unreachable(&error))?;
                return Ok(vec![answered(&planes[0], answer)]);
            }
        };
        let plane = planes.first().filter(|_| planes.len() == 1).cloned();
        let question =
            FilesQuestion { id: rand_id(), store: store.clone(), plane, request: request.clone() };
        let (path, body) =
            (format!("/v1/groups/{group}/files"), FilesBody { question, reason: reason.clone() });
        let next = format!("`biplane files list {group}` shows what was done");
        reach
            .client
            .post_json::<_, ()>(&path, &body, None)
            .await
            .map_err(|error| Failure::unsettled(error, &next))?;
        let began = Instant::now();
        loop {
            sleep(POLL).await;
            let FilesAnswers { question, mut answers } = reach.client.get_json(&path).await?;
            if question.as_ref() != Some(&body.question) {
                let why = if question.is_some() {
                    "another command has taken this one's place"
                } else {
                    "the agent has not answered for 30 s"
                };
                return Err(Failure::failed(
                    why,
                    format!("`biplane status` shows whether it runs, and {next}"),
                ));
            }
            if let Some(working) = answers.values().find(|it| it.state == AnswerState::Working) {
                progress.show(&working.text);
                continue;
            }
            if answers.len() < planes.len()
                && (answers.is_empty() || began.elapsed() < SILENT_AFTER)
            {
                continue;
            }
            for plane in planes.iter().filter(|it| !answers.contains_key(*it)) {
                eprint_line(
                    wrapped(
                        &format!("The agent on {plane} does not answer, so its sets are left out."),
                        "",
                    )
                    .trim_end(),
                );
            }
            return Ok(planes
                .iter()
                .filter_map(|it| Some(answered(it, answers.remove(it)?)))
                .collect());
        }
    }
}

fn rand_id() -> u32 {
    use std::hash::{BuildHasher as _, RandomState};
    RandomState::new().hash_one(std::process::id()) as u32
}

fn unreachable(error: &std::io::Error) -> Failure {
    match error.kind() {
        ErrorKind::PermissionDenied => Failure::failed(
            "only root may ask the agent",
            "run this as root, or name the group instead of the file",
        ),
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => Failure::failed(
            "no agent with this file runs on this host",
            "start it with `systemctl start biplane-database-agent`",
        ),
        _ => Failure::failed(
            format!("the agent has stopped before it answered: {error}"),
            "nothing is lost: repeat the command when it runs again",
        ),
    }
}
