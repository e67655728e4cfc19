//! `biplane token`: creates, lists and revokes API tokens.

use std::collections::{BTreeMap, BTreeSet};

use biplane_api::client::ApiError;
use biplane_api::{NewToken, TokenShown, Whoami};
use biplane_model::{AccessRole, GroupName, PersonId, PrincipalName, TeamName, WallTime};
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;
use clap::Subcommand;
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::{Context, block_on, eprint_line, is_output_lost, output, print, print_json, typed};

const DAY_MS: u64 = 86_400_000;

/// Commands on tokens.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token and print it once. The cluster stores only its hash
    Create {
        /// Name of the person or program. Records of its actions show it
        #[arg(value_parser = PrincipalName::new)]
        name: PrincipalName,
        /// viewer, proposer, gateway, operator or admin
        #[arg(long, value_name = "ROLE")]
        role: AccessRole,
        /// Limit the token to this group. Repeat the option for more groups [default: all groups]
        #[arg(long = "group", value_name = "GROUP", value_parser = typed::name::<GroupName>)]
        groups: Vec<GroupName>,
        /// Limit the token to the groups of this team, also to those that it gets later. Repeat the option for more teams
        #[arg(long = "team", value_name = "TEAM", value_parser = typed::name::<TeamName>)]
        teams: Vec<TeamName>,
        /// Lifetime in days
        #[arg(long, value_name = "N", default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..=3650))]
        days: u16,
    },
    /// List tokens, including revoked ones
    List,
    /// Revoke a token, and every certificate with its name, on all controllers. Or end a person's single sign-on logins
    Revoke {
        /// Name of the token, or of a login as `biplane events` shows it
        #[arg(value_parser = PrincipalName::new)]
        name: PrincipalName,
        /// The name is that of a client certificate. The cluster has no list of those, so it cannot check the spelling
        #[arg(long)]
        certificate: bool,
    },
}

/// The `--json` output for a new token.
#[derive(Debug, Serialize)]
struct CreatedToken<'a> {
    name: &'a PrincipalName,
    role: AccessRole,
    token: &'a str,
    expires: WallTime,
}

pub(super) fn run(command: TokenCommand, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    match command {
        TokenCommand::Create { name, role, groups, teams, days } => {
            let (token, hash) = new_token(Clock.entropy());
            let expires = days_after(cluster_time(&reach)?, days);
            let groups = groups.into_iter().collect();
            let teams = teams.into_iter().collect();
            let body = NewToken { name, role, groups, teams, hash, expires: Some(expires) };
            let sent = block_on(reach.client.post_json::<_, ()>("/v1/tokens", &body, None))?;
            sent.map_err(unsettled)?;
            if context.shared.json {
                print_json(&CreatedToken { name: &body.name, role, token: &token, expires })?;
            } else {
                print(&format!("{token}\n"));
            }
            if is_output_lost() {
                return Err(lost(&body.name));
            }
            if !context.shared.json {
                eprint_line(&format!(
                    "this is the token of {}, valid until {expires}; it is not shown again",
                    body.name
                ));
            }
        }
        TokenCommand::List => {
            let tokens: BTreeMap<PrincipalName, TokenShown> =
                block_on(reach.client.get_json("/v1/tokens"))??;
            output(context.shared.json, &tokens, || listed(&tokens))?;
        }
        TokenCommand::Revoke { name, certificate } => {
            let list = if certificate { "certificates" } else { "tokens" };
            block_on(reach.client.delete(&format!("/v1/{list}/{name}")))?.map_err(unsettled)?;
            if context.shared.json {
                print_json(&serde_json::json!({ "revoked": name }))?;
            } else if PersonId::in_name(name.as_str()).is_some() {
                print(&format!(
                    "all logins of {name} are ended, and tokens of this name are revoked\n\
                     the person can log in again, unless the identity provider prevents it\n\
                     a spare token under another name stays valid: see `biplane token list`\n\
                     a misspelt name is accepted too: compare it with `biplane certificate list`\n"
                ));
            } else {
                print(&format!(
                    "{name} is revoked: the cluster no longer accepts tokens and certificates with this name\n"
                ));
            }
        }
    }
    Ok(Exit::Done)
}

/// Returns the cluster time, because this host's clock may be wrong. Falls back to that clock if
/// no controller tells the time.
pub(crate) fn cluster_time(reach: &Reach) -> Result<WallTime, Failure> {
    let caller = block_on(reach.client.get_json::<Whoami>("/v1/whoami"))?;
    Ok(caller.ok().and_then(|caller| caller.now).unwrap_or_else(|| Clock.wall()))
}

pub(super) fn in_days(days: u16) -> WallTime {
    days_after(Clock.wall(), days)
}

fn days_after(start: WallTime, days: u16) -> WallTime {
    WallTime(start.0.saturating_add(u64::from(days) * DAY_MS))
}

fn lost(name: &PrincipalName) -> Failure {
    Failure::failed(
        format!(
            "the token of {name} now exists, but could not be written, and cannot be shown again"
        ),
        format!("run `biplane token revoke {name}`, and create a token with another name"),
    )
}

fn unsettled(error: ApiError) -> Failure {
    let next = "check `biplane token list`, and revoke a token that was created but not shown";
    Failure::unsettled(error, next)
}

fn listed(tokens: &BTreeMap<PrincipalName, TokenShown>) -> String {
    let mut table = Table::new(&["NAME", "ROLE", "GROUPS", "EXPIRES", "CREATED BY", "REVOKED"]);
    for (name, token) in tokens {
        let revoked = token.revoked.as_ref();
        table.row([
            name.to_string(),
            token.role.to_string(),
            limits(&token.teams, &token.groups).unwrap_or_else(|| "all".to_owned()),
            token.expires.map_or_else(|| "never".to_owned(), |until| until.to_string()),
            token.made.by.clone(),
            revoked
                .map_or_else(|| "no".to_owned(), |done| format!("by {} at {}", done.by, done.at)),
        ]);
    }
    table
        .render_or("no stored tokens; tokens in the controllers' own `tokens` files are not listed")
}

/// Lists the teams and groups to which a token or login is limited, if there are any.
pub(super) fn limits(teams: &BTreeSet<TeamName>, groups: &BTreeSet<GroupName>) -> Option<String> {
    let teams = teams.iter().map(|team| format!("team {team}"));
    let all: Vec<String> = teams.chain(groups.iter().map(ToString::to_string)).collect();
    (!all.is_empty()).then(|| all.join(", "))
}

/// Returns the year, month and day of a time, in UTC.
pub(super) fn day_of(at: WallTime) -> (i32, u8, u8) {
    let text = at.to_string();
    let number =
        |part: std::ops::Range<usize>| text.get(part).and_then(|part| part.parse::<u16>().ok());
    let small = |part| number(part).and_then(|n| u8::try_from(n).ok()).unwrap_or(1);
    (number(0..4).map_or(9999, i32::from), small(5..7), small(8..10))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_of_returns_the_utc_date() {
        let at = WallTime::of_date("2027-03-09").unwrap();
        assert_eq!(day_of(at), (2027, 3, 9));
    }
}
