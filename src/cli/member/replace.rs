//! `biplane controller replace` and `biplane controller move`. Both edit the active cluster file, write the
//! controller's files, and submit the change to the cluster.

use std::path::PathBuf;

use biplane_api::{ConfigBody, MoveBody, ReplaceBody};
use biplane_config::parse_cluster;
use biplane_kernel::ledger::{Cluster, Member};
use biplane_model::{Address, MemberName, SiteName};

use super::edit::replace_controller;
use super::files::{FileArgs, tokens};
use super::follow::{self, CHANGES, ReplacementGoal};
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::wrapped;
use crate::setup::config::text_of;
use crate::{Context, print, print_json};

/// Arguments of `controller replace`.
#[derive(Debug, clap::Args)]
pub(crate) struct ReplaceArgs {
    /// The controller to replace
    #[arg(value_name = "NAME", value_parser = MemberName::new)]
    name: MemberName,
    #[command(flatten)]
    files: FileArgs,
    /// The file `tokens` of a running controller [default: one in the authority's directory]
    #[arg(long, value_name = "FILE")]
    tokens: Option<PathBuf>,
    /// Give the new controller another name, so that the old certificate is refused
    #[arg(long = "as", value_name = "NAME", value_parser = MemberName::new)]
    new_name: Option<MemberName>,
    #[command(flatten)]
    addresses: AddressArgs,
    /// Site of the new controller [default: that of the old one]
    #[arg(long, value_name = "SITE", value_parser = SiteName::new)]
    site: Option<SiteName>,
    /// Accept that the new controller shares its site with another
    #[arg(long)]
    accept_site: bool,
    /// Keep the new controller a learner until `biplane controller promote`
    #[arg(long)]
    hold: bool,
    /// Replace a controller that still answers. It stops by itself afterwards
    #[arg(long)]
    living: bool,
    /// Return once the files are written; `biplane controller list` shows the progress
    #[arg(long)]
    no_wait: bool,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Arguments of `controller move`.
#[derive(Debug, clap::Args)]
pub(crate) struct MoveArgs {
    /// The controller to move
    #[arg(value_name = "NAME", value_parser = MemberName::new)]
    name: MemberName,
    #[command(flatten)]
    addresses: AddressArgs,
    #[command(flatten)]
    files: FileArgs,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// Where the controller is afterwards.
#[derive(Debug, clap::Args)]
struct AddressArgs {
    /// IP address or DNS name of its host. The ports stay
    #[arg(long, value_name = "HOST")]
    address: Option<String>,
    /// Address for the other controllers
    #[arg(long = "peer-address", value_name = "HOST:PORT", value_parser = address)]
    member_address: Option<Address>,
    /// Address of its API
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    api_address: Option<Address>,
    /// Address of its DNS server
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    dns_address: Option<Address>,
}

fn address(text: &str) -> Result<Address, String> {
    Address::try_from(text.to_owned())
}

impl AddressArgs {
    fn of(&self, old: &Member) -> Result<Member, Failure> {
        if old.api_address.is_none() && (self.api_address.is_some() || self.dns_address.is_some()) {
            let what = format!("{} is a witness, which serves neither DNS nor the API", old.name);
            return Err(Failure::usage(what, "leave --api-address and --dns-address out"));
        }
        let moved = |named: &Option<Address>, was: &Address| match (named, &self.address) {
            (Some(named), _) => Ok(named.clone()),
            (None, Some(host)) => at_host(host, was.port()),
            (None, None) => Ok(was.clone()),
        };
        Ok(Member {
            member_address: moved(&self.member_address, &old.member_address)?,
            api_address: old
                .api_address
                .as_ref()
                .map(|was| moved(&self.api_address, was))
                .transpose()?,
            dns_address: old
                .dns_address
                .as_ref()
                .map(|was| moved(&self.dns_address, was))
                .transpose()?,
            ..old.clone()
        })
    }
}

fn at_host(host: &str, port: u16) -> Result<Address, Failure> {
    let socket = host.parse().ok().map(|ip| Address::Socket(std::net::SocketAddr::new(ip, port)));
    socket.or_else(|| address(&format!("{host}:{port}")).ok()).ok_or_else(|| {
        Failure::usage(
            format!("`{host}` is not an IP address or a DNS name"),
            "--address takes no port: use --peer-address, --api-address and --dns-address for other ports",
        )
    })
}

/// The active configuration, and the controller in it that is being changed.
struct ActiveConfig {
    version: u64,
    text: String,
    cluster: Cluster,
    member: Member,
}

impl ActiveConfig {
    async fn read(reach: &Reach, name: &MemberName) -> Result<Self, Failure> {
        let body: ConfigBody = reach.client.get_json("/v1/config").await.map_err(|error| {
            let failure = Failure::from(error);
            let lost = "If most controllers have lost their disks, use `biplane recover` instead";
            Failure { next: format!("{}. {lost}", failure.next), ..failure }
        })?;
        let version = body.version;
        let text = text_of(body)?;
        let cluster = parse_cluster("the active configuration", &text)?.cluster;
        let Some(member) = cluster.members.values().find(|member| member.name == *name).cloned()
        else {
            let known: Vec<&str> = cluster.members.values().map(|it| it.name.as_str()).collect();
            let what = format!("the cluster has no controller `{name}`");
            return Err(Failure::failed(what, format!("name one of {}", known.join(", "))));
        };
        Ok(Self { version, text, cluster, member })
    }

    /// Returns the validated text of the configuration with the controller replaced by `new`.
    fn with(&self, new: &Member) -> Result<String, Failure> {
        let name = &self.member.name;
        if new.name != *name && self.cluster.all_observers().any(|(_, taken, _)| *taken == new.name)
        {
            return Err(Failure::failed(
                format!("the name `{}` is taken", new.name),
                "choose another one",
            ));
        }
        let text = replace_controller(&self.text, &self.member, new).ok_or_else(|| {
            Failure::failed(
                format!("cannot change controller {name} in the text of the configuration"),
                format!("write it as a table [controllers.{name}], and apply that with `biplane config apply`"),
            )
        })?;
        parse_cluster("the new configuration", &text).map_err(|faults| {
            Failure::failed(faults.to_string(), "choose another address, name or site")
        })?;
        Ok(text)
    }

    /// Describes the changed lines, and the other files that still name the old addresses.
    fn described(&self, text: &str, new: &Member) -> String {
        let old = &self.member;
        let mut description = format!("changes to configuration {}:\n", self.version);
        for (was, is) in self.text.lines().zip(text.lines()).filter(|(was, is)| was != is) {
            description.push_str(&format!("  - {}\n  + {}\n", was.trim(), is.trim()));
        }
        if let Some((was, is)) =
            old.api_address.as_ref().zip(new.api_address.as_ref()).filter(|(was, is)| was != is)
        {
            let line = format!(
                "note: replace {was} by {is} under `controllers` in every client.toml, gateway.toml, driver.toml and agent.toml"
            );
            description.push_str(&wrapped(&line, "  "));
        }
        let host =
            |controller: &Member| controller.dns_address.as_ref().map(|at| at.endpoint().host);
        if let Some(was) =
            host(old).filter(|_| host(old) != host(new) && !self.cluster.zones.is_empty())
        {
            let line = format!(
                "note: resolvers ask {was} for as long as `name_servers` of a zone, or the parent zone's delegation, names it: \
                 change both"
            );
            description.push_str(&wrapped(&line, "  "));
        }
        let moves = old.member_address != new.member_address || old.api_address != new.api_address;
        if moves || old.name != new.name {
            let line = "note: when this is done, put the output of `biplane config show` in cluster.toml of the authority's \
                        directory. `certificate renew` takes the names and addresses from there";
            description.push_str(&wrapped(line, "  "));
        }
        description
    }
}

/// Submits the change. Removes the written files if it fails, unless its outcome is unknown.
async fn request(
    reach: &Reach,
    path: &str,
    body: &(impl serde::Serialize + Sync),
    files: &FileArgs,
) -> Result<(), Failure> {
    follow::request(reach, path, body).await.inspect_err(|failure| {
        if failure.exit != Exit::Unknown {
            files.remove();
        }
    })
}

pub(super) async fn replace(
    reach: &Reach,
    args: ReplaceArgs,
    context: &Context,
) -> Result<Exit, Failure> {
    let ReplaceArgs { files, hold, living, accept_site, reason, .. } = args;
    let authority = files.authority(context)?;
    let active = ActiveConfig::read(reach, &args.name).await?;
    let changes = follow::changes(reach).await?;
    let new = Member {
        id: changes.next_id,
        name: args.new_name.unwrap_or(args.name),
        site: args.site.unwrap_or_else(|| active.member.site.clone()),
        ..args.addresses.of(&active.member)?
    };
    if living && new.member_address == active.member.member_address {
        return Err(Failure::usage(
            format!(
                "the old controller and the new one cannot both listen at {}",
                new.member_address
            ),
            "add --address HOST; or stop the old one, and leave --living out",
        ));
    }
    let text = active.with(&new)?;
    if files.write_request(&active.cluster, &new, context)? {
        return Ok(Exit::Done);
    }
    let tokens = tokens(args.tokens.as_deref(), &authority, &active.cluster, &new)?;
    files.write(&authority, &active.cluster, &new, &text)?;
    files.check_trusted(reach, &authority, &active.member.name).await?;
    files.write_new(&new, &tokens, changes.lineage)?;
    let described = active.described(&text, &new);
    let body = ReplaceBody { version: active.version, text, hold, living, accept_site, reason };
    request(reach, CHANGES, &body, &files).await?;
    if !context.shared.json {
        print(&format!(
            "{described}wrote {out}. Copy it to {}, add your own settings to its\ncontroller.toml, and start it there:\n  biplane controller {out}/controller.toml\n\
             The replacement then goes on by itself, with or without this command.\n",
            new.member_address.endpoint().host,
            out = files.out.display(),
        ));
    }
    if !args.no_wait {
        let aim = if hold { ReplacementGoal::Learns } else { ReplacementGoal::Votes };
        return follow::until(reach, (&new.name, new.id), aim, context).await;
    }
    if context.shared.json {
        print_json(&serde_json::json!({ "name": new.name, "id": new.id, "state": "planned" }))?;
    }
    Ok(Exit::Done)
}

pub(super) async fn relocate(
    reach: &Reach,
    args: MoveArgs,
    context: &Context,
) -> Result<Exit, Failure> {
    let MoveArgs { name, addresses, files, reason } = args;
    let authority = files.authority(context)?;
    let active = ActiveConfig::read(reach, &name).await?;
    let new = addresses.of(&active.member)?;
    let logged = follow::changes(reach).await?.addresses;
    if new == active.member && logged.get(&new.id) == Some(&new.member_address) {
        let what = format!("controller {name} has these addresses already");
        return Err(Failure::usage(what, "name the new host with --address HOST"));
    }
    let text = active.with(&new)?;
    if files.write_request(&active.cluster, &new, context)? {
        return Ok(Exit::Done);
    }
    files.write(&authority, &active.cluster, &new, &text)?;
    files.check_trusted(reach, &authority, &active.member.name).await?;
    let described = active.described(&text, &new);
    let body = MoveBody { version: active.version, text, member: new.id, reason };
    request(reach, "/v1/members/move", &body, &files).await?;
    if context.shared.json {
        print_json(
            &serde_json::json!({ "name": name, "id": new.id, "address": new.member_address }),
        )?;
    } else {
        let next = format!(
            "The cluster looks for {name} at {}. Stop it, move its data directory there, put the files of {} in the place of its own, \
             and start it.",
            new.member_address,
            files.out.display()
        );
        print(&(described + &wrapped(&next, "")));
    }
    Ok(Exit::Done)
}
