//! `biplane gateway remove`: removes gateways that are permanently gone.

use biplane_api::ReasonBody;
use biplane_model::GatewayName;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, print, print_json};

/// Commands on gateways.
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum GatewayCommand {
    /// Remove gateways that are gone for good. Switchovers no longer wait for them, and their alarms end
    Remove {
        /// The `name` in the gateway's gateway.toml
        #[arg(value_name = "NAME", value_parser = GatewayName::new, required = true)]
        names: Vec<GatewayName>,
        /// Reason, stored in the audit log
        #[arg(long, value_name = "TEXT", default_value = "")]
        reason: String,
    },
}

pub(crate) fn run(command: &GatewayCommand, context: &Context) -> Result<Exit, Failure> {
    let GatewayCommand::Remove { names, reason } = command;
    let reach = Reach::open(&context.shared)?;
    for name in names {
        block_on(remove(&reach, name, reason.clone(), context.shared.json))??;
    }
    Ok(Exit::Done)
}

async fn remove(
    reach: &Reach,
    name: &GatewayName,
    reason: String,
    json: bool,
) -> Result<(), Failure> {
    let path = format!("/v1/gateways/{name}/remove");
    let sent = reach.client.post_json::<_, ()>(&path, &ReasonBody { reason }, None).await;
    let doubt = format!("gateway {name} may or may not have been removed");
    sent.map_err(|error| Failure::in_doubt(error, &doubt, "it is safe to repeat the command"))?;
    if json {
        print_json(&serde_json::json!({ "removed": name }))
    } else {
        print(&format!(
            "gateway {name} is removed; if a gateway with this name starts again, the cluster accepts it\n"
        ));
        Ok(())
    }
}
