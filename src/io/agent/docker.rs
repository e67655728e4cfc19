//! Asks the host's Docker engine about its containers. Its command line takes too long for a fence.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::SystemTime;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::net::UnixStream;

const SOCKET: &str = "/run/docker.sock";
/// It exists while the engine runs. At other times, a connection would make systemd start it.
const PID_FILE: &str = "/run/docker.pid";
const RESPONSE_BYTES: usize = 64 << 20;

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Container {
    pub id: String,
    #[serde(deserialize_with = "null_as_empty")]
    pub names: Vec<String>,
    #[serde(deserialize_with = "null_as_empty")]
    pub labels: BTreeMap<String, String>,
    state: String,
}

fn null_as_empty<'de, D: serde::Deserializer<'de>, T: Default + Deserialize<'de>>(
    from: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Details {
    state: Ending,
    host_config: HostConfig,
}

#[derive(Debug, Deserialize)]
struct Ending {
    #[serde(rename = "ExitCode")]
    code: i32,
}

#[derive(Debug, Deserialize)]
struct Event {
    #[serde(rename = "Action")]
    action: String,
    #[serde(rename = "Actor")]
    actor: Actor,
}

#[derive(Debug, Deserialize)]
struct Actor {
    #[serde(rename = "ID")]
    id: String,
    #[serde(rename = "Attributes", deserialize_with = "null_as_empty")]
    attributes: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HostConfig {
    restart_policy: RestartPolicy,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
}

async fn ask(method: Method, path: &str, body: &'static str) -> Result<Bytes, String> {
    let asked = async {
        let stream = TokioIo::new(UnixStream::connect(SOCKET).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, "docker")
            .header(CONTENT_TYPE, "application/json");
        let (head, body) =
            sender.send_request(request.body(Full::new(Bytes::from(body)))?).await?.into_parts();
        let body = Limited::new(body, RESPONSE_BYTES).collect().await?.to_bytes();
        if head.status.is_success() || head.status == StatusCode::NOT_MODIFIED {
            return Ok(body);
        }
        Err::<_, Box<dyn std::error::Error + Send + Sync>>(
            String::from_utf8_lossy(&body).trim().into(),
        )
    };
    asked.await.map_err(|error| format!("Docker failed at {path}: {error}"))
}

async fn get<T: DeserializeOwned>(path: &str) -> Result<T, String> {
    serde_json::from_slice(&ask(Method::GET, path, "").await?)
        .map_err(|error| format!("Docker's answer to {path}: {error}"))
}

impl Container {
    /// Returns all containers, or `None` if the engine does not run.
    ///
    /// # Errors
    /// Fails if the engine does.
    pub async fn all() -> Result<Option<Vec<Self>>, String> {
        let pid = std::fs::read_to_string(PID_FILE).unwrap_or_default();
        if pid.is_empty() || !Path::new("/proc").join(pid.trim()).exists() {
            return Ok(None);
        }
        get("/containers/json?all=1").await.map(Some)
    }

    pub fn has_ended(&self) -> bool {
        ["exited", "dead", "removing"].contains(&self.state.as_str())
    }

    pub fn runs(&self) -> bool {
        !self.has_ended() && self.state != "created"
    }

    async fn post(&self, verb: &str, body: &'static str) -> Result<(), String> {
        ask(Method::POST, &format!("/containers/{}/{verb}", self.id), body).await.map(drop)
    }

    async fn details(&self) -> Result<Details, String> {
        get(&format!("/containers/{}/json", self.id)).await
    }

    /// Kills it, so that no restart policy starts it again.
    ///
    /// # Errors
    /// Fails if the engine does, like the methods below.
    pub async fn kill(&self) -> Result<(), String> {
        self.post("stop?t=0", "").await
    }

    pub async fn start(&self) -> Result<(), String> {
        self.post("start", "").await
    }

    /// Returns the name of its restart policy, if it has one.
    pub async fn restart_policy(&self) -> Result<Option<String>, String> {
        Ok(Some(self.details().await?.host_config.restart_policy.name)
            .filter(|it| !["", "no"].contains(&it.as_str())))
    }

    pub async fn remove_restart_policy(&self) -> Result<(), String> {
        self.post("update", r#"{"RestartPolicy":{"Name":"no"}}"#).await
    }

    pub async fn exit_code(&self) -> Result<i32, String> {
        Ok(self.details().await?.state.code)
    }

    /// Returns whether somebody has asked for its end. The engine has its last few hundred events, since its own start.
    pub async fn was_stopped(&self) -> Result<bool, String> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let path = format!("/events?since=1&until={}.{:09}", now.as_secs(), now.subsec_nanos());
        let events = ask(Method::GET, &path, "").await?;
        let events = serde_json::Deserializer::from_slice(&events).into_iter::<Event>();
        let own = events.map_while(Result::ok).filter(|it| it.actor.id == self.id);
        Ok(own.fold(false, |was_stopped, Event { action, actor }| match action.as_str() {
            "start" => false,
            "stop" => true,
            "kill" => {
                was_stopped
                    || actor.attributes.get("signal").is_some_and(|it| it == "9" || it == "15")
            }
            _ => was_stopped,
        }))
    }
}
