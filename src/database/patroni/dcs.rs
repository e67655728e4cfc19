//! Reads and changes the site's DCS: through any member that answers, else with `patronictl`.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use serde_json::Value;
use tokio::process::Command;

use super::api::{Api, has_leader};
use super::dynamic::{Dynamic, Mode};
use super::{Patroni, miss};
use crate::engine::EngineError;
use crate::tool;

/// The time for one run of `patronictl`, which retries for long if the DCS is away.
const CTL_TIMEOUT: Duration = Duration::from_secs(8);

impl Patroni {
    /// Returns the dynamic configuration, and the member that was first to read it.
    pub(super) async fn config(&self) -> Result<(Dynamic, Arc<Api>), EngineError> {
        let members = self.members();
        let requests = members.iter().map(|member| {
            let api = &member.api;
            Box::pin(async move { Ok((api.wake().await.map_err(miss::of(api))?, Arc::clone(api))) })
        });
        select_ok(requests).await.map(|(first, _)| first)
    }

    /// Makes the change that `edit` derives from the dynamic configuration, if any.
    pub(super) async fn change(
        &self,
        edit: impl FnOnce(&Dynamic) -> Option<Value>,
    ) -> Result<(), EngineError> {
        let (config, api) = self.config().await?;
        if let Some(change) = edit(&config) {
            api.patch(&change).await.map_err(miss::of(api))?;
        }
        Ok(())
    }

    /// Makes each member that answers within `limit` run its loop.
    pub(super) async fn wake_all(&self, limit: Duration) {
        join_all(self.members().iter().map(|it| miss::within(limit, it.api.wake()))).await;
    }

    /// Writes the fence, unless the site is a standby. Returns the mode that it had.
    pub(super) async fn write_fence(&self) -> Result<Mode, EngineError> {
        let needs_fence = |config: &Dynamic| match config.mode() {
            Mode::Primary | Mode::Promoting => true,
            Mode::Fenced => config.is_on("pause"),
            Mode::Standby => false,
        };
        match self.config().await {
            Ok((config, api)) => {
                let asks = config.get("postgresql", "pre_promote").is_string();
                if asks && config.mode() == Mode::Primary {
                    self.await_pre_promote().await;
                }
                if needs_fence(&config) {
                    api.patch(&config.fence()).await.map_err(miss::of(api))?;
                }
                Ok(config.mode())
            }
            Err(error) if self.settings.config.is_none() => Err(EngineError(format!(
                "{error}. Start Patroni, or set `config` so that the agent reaches the DCS without it"
            ))),
            Err(_) => {
                let config = self.config_by_ctl().await?;
                if needs_fence(&config) {
                    self.patch_by_ctl(&config.fence()).await?;
                }
                Ok(config.mode())
            }
        }
    }

    /// Returns whether any member holds the leader lock.
    pub(super) async fn is_locked(&self) -> Result<bool, EngineError> {
        match select_ok(self.members().iter().map(|it| Box::pin(it.api.is_locked()))).await {
            Ok((locked, _)) => Ok(locked),
            Err(_) => {
                let list = run(self.ctl()?.args(["list", "--format", "json"])).await?;
                let members = serde_json::from_str(&list).map_err(|error| {
                    EngineError(format!("cannot read the output of patronictl list: {error}"))
                })?;
                Ok(has_leader(&members, "Role"))
            }
        }
    }

    pub(super) async fn config_by_ctl(&self) -> Result<Dynamic, EngineError> {
        let yaml = run(self.ctl()?.arg("show-config")).await?;
        if !yaml.contains(':') {
            let text = "patronictl finds no configuration in the DCS; check `scope` in `config`";
            return Err(EngineError(text.to_owned()));
        }
        Ok(Dynamic::from_outline(&yaml))
    }

    async fn patch_by_ctl(&self, change: &Value) -> Result<(), EngineError> {
        use std::io::Write as _;
        let input = std::io::pipe().and_then(|(reader, mut writer)| {
            // A fence is far smaller than the pipe's buffer. JSON is valid YAML.
            writer.write_all(change.to_string().as_bytes()).map(|()| Stdio::from(reader))
        });
        let input =
            input.map_err(|error| EngineError(format!("cannot run patronictl: {error}")))?;
        let arguments = ["edit-config", "--force", "--quiet", "--apply", "-"];
        run(self.ctl()?.args(arguments).stdin(input)).await.map(drop)
    }

    fn ctl(&self) -> Result<Command, EngineError> {
        let Some(config) = &self.settings.config else {
            return Err(EngineError("no member of Patroni can read the DCS".to_owned()));
        };
        let mut command = tool::command(&self.settings.patronictl);
        command.env("LC_ALL", "C.UTF-8").arg("--config-file").arg(config);
        Ok(command)
    }
}

async fn run(command: &mut Command) -> Result<String, EngineError> {
    let late = |_| EngineError("patronictl gets no answer; check the site's DCS".to_owned());
    tokio::time::timeout(CTL_TIMEOUT, tool::output(command)).await.map_err(late)?
}
