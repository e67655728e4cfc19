//! `biplane console`: prints a one-time login link for the web console.

use biplane_api::LoginLink;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::{Context, block_on, eprint_line, print, print_json};

/// Requests a one-time login link from any controller. Returns the URL and its lifetime in minutes.
pub(super) async fn link(reach: &Reach) -> Result<(String, u64), Failure> {
    // The idempotency key lets the client retry at the next controller. A link that is never
    // received simply expires.
    let asked = reach.client.post_json::<_, LoginLink>("/v1/login/links", &(), Some("link"));
    let answer = asked.await?;
    let LoginLink { path, origin, valid_ms, .. } = answer.body;
    let origin = origin.unwrap_or_else(|| format!("https://{}", answer.controller));
    Ok((origin + &path, valid_ms / 60_000))
}

pub(super) fn run(context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let (url, minutes) = block_on(link(&reach))??;
    if context.shared.json {
        print_json(&serde_json::json!({ "url": url, "valid_minutes": minutes }))?;
    } else {
        print(&format!("{url}\n"));
        eprint_line(&format!("This link logs in with your token, once, within {minutes} minutes."));
    }
    Ok(Exit::Done)
}
