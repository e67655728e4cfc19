//! `biplane certificate rotate-ca`: replaces the cluster's authority in three steps.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use biplane_api::ConfigBody;
use biplane_config::parse_cluster;
use biplane_kernel::ledger::Cluster;
use biplane_kernel::rotation::Gate;

use super::authority_dir::{self, BUNDLE};
use super::census::Survey;
use super::renew::{self, OutputArgs};
use super::rotation::{Rotation, Stage};
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, eprint_line, print, print_json};

/// Interval at which a CA rotation polls the controllers while a process or client is not ready.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The steps, in their order.
#[derive(Debug, clap::Subcommand)]
pub(super) enum RotateCommand {
    /// Step 1: create a new authority, and add it to ca.crt
    Prepare(StepArgs),
    /// Step 2: once every party trusts the new authority, renew the certificates of controllers and observers with it
    Issue {
        #[command(flatten)]
        step: StepArgs,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Step 3: once no party presents an old certificate, remove the old authority from ca.crt and delete its key
    Finish(StepArgs),
}

/// Arguments of every step.
#[derive(Debug, clap::Args)]
pub(super) struct StepArgs {
    /// Directory with ca.crt and ca.key, as `biplane init` wrote them
    #[arg(long, value_name = "DIR", default_value = ".")]
    authority: PathBuf,
    /// Wait this long for parties that lag, then refuse
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    wait: u16,
    /// Continue although this party lags; it may lose its access. Repeat the option for more
    #[arg(long, value_name = "NAME")]
    ignore: Vec<String>,
    /// Ask no controller and check no party, for a cluster that is down. Reads cluster.toml in the authority's directory
    #[arg(long, conflicts_with_all = ["wait", "ignore"])]
    offline: bool,
}

pub(super) fn run(command: &RotateCommand, context: &Context) -> Result<Exit, Failure> {
    let (RotateCommand::Prepare(step)
    | RotateCommand::Issue { step, .. }
    | RotateCommand::Finish(step)) = command;
    let rotation = Rotation(&step.authority);
    let bundle = rotation.bundle()?;
    let file = step.authority.join(BUNDLE);
    let file = file.display();
    let mut renewed = Vec::new();
    let (new, text) = match (command, rotation.stage()) {
        (RotateCommand::Prepare(_), Stage::Issued) => return Err(out_of_order(step, "finish")),
        (RotateCommand::Finish(_), Stage::Prepared) => return Err(out_of_order(step, "issue")),
        (RotateCommand::Issue { .. } | RotateCommand::Finish(_), Stage::Idle) => {
            return Err(out_of_order(step, "prepare"));
        }
        (RotateCommand::Prepare(_), Stage::Idle) if !rotation.is_at_authority() => {
            return Err(Failure::failed(
                format!(
                    "{} has neither ca.key nor cluster.toml; nothing was changed",
                    step.authority.display()
                ),
                "name the directory of the authority with --authority DIR; if ca.key is lost, put cluster.toml there",
            ));
        }
        (RotateCommand::Prepare(_), _) => {
            rotation.prepare(&wait_for_parties(
                &Gate::TrustOnly(bundle.fingerprints()),
                step,
                context,
            )?)?;
            let new = rotation.next()?;
            let text = format!(
                "{file} now has the old authority and the new one, {new}\n\
                 copy it to every controller, observer, gateway, agent and client, then run step `issue`\n"
            );
            (new, text)
        }
        (RotateCommand::Issue { output, .. }, _) => {
            let new = rotation.next()?;
            let cluster = wait_for_parties(&Gate::Trust(new.clone()), step, context)?;
            rotation.promote()?;
            renewed = renew::renew(&step.authority, &cluster, &[], output)?;
            let next = "give each client with a certificate a new one, then run step `finish`\n";
            (new, renew::described(&renewed) + next)
        }
        (RotateCommand::Finish(_), _) => {
            let new = rotation.next()?;
            rotation.finish(&wait_for_parties(&Gate::Present(new.clone()), step, context)?)?;
            let text = format!(
                "{file} now has only the new authority, {new}, and the old key is deleted\n\
                 copy it to every party again: until then they also trust the old authority\n"
            );
            (new, text)
        }
    };
    if context.shared.json {
        let bundle = file.to_string();
        print_json(&serde_json::json!({ "authority": new, "bundle": bundle, "renewed": renewed }))?;
    } else {
        print(&text);
    }
    Ok(Exit::Done)
}

fn out_of_order(step: &StepArgs, due: &str) -> Failure {
    let dir = step.authority.display();
    let when = if due == "prepare" {
        "no rotation is in progress: if you ran `finish`, it is complete. To start a new one, "
    } else {
        ""
    };
    Failure::failed(
        format!("the next step in {dir} is `{due}`; nothing was changed"),
        format!("{when}run `biplane certificate rotate-ca {due} --authority {dir}`"),
    )
}

/// Waits until every party meets the condition `gate`, and returns the active configuration.
fn wait_for_parties(gate: &Gate, step: &StepArgs, context: &Context) -> Result<Cluster, Failure> {
    if step.offline {
        return authority_dir::cluster(&step.authority.join("cluster.toml"));
    }
    let reach = Reach::open(&context.shared)?;
    let deadline = Instant::now() + Duration::from_secs(step.wait.into());
    block_on(async {
        loop {
            let survey = Survey::take(&reach).await?;
            let stragglers = gate.stragglers(&survey.census, &step.ignore);
            if stragglers.is_empty() {
                warn(gate, &survey);
                return in_force(&reach).await;
            }
            if Instant::now() >= deadline {
                return Err(Failure::failed(
                    format!(
                        "some parties are not ready, so nothing was changed:\n  {}",
                        stragglers.join("\n  ")
                    ),
                    "run this step again when they are; for one that is gone, add --ignore NAME",
                ));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    })?
}

fn warn(gate: &Gate, survey: &Survey) {
    survey.warn();
    let unchecked = survey.census.unchecked();
    if matches!(gate, Gate::Trust(_)) && !unchecked.is_empty() {
        eprint_line(&format!(
            "warning: these clients do not report their authorities; give them ca.crt before you copy the new certificates: {}",
            unchecked.join(", ")
        ));
    }
}

/// Fetches the active configuration, and fails if there is none. This also guards
/// `wait_for_parties`: unconfigured controllers report no members, so no party would seem to lag.
async fn in_force(reach: &Reach) -> Result<Cluster, Failure> {
    let (config, _): (ConfigBody, _) = reach.read("/v1/config", false).await?;
    let text = config.text.ok_or_else(|| {
        Failure::failed(
            "the cluster has no configuration yet",
            "wait until it has elected a leader",
        )
    })?;
    Ok(parse_cluster("cluster.toml", &text)?.cluster)
}
