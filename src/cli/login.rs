//! `biplane login` and `biplane logout`: single sign-on by the device flow.

use std::io::ErrorKind;
use std::path::Path;
use std::time::{Duration, Instant};

use biplane_api::client::{ApiClient, ApiError};
use biplane_api::{DeviceLogin, DeviceLoginBody, DeviceLoginState, Whoami};
use biplane_files::write_through;
use biplane_model::legible;

use crate::client::client_dir::DirSources;
use crate::client::reach::{LOGIN_FILE, Reach};
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, eprint_line, output};

/// The default pause between polls, and its increase if the provider asks for one (RFC 8628).
const POLL_STEP: Duration = Duration::from_secs(5);

/// Arguments of `biplane logout`.
#[derive(Debug, clap::Args)]
pub struct LogoutArgs {
    /// Also end your logins in all browsers and on all other machines. This needs a quorum
    #[arg(long)]
    everywhere: bool,
}

pub(super) fn login(context: &Context) -> Result<Exit, Failure> {
    let dir = DirSources::of_this_process(context.shared.dir.clone()).directory()?;
    let reach = Reach::anonymous(&dir)?;
    let (ticket, who) = block_on(device_flow(&reach.client))??;
    let file = dir.join(LOGIN_FILE);
    let next = dir.join(format!("{LOGIN_FILE}.{}", std::process::id()));
    write_through(&file, &next, format!("{ticket}\n").as_bytes())
        .map_err(|error| unwritable(&file, &error))?;
    output(context.shared.json, &who, || {
        let groups = crate::token::limits(&who.teams, &who.groups)
            .unwrap_or_else(|| "all groups".to_owned());
        let until = who.expires.map(|until| format!("valid until {until}\n")).unwrap_or_default();
        format!("logged in as {}: {} for {groups}\n{until}", who.name, who.role)
    })?;
    Ok(Exit::Done)
}

/// Shows the code, and polls until the person has logged in. Returns the ticket and its owner.
async fn device_flow(client: &ApiClient) -> Result<(String, Whoami), Failure> {
    // The idempotency key lets the client go on to the next controller.
    let begun = client.post_json::<_, DeviceLogin>("/v1/login/device", &(), Some("login")).await;
    let begun = match begun {
        Err(error) if error.status() == Some(401) => {
            let why = "this controller runs a version without single sign-on";
            return Err(Failure::failed(why, "use a token until all controllers are upgraded"));
        }
        Err(error) if error.status() == Some(404) => {
            let why = "at least one controller has no [oidc] in its controller.toml";
            let next = "add it to every controller, or use a token; if another controller was \
                        asked first, its log says why it failed";
            return Err(Failure::failed(why, next));
        }
        other => other?.body,
    };
    let url = legible::one_line(&begun.verification_uri_complete.unwrap_or(begun.verification_uri));
    let code = legible::one_line(&begun.user_code);
    eprint_line(&format!(
        "To log in, open this page in any browser, and confirm the code {code}:\n  {url}"
    ));

    let deadline = Instant::now() + Duration::from_secs(begun.expires_in.into());
    let mut pause = begun.interval.map_or(POLL_STEP, |it| Duration::from_secs(it.max(1).into()));
    let body = DeviceLoginBody { device_code: begun.device_code };
    let mut has_warned = false;
    while Instant::now() + pause < deadline {
        tokio::time::sleep(pause).await;
        let polled = client.post_json("/v1/login/device/finish", &body, Some("login")).await;
        match polled.map(|answer| answer.body) {
            Ok(DeviceLoginState::Done { ticket, who }) => return Ok((ticket, who)),
            Ok(DeviceLoginState::Waiting) => {}
            Ok(DeviceLoginState::SlowDown) => pause += POLL_STEP,
            Err(error) if !is_temporary(&error) => return Err(error.into()),
            Err(_) if has_warned => {}
            Err(error) => {
                has_warned = true;
                eprint_line(&format!("biplane: {}; trying again", Failure::from(error).what));
            }
        }
    }
    Err(Failure::failed("the code expired before the login ended", "run `biplane login` again"))
}

fn is_temporary(error: &ApiError) -> bool {
    matches!(error, ApiError::Unreachable(_)) || matches!(error.status(), Some(503 | 504))
}

pub(super) fn logout(args: &LogoutArgs, context: &Context) -> Result<Exit, Failure> {
    let dir = DirSources::of_this_process(context.shared.dir.clone()).directory()?;
    let file = dir.join(LOGIN_FILE);
    if args.everywhere {
        if !file.exists() {
            let next = "run `biplane login` first, or let an admin run `biplane token revoke NAME`";
            return Err(Failure::failed("you are not logged in", next));
        }
        let reach = Reach::in_directory(&dir)?;
        let sent = block_on(reach.client.post_json::<_, ()>("/v1/logout/everywhere", &(), None))?;
        sent.map_err(|error| Failure::unsettled(error, "run this command again"))?;
    }
    let was_logged_in = match std::fs::remove_file(&file) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(unwritable(&file, &error)),
        removed => removed.is_ok(),
    };
    let text = match (was_logged_in, args.everywhere) {
        (_, true) => "logged out everywhere\n",
        (true, false) => "logged out on this machine\n",
        (false, false) => "you were not logged in\n",
    };
    let result = serde_json::json!({ "logged_out": was_logged_in, "everywhere": args.everywhere });
    output(context.shared.json, &result, || text.to_owned())?;
    Ok(Exit::Done)
}

fn unwritable(file: &Path, error: &std::io::Error) -> Failure {
    Failure::failed(
        format!("{}: {error}", file.display()),
        "copy client.toml and ca.crt to a directory of your own, such as ~/.config/biplane",
    )
}
