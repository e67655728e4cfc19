//! `biplane notify test`: has each controller send a test alarm to a receiver.

use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_api::client::{ApiError, ClientTimes};
use biplane_api::{ConfigBody, ReceiverTest};
use biplane_config::parse_cluster;
use biplane_kernel::controller::ReceiverStatus;
use biplane_kernel::ledger::{Chat, ChatService, Cluster, Format, Member, Notify};
use biplane_model::{MemberName, NotifyName, ReasonKind};
use biplane_runtime::config::parse_node;
use biplane_runtime::node::parts::notifier;
use biplane_runtime::node::test_alarm;
use futures_util::future::join_all;
use serde::Serialize;

use crate::client::client_dir::DirSources;
use crate::client::reach::{self, Reach};
use crate::exit::{Exit, Failure};
use crate::output::render::printable;
use crate::serve::node::read_cluster;
use crate::setup::config::text_of;
use crate::setup::controller_file;
use crate::{Context, block_on, eprint_line, print, print_json};

/// Longest wait of `config apply` for the controllers' checks of the receivers.
const LONGEST_CHECK: Duration = Duration::from_secs(3);
/// Time between two requests for those checks.
const POLL: Duration = Duration::from_millis(100);

/// Commands on the receivers of alarms.
#[derive(Debug, clap::Subcommand)]
pub enum NotifyCommand {
    /// Have each controller send a test alarm to a receiver, and show its answers
    Test(TestArgs),
}

/// Arguments of `notify test`.
#[derive(Clone, Debug, clap::Args)]
pub struct TestArgs {
    /// Name of the receiver: a [notify] table in the cluster file
    #[arg(value_name = "NAME", value_parser = named)]
    name: NotifyName,
    /// Send from this host instead, with the secrets and the cluster file that this controller's file names
    #[arg(long = "controller", value_name = "controller.toml")]
    node: Option<PathBuf>,
}

/// The `--json` output of `notify test`.
#[derive(Serialize)]
struct NotifyTestResult<'a> {
    name: &'a NotifyName,
    format: &'a str,
    taken: bool,
    controllers: &'a [ControllerResult],
}

/// The outcome of the test at one controller.
#[derive(Serialize)]
struct ControllerResult {
    name: MemberName,
    /// False for a witness, which has no API through which to ask it.
    tested: bool,
    /// Why the test failed, or why a witness could not deliver.
    fault: Option<String>,
}

/// A finished test.
struct Tested {
    format: Format,
    chat: Option<Chat>,
    controllers: Vec<ControllerResult>,
}

/// The reason why no controller reported the result of a test.
#[derive(Debug)]
enum Untested {
    /// The cluster cannot run the test for this user, and has sent nothing. A test from this host
    /// may take its place.
    NoAccess(Failure),
    /// Any other failure. A test from this host could page twice, or hide the failure.
    Failed(Failure),
}

impl From<Failure> for Untested {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<ApiError> for Untested {
    fn from(error: ApiError) -> Self {
        if is_no_access(&error) { Self::NoAccess(error.into()) } else { Self::Failed(error.into()) }
    }
}

/// Returns whether a controller is unreachable, rejects this user, or is too old to have the route.
fn is_no_access(error: &ApiError) -> bool {
    match error {
        ApiError::Unreachable(_) => true,
        // An unknown receiver is a 404 too.
        ApiError::Problem(it) if it.status == 404 => it.cause().is_kind(ReasonKind::NoSuchPath),
        _ => matches!(error.status(), Some(401 | 403)),
    }
}

/// Picks the error that stands for all controllers. It is `NoAccess` only if every one is.
fn gravest<'a>(errors: impl Iterator<Item = &'a ApiError>) -> Option<Untested> {
    errors.min_by_key(|error| is_no_access(error)).map(|error| error.clone().into())
}

fn named(text: &str) -> Result<NotifyName, String> {
    NotifyName::new(text).map_err(|error| error.to_string())
}

pub(super) fn run(command: NotifyCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        NotifyCommand::Test(args) => test(&args, context),
    }
}

fn test(TestArgs { name, node }: &TestArgs, context: &Context) -> Result<Exit, Failure> {
    if let Some(node) = node {
        return test_here(name, node, context);
    }
    let asked = match DirSources::of_this_process(context.shared.dir.clone()).directory() {
        Ok(dir) => block_on(ask_all(&Reach::in_directory(&dir)?, name))?,
        Err(failure) => Err(Untested::NoAccess(failure)),
    };
    let installed = controller_file::installed();
    let Tested { format, chat, controllers } = match asked {
        Ok(tested) => tested,
        // Scripts run this command on a controller's host, which usually has no client directory.
        Err(Untested::NoAccess(failure)) if installed.exists() => {
            eprint_line(&format!(
                "note: testing only from this host, with {}: {}",
                installed.display(),
                failure.what
            ));
            return test_here(name, &installed, context);
        }
        Err(Untested::NoAccess(failure) | Untested::Failed(failure)) => return Err(failure),
    };
    let taken = controllers.iter().all(|it| it.fault.is_none());
    let caveat = caveat(chat);
    let format = word(&format);
    if context.shared.json {
        print_json(&NotifyTestResult { name, format, taken, controllers: &controllers })?;
        return Ok(if taken { Exit::Done } else { Exit::Failed });
    }
    for ControllerResult { name: controller, tested, fault } in &controllers {
        let outcome = match fault {
            Some(why) => printable(why),
            None if *tested => accepted(name, format),
            None => "not tested, because a witness has no API: run this there with --controller"
                .to_owned(),
        };
        print(&format!("{controller}: {outcome}\n"));
    }
    let failed = controllers.iter().filter(|it| it.fault.is_some()).map(|it| it.name.as_str());
    let failed: Vec<&str> = failed.collect();
    if taken {
        caveat.into_iter().for_each(eprint_line);
        return Ok(Exit::Done);
    }
    let what = format!("the test of `{name}` failed at {}", failed.join(", "));
    Err(Failure::failed(what, advice(name)))
}

/// Returns the advice after a receiver did not accept a message.
fn advice(name: &NotifyName) -> String {
    format!(
        "check that the controller can reach the receiver, and correct [notify.{name}]: the URL and the format are in \
         the cluster file; the token, secret, `ca`, program and proxy are in controller.toml. Then test again, without a restart"
    )
}

/// Asks every controller of the active configuration. Fails if none of them ran the test.
async fn ask_all(reach: &Reach, name: &NotifyName) -> Result<Tested, Untested> {
    let (config, _) = reach.read::<ConfigBody>("/v1/config", false).await?;
    let text = text_of(config).map_err(Untested::NoAccess)?;
    let cluster = parse_cluster("the active configuration", &text).map_err(Failure::from)?.cluster;
    let notify = receiver(&cluster, name, "the active configuration")?;
    let members = || cluster.members.values();
    let answers = join_all(members().map(|controller| ask(reach, controller, name, notify))).await;
    if !answers.iter().flatten().any(Result::is_ok)
        && let Some(untested) = gravest(answers.iter().flatten().filter_map(|it| it.as_ref().err()))
    {
        return Err(untested);
    }
    let checks = statuses(reach).await.into_iter().filter(|it| it.name == *name);
    let checks: Vec<_> = checks.flat_map(|it| it.controllers).collect();
    let result = |(controller, answer): (&Member, Option<Result<ReceiverTest, ApiError>>)| {
        let tested = answer.is_some();
        let fault = match answer {
            Some(Ok(test)) => test.fault,
            Some(Err(error)) => Some(format!("it gave no result: {error}")),
            None => checks
                .iter()
                .find(|it| it.controller == controller.name)
                .and_then(|it| it.fault.clone()),
        };
        ControllerResult { name: controller.name.clone(), tested, fault }
    };
    let controllers = members().zip(answers).map(result).collect();
    Ok(Tested { format: notify.wording(name).format, chat: notify.chat(), controllers })
}

/// Asks one controller to send the test. Returns `None` for a witness.
async fn ask(
    reach: &Reach,
    controller: &Member,
    name: &NotifyName,
    notify: &Notify,
) -> Option<Result<ReceiverTest, ApiError>> {
    let usual = ClientTimes::default();
    // The alarm and its end may each take the receiver's timeout.
    let times = ClientTimes { answer: usual.answer + 2 * notify.timeout, ..usual };
    let client = reach.client.of(controller.api_address.clone()?).with_times(times);
    let path = format!("/v1/receivers/{name}/test");
    Some(client.post_json(&path, &serde_json::json!({}), None).await.map(|answer| answer.body))
}

fn test_here(name: &NotifyName, node: &Path, context: &Context) -> Result<Exit, Failure> {
    let node = &controller_file::find(node);
    let settings = parse_node(node, &reach::read(node)?)?;
    let (cluster, _) = read_cluster(&settings.cluster)?;
    let notify = receiver(&cluster, name, &settings.cluster.display().to_string())?;
    let notifier = notifier(&settings).map_err(|error| Failure::failed(error.to_string(), ""))?;
    block_on(test_alarm::send(&notifier, &cluster, &settings.member, name, notify))?
        .map_err(|error| Failure::failed(error.to_string(), advice(name)))?;
    let format = word(&notify.wording(name).format);
    if context.shared.json {
        let controllers = &[ControllerResult { name: settings.member, tested: true, fault: None }];
        print_json(&NotifyTestResult { name, format, taken: true, controllers })?;
    } else {
        print(&(accepted(name, format) + "\n"));
        caveat(notify.chat()).into_iter().for_each(eprint_line);
    }
    Ok(Exit::Done)
}

fn accepted(name: &NotifyName, format: &str) -> String {
    format!("{name} accepted a test alarm and its end, in the format {format}")
}

/// Returns a note on what a passed test does not prove.
fn caveat(chat: Option<Chat>) -> Option<&'static str> {
    chat.filter(|chat| chat.service == ChatService::Teams)
        .map(|_| "note: Teams answers before its workflow runs: look into the channel")
}

/// Looks a receiver up in `cluster`, which was read from `source`.
fn receiver<'a>(
    cluster: &'a Cluster,
    name: &NotifyName,
    source: &str,
) -> Result<&'a Notify, Failure> {
    cluster.notify.get(name).ok_or_else(|| {
        let known: Vec<&str> = cluster.notify.keys().map(NotifyName::as_str).collect();
        let next = match &known[..] {
            [] => format!("add a table [notify.{name}]: docs/guides/alerting.md"),
            known => format!("use one of its receivers: {}", known.join(", ")),
        };
        Failure::failed(format!("{source} has no receiver `{name}`"), next)
    })
}

fn word(format: &Format) -> &'static str {
    let named = Format::NAMED.iter().find(|(_, named)| named == format);
    named.map_or("template", |(word, _)| word)
}

/// Returns what each controller found when it last checked whether it can reach the receivers.
/// Empty if the request fails.
async fn statuses(reach: &Reach) -> Vec<ReceiverStatus> {
    reach.client.get_json("/v1/receivers").await.unwrap_or_default()
}

/// Waits briefly until the controllers have checked the receivers of a new configuration, and names
/// each controller that could not deliver.
pub(crate) async fn warn_of_unusable_receivers(reach: &Reach) {
    let mut receivers = Vec::new();
    let poll = async {
        loop {
            receivers = statuses(reach).await;
            if receivers.iter().flat_map(|it| &it.controllers).all(|it| it.checked) {
                return;
            }
            tokio::time::sleep(POLL).await;
        }
    };
    if tokio::time::timeout(LONGEST_CHECK, poll).await.is_err() && !receivers.is_empty() {
        eprint_line(
            "note: some controllers still check the receivers; `biplane status` will show a failure",
        );
    }
    for warning in receivers.iter().flat_map(ReceiverStatus::warnings) {
        eprint_line(&format!("warning: {}", printable(&warning)));
    }
}

#[cfg(test)]
mod tests {
    use biplane_api::{Problem, ProblemKind};

    use super::*;

    #[test]
    fn local_test_replaces_only_one_that_no_controller_could_be_asked_for() {
        let problem = |kind, detail| ApiError::Problem(Box::new(Problem::new(kind, detail, "")));
        let falls_back =
            |errors: &[ApiError]| matches!(gravest(errors.iter()), Some(Untested::NoAccess(_)));
        let down = ApiError::Unreachable(Vec::new());
        assert!(falls_back(&[
            down.clone(),
            problem(ProblemKind::Unauthorized, ""),
            problem(ProblemKind::Forbidden, ""),
            problem(ProblemKind::NotFound, "there is nothing at /v1/receivers/pager/test"),
        ]));
        for other in [
            ApiError::UnknownOutcome { why: "silent".to_owned(), settle: String::new() },
            problem(ProblemKind::NotFound, "there is no receiver called `pager`"),
            problem(ProblemKind::Internal, ""),
        ] {
            assert!(!falls_back(&[down.clone(), other.clone()]), "{other}");
        }
    }
}
