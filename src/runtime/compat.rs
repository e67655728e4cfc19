//! Deprecated functions of earlier versions. The crate `biplane` offers them at their former paths.

use biplane_io::telemetry::Metrics;

use crate::config::GatewaySettings;
use tokio_util::sync::CancellationToken;

use crate::gateway::{GatewayParts, GatewayStartError, RunningGateway};

/// Runs a gateway until `stop` is cancelled, without reloads or takeover.
#[deprecated(note = "use `gateway::life::run`")]
pub async fn run(
    settings: &GatewaySettings,
    metrics: Option<Metrics>,
    stop: CancellationToken,
) -> Result<(), GatewayStartError> {
    let running = RunningGateway::start(GatewayParts::read(settings, metrics)?)?;
    running.make_kernel_gate().await?;
    stop.cancelled().await;
    running.leave().await;
    Ok(())
}

biplane_model::errors_as_text!(crate::node::dns::SecondariesError);
