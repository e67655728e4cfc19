//! Delivers notices about alarms, by a signed POST to a webhook or through a program on this node.
//!
//! The message is JSON from the kernel. A webhook's body is signed with a secret that only its
//! receiver and the controllers know: `Biplane-Signature: t=SECONDS,v1=HEX`, where HEX is
//! HMAC-SHA-256 (RFC 2104) over `SECONDS.BODY`. `Biplane-Notice` identifies the notice, so that a
//! receiver can drop duplicates. Any status from 200 to 299 confirms delivery, unless a chat
//! service objects in the body. `format` converts the message for receivers that need another one.

mod answer;
mod format;
mod preflight;
mod program;
mod reply;
mod sign;
mod time;
mod webhook;

#[cfg(test)]
mod tests;

pub use answer::DeliveryError;
use biplane_kernel::ledger::{Format, Notify, NotifyKind};
use biplane_model::{EventId, NotifyName, Url};
use biplane_net::headers::RequestHeaders;
use biplane_net::names::Names;
use biplane_net::outbound::{Outbound, Proxy};
use biplane_net::secret_hosts::{SecretHosts, UnlistedHost};
pub use preflight::PreflightError;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rustls::ClientConfig;
pub use time::TimeSource;

/// Limits of notifications.
pub mod limits {
    use std::time::Duration;

    /// A webhook must accept a connection within this time.
    pub const CONNECT: Duration = Duration::from_secs(5);
    /// Maximum size of the head of a webhook's response, in bytes. A response with a longer head
    /// does not confirm delivery.
    pub const HEAD_BYTES: usize = 16 << 10;
    /// Maximum number of header fields in a webhook's response. A response with more does not
    /// confirm delivery.
    pub const HEAD_FIELDS: usize = 64;
    /// Maximum bytes that are read of the body of an unsuccessful response. Receivers use it to say
    /// what is missing.
    pub const ANSWER_BYTES: usize = 512;
    /// Time to wait for the body of an unsuccessful response after its head.
    pub const ANSWER_WAITS: Duration = Duration::from_secs(1);
    /// Maximum number of characters of an error's text that are retained.
    pub const WHY_CHARS: usize = 200;
    /// Maximum number of characters that are shown of a redirect's target address.
    pub const MOVED_CHARS: usize = 100;
    /// Maximum number of alarms that one message to Slack or Discord names. Further ones are only
    /// counted.
    pub const CHAT_LINES: usize = 10;
    /// Maximum number of characters of a message that Slack shows unchanged. A longer message is
    /// cut.
    pub const SLACK_CHARS: usize = 4_000;
    /// Maximum number of characters of a message that Discord accepts. A longer message is cut.
    pub const DISCORD_CHARS: usize = 2_000;
    /// Maximum size of a message to Teams, in bytes. Teams accepts 28 KB, which leaves room for
    /// two bytes for each character.
    pub const TEAMS_BYTES: usize = 14_000;
    /// Maximum size of a message to DingTalk or Feishu, in bytes.
    pub const BOT_BYTES: usize = 20_000;
    /// Maximum bytes of text in a message that WeCom accepts.
    pub const WECOM_TEXT_BYTES: usize = 2_048;
    /// Maximum bytes of Markdown in a message that WeCom accepts.
    pub const WECOM_MARKDOWN_BYTES: usize = 4_096;
    /// An alarm's line for Teams, DingTalk, WeCom or Feishu is never cut to fewer bytes.
    pub const CHAT_LINE_BYTES_MIN: usize = 160;
    /// Maximum bytes that are read of a chat service's response, whose body says whether it has
    /// accepted the message.
    pub const CHAT_ANSWER_BYTES: usize = 16 << 10;
    /// Time to wait for the body of a chat service's response after its head.
    pub const CHAT_ANSWER_WAITS: Duration = Duration::from_secs(5);
    /// Pause after a chat service has reported a rate limit without saying for how long.
    pub const CHAT_PAUSE: Duration = Duration::from_secs(15);
    /// Maximum number of characters of a summary that PagerDuty accepts.
    pub const SUMMARY_CHARS: usize = 1_024;
}

/// This node's local settings for one receiver.
#[derive(Clone, Default)]
pub struct Local {
    /// The signing secret. A webhook in Biplane's own format requires one.
    pub secret: Option<Vec<u8>>,
    /// The credential by which the receiver knows this cluster: a routing key, or a part of its
    /// URL.
    pub token: Option<String>,
    /// The TLS settings with the authorities that must sign a webhook's certificate. `None` if they
    /// could not be read.
    pub tls: Option<Arc<ClientConfig>>,
    /// The program and its arguments.
    pub program: Vec<String>,
    /// Further headers of a webhook's requests. They replace the format's headers of the same name.
    pub headers: RequestHeaders,
    /// The hosts that may get the token, the headers, and signatures by the secret.
    pub hosts: SecretHosts,
}

impl Local {
    /// Returns the webhook's address with this node's token substituted. Fails if the node lacks a
    /// secret or a token that the format needs, or may not send them there.
    fn address_for(
        &self,
        target: &NotifyName,
        settings: &Notify,
        url: &str,
    ) -> Result<Url, String> {
        let lacks = |key: &str| {
            format!(
                "this controller has no {key} for `{target}`: write [notify.{target}] {key} = \"FILE\" in its controller.toml"
            )
        };
        let format = settings.wording(target).format;
        if self.secret.is_none() && format == Format::Biplane {
            if settings.is_workflow() && settings.format.is_none() {
                return Err(format!(
                    "`{target}` is a workflow: for Teams, write format = \"teams\" in the cluster file; for Biplane's JSON, write its `secret` in controller.toml"
                ));
            }
            return Err(lacks("secret"));
        }
        if self.token.is_none() && (format == Format::Pagerduty || url.contains(TOKEN)) {
            return Err(lacks("token"));
        }
        // The parse error would quote the URL, and with it the token.
        let address = Url::parse(&url.replace(TOKEN, self.token.as_deref().unwrap_or_default())).map_err(|_| {
            format!("the webhook of `{target}` is no URL with this controller's token: percent-encode the token in its file")
        })?;
        if self.secret.is_some() || self.token.is_some() || !self.headers.is_empty() {
            let unlisted = |why| format!("{why}: {} in controller.toml", UnlistedHost::ADVICE);
            self.hosts.check(&address.endpoint()).map_err(unlisted)?;
        }
        Ok(address)
    }

    /// Returns the configured headers, set up to redact the token as well.
    fn headers_hiding_token(&self) -> RequestHeaders {
        let mut headers = self.headers.clone();
        if let Some(token) = &self.token {
            headers.add_secret(token);
        }
        headers
    }

    /// Returns the program and its arguments, or fails if none is configured.
    fn program_for(&self, target: &NotifyName) -> Result<&[String], String> {
        if self.program.is_empty() {
            return Err(format!(
                "this controller has no program for `{target}`: write [notify.{target}] program = [\"/PATH\"] in its controller.toml"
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
            .field("headers", &self.headers)
            .finish_non_exhaustive()
    }
}

/// One notification to deliver.
#[derive(Clone, Debug)]
pub struct Notification {
    /// The receiver.
    pub target: NotifyName,
    /// The receiver's settings in the cluster file.
    pub settings: Notify,
    /// The notice's id. `None` for a heartbeat.
    pub id: Option<EventId>,
    /// The message, as JSON.
    pub body: String,
}

/// Delivers notifications to webhooks and programs.
#[derive(Clone, Debug, Default)]
pub struct Notifier {
    local: Arc<BTreeMap<NotifyName, Local>>,
    /// The defaults for receivers without local settings. Third-party formats need no secret.
    defaults: Arc<Local>,
    names: Names,
    proxy: Option<Arc<Proxy>>,
    time: TimeSource,
}

impl Notifier {
    /// Creates a notifier with this node's local settings for each receiver.
    pub fn new(local: BTreeMap<NotifyName, Local>) -> Self {
        Self {
            local: Arc::new(local),
            defaults: Arc::default(),
            names: Names::of_system(),
            proxy: None,
            time: TimeSource::default(),
        }
    }

    /// Sets the TLS settings for webhooks that this node's file does not mention.
    #[must_use]
    pub fn with_tls(self, tls: Option<Arc<ClientConfig>>) -> Self {
        Self { defaults: Arc::new(Local { tls, ..Local::default() }), ..self }
    }

    /// Sets the resolver, so that its cache is shared.
    #[must_use]
    pub fn with_names(self, names: Names) -> Self {
        Self { names, ..self }
    }

    /// Sets the proxy for webhooks.
    #[must_use]
    pub fn with_proxy(self, proxy: Option<Arc<Proxy>>) -> Self {
        Self { proxy, ..self }
    }

    fn outbound(&self) -> Outbound {
        Outbound::new(self.names.clone(), self.proxy.clone())
    }

    /// Sets the source of the time for signatures and for the expiry of alerts. With a wrong time,
    /// receivers would drop every alarm, including the one about the clock.
    #[must_use]
    pub fn with_time(self, time: TimeSource) -> Self {
        Self { time, ..self }
    }

    /// Delivers one notification. Dropping the future cancels the attempt, and kills the program
    /// and its children.
    ///
    /// # Errors
    /// Fails if delivery is not confirmed. The error says why, and whether a retry is worthwhile.
    pub async fn tell(&self, notification: Notification) -> Result<(), DeliveryError> {
        let local = self.local.get(&notification.target).unwrap_or(&self.defaults);
        match &notification.settings.kind {
            NotifyKind::Webhook { url } => {
                let wording = notification.settings.wording(&notification.target);
                let address = local
                    .address_for(&notification.target, &notification.settings, url)
                    .map_err(DeliveryError::Failed)?;
                let letter = format::write(&notification, &wording, local, self.time.now())
                    .map_err(|error| DeliveryError::Failed(short(error)))?;
                let headers = local.headers_hiding_token();
                webhook::post(&address, local.tls.clone(), &letter, &headers, &self.outbound())
                    .await
                    .map_err(DeliveryError::shortened)
            }
            NotifyKind::Program {} => {
                let program =
                    local.program_for(&notification.target).map_err(DeliveryError::Failed)?;
                program::run(program, &notification)
                    .await
                    .map_err(|why| DeliveryError::Failed(short(why)))
            }
        }
    }
}

/// The placeholder in a webhook's URL for the token, which only the node knows.
const TOKEN: &str = "${token}";

/// Truncates an error message and removes control characters, because third-party text can have any
/// length.
fn short(why: impl fmt::Display) -> String {
    why.to_string().chars().filter(|c| !c.is_control()).take(limits::WHY_CHARS).collect()
}
