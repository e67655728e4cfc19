//! `biplane notify test`: sends a test alarm from this controller to a receiver.

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use biplane_config::parse_node;
use biplane_edge::notify::Notification;
use biplane_kernel::domain::{EventId, NotifyName, whole_ms};
use biplane_kernel::ledger::{Format, Notify, NotifyKind};
use biplane_runtime::node::parts::notifier;
use serde::Serialize;
use serde_json::{Value, json};

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::serve::node::read_cluster;
use crate::{Context, block_on, print, print_json};

/// Commands on the receivers of alarms.
#[derive(Debug, clap::Subcommand)]
pub enum NotifyCommand {
    /// Send a test alarm to a receiver, and show its answer
    Test(TestArgs),
}

/// Arguments of `notify test`.
#[derive(Clone, Debug, clap::Args)]
pub struct TestArgs {
    /// Name of the receiver: a [notify] table in the cluster file
    #[arg(value_name = "NAME", value_parser = named)]
    name: NotifyName,
    /// Configuration file of this controller. It names the cluster file and holds the receiver's secret
    #[arg(long, value_name = "node.toml", default_value = "/etc/biplane/node.toml")]
    node: PathBuf,
}

/// The `--json` output of `notify test`.
#[derive(Serialize)]
struct NotifyTestResult<'a> {
    name: &'a NotifyName,
    format: &'a str,
    taken: bool,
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
    let settings = parse_node(node, &reach::read(node)?)?;
    let (cluster, _) = read_cluster(&settings.cluster)?;
    let file = settings.cluster.display();
    let Some(notify) = cluster.notify.get(name) else {
        let known: Vec<&str> = cluster.notify.keys().map(NotifyName::as_str).collect();
        let next = match &known[..] {
            [] => format!("add a table [notify.{name}]: docs/guides/alerting.md"),
            known => format!("use one of its receivers: {}", known.join(", ")),
        };
        return Err(Failure::failed(format!("{file} has no receiver `{name}`"), next));
    };
    let notifier = notifier(&settings).map_err(|error| Failure::failed(error.to_string(), ""))?;
    let format = notify.wording(name).format;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let controller = cluster.serving().min_by_key(|it| it.name != settings.member);
    let console = controller.and_then(|it| notify.console_at(it));
    for phase in ["raised", "cleared"] {
        let text = format!(
            "this is a test of `{name}` from controller {}: no action is needed",
            settings.member
        );
        let (id, mut body) = message(cluster.name.as_str(), name, (phase, &text), now);
        if let Some(console) = &console {
            body["url"] = json!(format!("{console}/#/"));
        }
        let body = if has_own_json(notify, &format) { body } else { json!({ "messages": [body] }) };
        let told = Notification {
            target: name.clone(),
            settings: notify.clone(),
            id: Some(id),
            body: body.to_string(),
        };
        let attempt = async { tokio::time::timeout(notify.timeout, notifier.tell(told)).await };
        let why = match block_on(attempt)? {
            Ok(Ok(())) => continue,
            Ok(Err(why)) => why.to_string(),
            Err(_) => format!("timed out after {} ms", notify.timeout.as_millis()),
        };
        return Err(Failure::failed(
            format!("`{name}` did not accept the message ({phase}): {why}"),
            "docs/guides/alerting.md describes the formats, and what each receiver needs",
        ));
    }
    let format = word(&format);
    if context.shared.json {
        print_json(&NotifyTestResult { name, format, taken: true })?;
    } else {
        print(&format!("{name} accepted a test alarm and its end, in the format {format}\n"));
    }
    Ok(Exit::Done)
}

fn has_own_json(notify: &Notify, format: &Format) -> bool {
    matches!(notify.kind, NotifyKind::Program {}) || *format == Format::Biplane
}

fn word(format: &Format) -> &'static str {
    let named = Format::NAMED.iter().find(|(_, named)| named == format);
    named.map_or("template", |(word, _)| word)
}

/// Builds a message like the one that the leader sends for a real alarm, with a unique id.
fn message(
    cluster: &str,
    name: &NotifyName,
    (phase, text): (&str, &str),
    now: Duration,
) -> (EventId, Value) {
    let id = EventId { index: now.as_secs(), nth: u32::from(phase == "cleared") };
    let at = whole_ms(now);
    let body = json!({
        "id": id, "cluster": cluster, "phase": phase, "at": at, "alarm": format!("a{}-0", now.as_secs()), "kind": "notify",
        "subject": format!("test of {name}"), "text": text, "raised_at": at,
    });
    (id, body)
}
