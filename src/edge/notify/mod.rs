//! Telling somebody of alarms: a signed POST to a webhook, or a program of this node's.
//!
//! What is sent is JSON that the kernel made. A webhook's body is signed with a secret that only its receiver and the
//! members know: `Biplane-Signature: t=SECONDS,v1=HEX`, where HEX is HMAC-SHA-256 (RFC 2104) over `SECONDS.BODY`.
//! `Biplane-Notice` names the notice: who receives it twice drops it. Any status from 200 to 299 is a receipt. For receivers that want
//! another body, `format` writes it.

mod answer;
mod format;
mod preflight;
mod program;
mod sign;
mod webhook;

#[cfg(test)]
mod tests;

pub use answer::NotTold;
pub use format::{TemplateError, check_template};
pub use sign::signature;
pub use webhook::{Address, AddressError};

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use biplane_kernel::domain::{EventId, NotifyName};
use biplane_kernel::ledger::{Format, Notify, NotifyKind};
use rustls::ClientConfig;

use crate::names::Names;

/// Bounds of telling.
pub mod limits {
    use std::time::Duration;

    /// A webhook must accept a connection within this time.
    pub const CONNECT: Duration = Duration::from_secs(5);
    /// Maximum size of an answer's head, in bytes. An answer with a longer head does not count as a receipt.
    pub const HEAD_BYTES: usize = 16 << 10;
    /// Maximum number of header fields in an answer. An answer with more does not count as a receipt.
    pub const HEAD_FIELDS: usize = 64;
    /// Bytes that are read of an answer that is not a receipt. Receivers use them to say what is missing.
    pub const ANSWER_BYTES: usize = 512;
    /// Time to wait for these bytes after the answer's head.
    pub const ANSWER_WAITS: Duration = Duration::from_secs(1);
    /// Characters of an error's text that are kept.
    pub const WHY_CHARS: usize = 200;
    /// Characters that are shown of the new address of a receiver that has moved.
    pub const MOVED_CHARS: usize = 100;
    /// Alarms that one chat message names; further ones are only counted.
    pub const CHAT_LINES: usize = 10;
    /// Characters of a message that Slack shows unchanged; a longer message is cut.
    pub const SLACK_CHARS: usize = 4_000;
    /// Characters of a message that Discord accepts; a longer message is cut.
    pub const DISCORD_CHARS: usize = 2_000;
    /// Characters of a summary that PagerDuty accepts.
    pub const SUMMARY_CHARS: usize = 1_024;
}

/// What this node alone knows of somebody who is to be told.
#[derive(Clone, Default)]
pub struct Local {
    /// The secret that signs; a webhook that reads Biplane's own JSON is not told without one.
    pub secret: Option<Vec<u8>>,
    /// What a receiver knows this cluster by: a routing key, or a part of its address.
    pub token: Option<String>,
    /// Whom a webhook's certificate must be signed by; none where it could not be read.
    pub tls: Option<Arc<ClientConfig>>,
    /// The program and its arguments.
    pub program: Vec<String>,
}

impl Local {
    /// The webhook's address with this node's token in it, unless the node lacks a secret or a token that the format needs.
    fn url_for(&self, target: &NotifyName, settings: &Notify, url: &str) -> Result<String, String> {
        let lacks = |key: &str| {
            format!(
                "this node has no {key} for `{target}`: write [notify.{target}] {key} = \"FILE\" in its node.toml"
            )
        };
        let format = settings.wording(target).format;
        if self.secret.is_none() && format == Format::Biplane {
            return Err(lacks("secret"));
        }
        if self.token.is_none() && (format == Format::Pagerduty || url.contains(TOKEN)) {
            return Err(lacks("token"));
        }
        Ok(url.replace(TOKEN, self.token.as_deref().unwrap_or_default()))
    }

    /// The program and its arguments; never empty.
    fn program_for(&self, target: &NotifyName) -> Result<&[String], String> {
        if self.program.is_empty() {
            return Err(format!(
                "this node has no program for `{target}`: write [notify.{target}] program = [\"/PATH\"] in its node.toml"
            ));
        }
        Ok(&self.program)
    }
}

impl fmt::Debug for Local {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Local")
            .field("secret", &self.secret.is_some())
            .field("token", &self.token.is_some())
            .field("program", &self.program)
            .finish_non_exhaustive()
    }
}

/// One thing to tell.
#[derive(Clone, Debug)]
pub struct Told {
    /// Whom.
    pub target: NotifyName,
    /// How.
    pub settings: Notify,
    /// The notice's id; none for a sign of life.
    pub id: Option<EventId>,
    /// What, as JSON.
    pub body: String,
}

/// Tells.
#[derive(Clone, Debug, Default)]
pub struct Notifier {
    local: Arc<BTreeMap<NotifyName, Local>>,
    /// For those of whom this node knows nothing: a format of others needs no secret.
    others: Arc<Local>,
    names: Names,
}

impl Notifier {
    /// With what this node knows of each.
    pub fn new(local: BTreeMap<NotifyName, Local>) -> Self {
        Self { local: Arc::new(local), others: Arc::default(), names: Names::of_system() }
    }

    /// Trusts `tls` where this node's file says nothing of a webhook.
    #[must_use]
    pub fn with_tls(self, tls: Option<Arc<ClientConfig>>) -> Self {
        Self { others: Arc::new(Local { tls, ..Local::default() }), ..self }
    }

    /// Shares what `names` remembers.
    #[must_use]
    pub fn with_names(self, names: Names) -> Self {
        Self { names, ..self }
    }

    /// Tells one of them. Dropping the future ends the attempt, and the program with all that it started.
    ///
    /// # Errors
    /// When there is no receipt: whether it is worth another attempt, and why, in words.
    pub async fn tell(&self, told: Told) -> Result<(), NotTold> {
        let local = self.local.get(&told.target).unwrap_or(&self.others);
        match &told.settings.kind {
            NotifyKind::Webhook { url } => {
                let wording = told.settings.wording(&told.target);
                let url =
                    local.url_for(&told.target, &told.settings, url).map_err(NotTold::Failed)?;
                let letter = format::write(&told, &wording, local)
                    .map_err(|error| NotTold::Failed(short(error)))?;
                webhook::post(&url, local.tls.clone(), &letter, &self.names)
                    .await
                    .map_err(NotTold::shortened)
            }
            NotifyKind::Program {} => {
                let program = local.program_for(&told.target).map_err(NotTold::Failed)?;
                program::run(program, &told).await.map_err(|why| NotTold::Failed(short(why)))
            }
        }
    }
}

/// Stands in the address of a webhook for what its node alone knows.
const TOKEN: &str = "${token}";

/// The first characters of what went wrong: others' words are not of our length.
fn short(why: impl fmt::Display) -> String {
    why.to_string().chars().filter(|c| !c.is_control()).take(limits::WHY_CHARS).collect()
}
