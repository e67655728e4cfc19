//! `biplane host replace`: a new host takes the name, the site and the private address of an old one.
//!
//! The new `hosts.toml` divides the command. All before it can be done again, and all after it is an `apply`.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use biplane_config::parse_cluster;
use biplane_kernel::controller::{ControllerState, MemberChanges, Status};
use biplane_kernel::ledger::Member;
use biplane_model::{MemberId, MemberName};
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;
use biplane_runtime::config::parse_agent;
use biplane_storage::BIRTH_TOKEN_FILE;

use super::apply::{ApplyArgs, Change, REASON, active_configuration};
use super::fleet::{self, Links};
use super::inventory::{API_PORT, DNS_PORT, Host, Inventory, Network};
use super::plan::{Plan, check_unused};
use super::setup::{DELEGATION, check_public};
use super::ssh::{Destination, Link};
use super::steps::{Step, Survey};
use super::wanted::{CLUSTER_FILE, birth_token_file, cluster_text};
use super::{Operator, checks, wireguard, word};
use crate::certificate::authority_dir::{self, PUBLIC, SECRET, unwritten};
use crate::client::client_dir::CLIENT_FILE;
use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::render::listed;
use crate::setup::controller_file;
use crate::setup::member_text::set_controller_value;
use crate::{Context, print_json, typed};

/// Arguments of `biplane host replace`.
#[derive(Debug, clap::Args)]
pub struct ReplaceArgs {
    /// The name of the host, which the new one takes
    #[arg(value_name = "NAME", value_parser = typed::name::<MemberName>)]
    name: MemberName,
    /// The new host, as USER@HOST or an alias from ~/.ssh/config. The application must be installed there
    #[arg(value_name = "HOST")]
    ssh: Destination,
    /// The address at which users and the other hosts reach it [default: the one to which ssh connects]
    #[arg(long, value_name = "ADDRESS")]
    public: Option<IpAddr>,
}

pub(super) fn run(args: &ReplaceArgs, context: &Context) -> Result<Exit, Failure> {
    let (operator, name) = (Operator::of(context)?, &args.name);
    let before = Inventory::read(&operator.dir)?;
    let Some(old) = before.hosts.get(name) else {
        return Err(Failure::failed(
            format!("there is no host `{name}`"),
            format!("name one of {}", listed(before.hosts.keys())),
        ));
    };
    let public = args.public.map_or_else(|| args.ssh.address(), Ok)?;
    check_public(name, public, before.others(name).map(|(name, host)| (name, host.public)))?;
    if old.private == old.public && public != old.public {
        return Err(Failure::failed(
            format!(
                "the cluster has no private network, so the new host needs the address {}",
                old.public
            ),
            "give it that address, or follow docs/guides/backup-and-recovery.md. Nothing was changed",
        ));
    }
    check_nothing_else_changes(&operator, name, public)?;
    let others = before.others(name).map(|(name, host)| (name, &host.ssh));
    let links = fleet::connect(&operator, others.chain([(name, &args.ssh)]))?;
    let peer = before.others(name).next().map_or(public, |(_, host)| host.public);
    let found = fleet::first_look(&links[name], public, peer)?;

    // An interrupted command may have written the token, and not yet `hosts.toml`.
    let is_half_written = new_controllers_dir(&operator.dir, name).exists()
        && newest_id(&operator, name)? != old.controller;
    let awaits_its_files =
        old.ssh == args.ssh && birth_token_file(&operator.dir, name).exists() && !is_half_written;
    let mut after = before.clone();
    if found.owner != Some(before.owner(name)) && !awaits_its_files {
        check_unused(&args.ssh, &found)?;
        after.hosts.insert(
            name.clone(),
            Host { ssh: args.ssh.clone(), public, local: found.local, ..old.clone() },
        );
        let mut exchange =
            Exchange { operator: &operator, name, before: &before, after: &mut after };
        exchange.check(&links)?;
        exchange.release_old_host()?;
        exchange.rewrite_directory()?;
    }
    // The only changes are the id and the address, and the new gateway does not run yet.
    let confirmed = ApplyArgs::confirmed();
    Change::prepare(&operator, &after, &links, confirmed)?.make(&operator)?;
    operator.command_aloud(&["work", name.as_str(), "--end"])?;

    let records = fs::read_to_string(operator.dir.join(DELEGATION)).unwrap_or_default();
    let records = Vec::from_iter(records.lines().filter(|it| it.ends_with(&format!(" {public}"))));
    operator.say(&format!("\n{} is host {name}.", args.ssh));
    if !records.is_empty() {
        operator.say(&format!(
            "Your DNS provider needs this record, in the place of the old host's:\n{}",
            records.join("\n")
        ));
    }
    operator.say("\nnext: `biplane ready` passes once the new host has its copies");
    if operator.json {
        print_json(&serde_json::json!({ "host": name, "public": public, "records": records }))?;
    }
    Ok(Exit::Done)
}

/// The command activates the cluster file without a question, so that must have no edit of the operator's.
fn check_nothing_else_changes(
    operator: &Operator,
    name: &MemberName,
    public: IpAddr,
) -> Result<(), Failure> {
    let active = operator.until("the controllers", || active_configuration(operator))?;
    if differs_only_in_host(&active.text, &cluster_text(&operator.dir)?, name, public) {
        return Ok(());
    }
    let file = operator.dir.join(CLUSTER_FILE).display().to_string();
    Err(Failure::failed(
        format!("{file} is not the active cluster file, and replacing a host would activate it"),
        format!(
            "activate it with `biplane config apply {file}`, or put there what `biplane config show` prints. Nothing was changed"
        ),
    ))
}

/// An interrupted command may have given either file the new id, and the new address in some places.
fn differs_only_in_host(one: &str, other: &str, name: &MemberName, public: IpAddr) -> bool {
    let [one, other] = [one, other].map(|text| with_id(text, name, MemberId(1)));
    let [one, other] = [&one, &other].map(|text| Vec::from_iter(pieces(text, public)));
    let may_differ = |one: &Piece<'_>, other: &Piece<'_>| {
        let addresses = [one.word, other.word].map(|it| it.parse::<IpAddr>().ok());
        addresses.contains(&Some(public)) && !addresses.contains(&None)
    };
    let is_same = |(one, other): (&Piece<'_>, &Piece<'_>)| {
        one.end == other.end && (one.word == other.word || may_differ(one, other))
    };
    one.len() == other.len() && one.iter().zip(&other).all(is_same)
}

fn with_id(cluster_file: &str, name: &MemberName, id: MemberId) -> String {
    set_controller_value(cluster_file, name.as_str(), "id", &id.to_string())
        .unwrap_or_else(|| cluster_file.to_owned())
}

/// Has the new controller's files until `hosts.toml` is written.
fn new_controllers_dir(dir: &Path, name: &MemberName) -> PathBuf {
    dir.join(format!(".{name}.new"))
}

/// Returns the id of the controller that is joining under this name, or else of the one that has it.
fn newest_id(operator: &Operator, name: &MemberName) -> Result<MemberId, Failure> {
    let changes: MemberChanges = operator.get("/v1/members/changes")?;
    if let Some(joining) = changes.replacement.filter(|it| it.name == *name) {
        return Ok(joining.id);
    }
    Ok(controller_in(&active_configuration(operator)?.text, name)?.id)
}

fn controller_in(cluster_file: &str, name: &MemberName) -> Result<Member, Failure> {
    let cluster = parse_cluster(CLUSTER_FILE, cluster_file)?.cluster;
    let member = cluster.members.into_values().find(|it| it.name == *name);
    member.ok_or_else(|| {
        Failure::failed(format!("the cluster has no controller `{name}`"), "correct hosts.toml")
    })
}

struct Exchange<'a> {
    operator: &'a Operator,
    name: &'a MemberName,
    before: &'a Inventory,
    after: &'a mut Inventory,
}

impl Exchange<'_> {
    /// Finds what would stop the `apply`, while the old host is still in the cluster.
    fn check(&self, links: &Links) -> Result<(), Failure> {
        self.operator.say("checking the hosts");
        let machines = fleet::survey(&self.operator.dir, self.after, links)?;
        let mut obstacles = checks::obstacles(self.after, &machines)?;
        for machine in machines.iter().filter(|it| it.name != self.name) {
            let edited = Plan::of(self.after, machine)?.edited;
            let about = |it: &Path| {
                format!(
                    "{} was edited on {}: copy the edit into the directory, or undo it",
                    it.display(),
                    machine.name
                )
            };
            obstacles.extend(edited.iter().map(|it| about(it)));
        }
        checks::refuse(&obstacles)
    }

    /// Moves the groups away from a host that still runs, and stops it. If the host is lost, they must have failed over.
    fn release_old_host(&self) -> Result<(), Failure> {
        let (operator, name) = (self.operator, self.name);
        let status: Status = operator.get("/v1/status")?;
        let member = status.members.iter().find(|it| it.name == *name);
        let is_running = member.is_some_and(|it| {
            it.role == ControllerState::Leader || it.role == ControllerState::Follower
        });
        let unreached = match self.reach_old_host() {
            Ok(Some(link)) => {
                operator.command_aloud(&[
                    "work",
                    name.as_str(),
                    "--reason",
                    "its host is replaced",
                ])?;
                operator.say(&format!(
                    "{name}: stopping Biplane on the old host, which keeps its data"
                ));
                return link.take(&Step::Retire);
            }
            Ok(None) => None,
            Err(failure) => Some(failure),
        };
        if let Some(failure) = unreached.filter(|_| is_running) {
            let what = format!("the old host's controller still answers, but: {}", failure.what);
            return Err(Failure::failed(
                what,
                "repair that login, or switch the old host off. Nothing was changed",
            ));
        }
        let is_there = |plane| {
            status
                .planes
                .iter()
                .any(|it| it.name == plane && member.is_some_and(|own| own.site == it.site))
        };
        let staying = Vec::from_iter(
            status.groups.iter().filter(|it| is_there(it.plane.clone())).map(|it| &it.name),
        );
        if staying.is_empty() {
            return Ok(());
        }
        let what = format!(
            "{} has not left the old host, which may have the only copy of its last writes",
            listed(staying)
        );
        Err(Failure::failed(what, "`biplane status` says how to move it. Then repeat the command"))
    }

    /// Returns `None` if the old address leads to another system now, or to one that is retired.
    fn reach_old_host(&self) -> Result<Option<Link>, Failure> {
        let (old, new) = (&self.before.hosts[self.name], &self.after.hosts[self.name]);
        if old.ssh == new.ssh {
            return Ok(None);
        }
        self.operator.say(&format!("looking for the old host, {}", old.ssh));
        let mut link = Link::open(self.name, &old.ssh)?;
        link.stage(self.operator)?;
        let Survey { owner, .. } = fleet::first_look(&link, old.public, new.public)?;
        Ok((owner == Some(self.before.owner(self.name))).then_some(link))
    }

    /// Has the cluster await a new controller, whose files are then in `out`.
    fn replace_controller(&self, out: &Path) -> Result<Member, Failure> {
        let (operator, new) = (self.operator, &self.after.hosts[self.name]);
        let (api, dns) =
            (SocketAddr::new(new.public, API_PORT), SocketAddr::new(new.public, DNS_PORT));
        let (authority, out_word, api_word, dns_word) =
            (word(&operator.dir), word(out), api.to_string(), dns.to_string());
        let words = [
            ["controller", "replace", self.name.as_str(), "--no-wait"],
            ["--authority", &authority, "--out", &out_word],
            ["--api-address", &api_word, "--dns-address", &dns_word],
        ];
        let id = operator.until("the controllers to miss the old one", || {
            let id = newest_id(operator, self.name)?;
            if id != new.controller {
                return Ok(id);
            }
            // These are left from a request that the cluster has not accepted.
            let _ = fs::remove_dir_all(out);
            operator.command(&[words.as_flattened(), &["--reason", REASON]].concat())?;
            newest_id(operator, self.name)
        })?;
        let written =
            reach::read(&out.join(CLUSTER_FILE)).and_then(|it| controller_in(&it, self.name));
        written.ok().filter(|it| it.id == id && it.api_address == Some(api.into())).ok_or_else(
            || {
                let what = format!(
                    "another command has replaced controller {}, or has begun to",
                    self.name
                );
                Failure::failed(what, "repeat that command, or run `biplane controller cancel`")
            },
        )
    }

    /// Gives the host new keys and tokens, so that the old one has no access if it returns.
    fn rewrite_directory(&mut self) -> Result<(), Failure> {
        let (dir, name) = (&self.operator.dir, self.name);
        let (own, out) = (dir.join(name.as_str()), new_controllers_dir(dir, name));
        let controller = self.replace_controller(&out)?;
        self.forget_agent(&own.join("agent.toml"))?;
        for (below, file, mode) in [
            ("", "member.crt", PUBLIC),
            ("", "member.key", SECRET),
            ("data", BIRTH_TOKEN_FILE, SECRET),
        ] {
            let text = reach::read(&out.join(below).join(file))?;
            authority_dir::replace(&own.join(below), &[(file, &text, mode)])?;
        }
        if self.after.network == Network::Wireguard {
            wireguard::write_key(&own)?;
        }
        for process in ["gateway", "agent"] {
            self.renew_token(
                &format!("{process}.token"),
                &format!("{process}-{}", controller.site),
            )?;
        }
        let (old, new) = (&self.before.hosts[name], &self.after.hosts[name]);
        edit(&own, controller_file::NAME, |text| with_address(text, old.local, new.local))?;
        edit(&own, "gateway.toml", |text| with_address(text, old.public, new.public))?;
        for file in [CLIENT_FILE, DELEGATION, CLUSTER_FILE] {
            edit(dir, file, |text| with_address(text, old.public, new.public))?;
        }
        edit(dir, CLUSTER_FILE, |text| with_id(text, name, controller.id))?;
        self.after.hosts.entry(name.clone()).and_modify(|it| it.controller = controller.id);
        self.after.write(dir)?;
        fs::remove_dir_all(&out).map_err(|error| unwritten(&out, &error))
    }

    fn forget_agent(&self, file: &Path) -> Result<(), Failure> {
        if !file.exists() {
            return Ok(());
        }
        let agent = parse_agent(file, &reach::read(file)?)?.name;
        // It is refused if the cluster has forgotten the agent already.
        let _ = self.operator.command(&[
            "agent",
            "remove",
            agent.as_str(),
            "--reason",
            "its host is replaced",
        ]);
        Ok(())
    }

    /// Replaces the token in the host's `file`, which the controllers know as `holder`.
    fn renew_token(&self, file: &str, holder: &str) -> Result<(), Failure> {
        let own = self.operator.dir.join(self.name.as_str());
        let start = format!("{holder} gateway ");
        if !reach::read(&own.join("tokens"))?.lines().any(|it| it.starts_with(&start)) {
            return Ok(());
        }
        let (token, hash) = new_token(Clock.entropy());
        let renewed = |line: &str| match line
            .strip_prefix(&start)
            .and_then(|it| it.split_whitespace().next())
        {
            Some(old_hash) => line.replace(old_hash, &hash),
            None => line.to_owned(),
        };
        for name in self.after.hosts.keys() {
            edit(&self.operator.dir.join(name.as_str()), "tokens", |text| {
                text.split_inclusive('\n').map(renewed).collect()
            })?;
        }
        authority_dir::replace(&own, &[(file, &format!("{token}\n"), SECRET)])
    }
}

/// Changes a file, if it exists.
fn edit(dir: &Path, file: &str, change: impl Fn(&str) -> String) -> Result<(), Failure> {
    if !dir.join(file).exists() {
        return Ok(());
    }
    authority_dir::replace(dir, &[(file, &change(&reach::read(&dir.join(file))?), SECRET)])
}

/// A word of a text, and the sign that ends it.
struct Piece<'a> {
    word: &'a str,
    end: &'a str,
}

/// Cuts a text so that each address of the same version as `like` is one word.
fn pieces(text: &str, like: IpAddr) -> impl Iterator<Item = Piece<'_>> {
    let is_end = move |it: char| {
        !(it.is_ascii_alphanumeric() || it == '.' || it == '-' || (it == ':' && like.is_ipv6()))
    };
    text.split_inclusive(is_end).map(move |piece| {
        let (word, end) = piece.split_at(piece.trim_end_matches(is_end).len());
        Piece { word, end }
    })
}

/// Replaces each `old` that is not just a part of a longer address or name.
fn with_address(text: &str, old: IpAddr, new: IpAddr) -> String {
    let (old_word, new_word) = (old.to_string(), new.to_string());
    let renewed = |word| if word == old_word { new_word.as_str() } else { word };
    pieces(text, old).flat_map(|it| [renewed(it.word), it.end]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edit_of_the_operator_is_told_from_a_half_done_replacement() {
        let active =
            "[controllers.b]\nid = 2\napi = \"192.0.2.1:7400\"\n[groups.a]\nto = \"192.0.2.2\"\n";
        let passes = |old, new| {
            let (name, public) = (MemberName::new("b").unwrap(), "192.0.2.7".parse().unwrap());
            differs_only_in_host(active, &active.replace(old, new), &name, public)
        };
        assert!(passes("id = 2", "id = 4") && passes("192.0.2.1", "192.0.2.7"));
        assert!(!passes("192.0.2.2", "192.0.2.3") && !passes("7400", "7401"));
        assert!(!passes("[groups.a]\nto = \"192.0.2.2\"\n", ""));
    }

    #[test]
    fn only_the_whole_address_is_replaced() {
        let with = |text, old: &str, new: &str| {
            with_address(text, old.parse().unwrap(), new.parse().unwrap())
        };
        assert_eq!(
            with(
                "a = \"192.0.2.1:53\" 192.0.2.10 1192.0.2.1 é192.0.2.1\r\nA 192.0.2.1",
                "192.0.2.1",
                "192.0.2.7"
            ),
            "a = \"192.0.2.7:53\" 192.0.2.10 1192.0.2.1 é192.0.2.7\r\nA 192.0.2.7"
        );
        assert_eq!(
            with("[2001:db8::1]:53 2001:db8::1:5 2001:db8::1a", "2001:db8::1", "2001:db8::7"),
            "[2001:db8::7]:53 2001:db8::1:5 2001:db8::1a"
        );
    }
}
