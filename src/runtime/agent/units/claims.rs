//! Reads from a unit's commands which of Docker's containers it runs, and whether its work happens where the agent
//! cannot end it. Podman needs none of this: its containers descend from a process that stays in the unit.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use biplane_io::agent::Container;
use sha2::{Digest as _, Sha256};

use super::members::{Member, Role};

/// The size up to which a unit's script is read.
const SCRIPT_BYTES: u64 = 64 << 10;

/// A unit's claim to containers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The container with this name or id.
    Named(String),
    /// Those of the Compose project with this name.
    Project(String),
    /// Those of the Compose project in this directory.
    Directory(PathBuf),
}

impl Claim {
    pub(super) fn covers(&self, container: &Container) -> bool {
        let label = |name: &str| container.labels.get(name).map(String::as_str);
        match self {
            Self::Named(name) => {
                container.names.iter().any(|it| it.strip_prefix('/') == Some(name))
                    || (name.len() >= 12 && container.id.starts_with(name))
            }
            Self::Project(name) => label("com.docker.compose.project") == Some(name),
            Self::Directory(directory) => label("com.docker.compose.project.working_dir")
                .is_some_and(|it| resolved(Path::new(it)) == resolved(directory)),
        }
    }
}

fn resolved(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// What a unit's commands do with containers.
#[derive(Debug, Default)]
pub(super) struct Work {
    pub(super) claims: Vec<Claim>,
    uses_podman: bool,
    /// Why the agent could not find or end a container, and the remedy.
    obstacle: Option<&'static str>,
}

/// Returns the value of an option, written with `=` or as the next word.
fn option<'a>(words: &[&'a str], names: &[&str]) -> Option<&'a str> {
    words.iter().enumerate().find_map(|(place, word)| match word.split_once('=') {
        Some((name, value)) => names.contains(&name).then_some(value.trim_matches(['"', '\''])),
        None => words.get(place + 1).copied().filter(|_| names.contains(word)),
    })
}

/// Returns the text of a script among a command's first words, with each command on one line.
fn script_of(command: &str) -> Option<String> {
    command.split_whitespace().take(2).filter(|it| it.starts_with('/')).find_map(|path| {
        let is_client = ["docker", "docker-compose", "podman-compose"]
            .iter()
            .any(|it| Path::new(path).ends_with(it));
        if is_client || !Path::new(path).is_file() {
            return None;
        }
        let mut text = String::new();
        std::fs::File::open(path).ok()?.take(SCRIPT_BYTES).read_to_string(&mut text).ok()?;
        text.starts_with("#!").then(|| text.replace("\\\n", " "))
    })
}

impl Work {
    /// `running` has the command lines of the unit's processes, in which variables have their values.
    pub(super) fn of(Member { unit, role }: &Member, running: &[String]) -> Self {
        let mut work = Self::default();
        // A backup may stop a container and start it again.
        let owns_what_it_starts = !matches!(role, Role::Job | Role::OneShot);
        let commands = ["ExecStartPre", "ExecStart", "ExecStartPost"]
            .into_iter()
            .flat_map(|it| unit.commands(it));
        let texts = commands.flat_map(|it| [Some(it.to_owned()), script_of(it)]).flatten();
        for text in texts.chain(running.iter().cloned()) {
            let mut directory =
                Path::new("/").join(unit.value("WorkingDirectory").trim_start_matches('!'));
            for command in text
                .lines()
                .filter(|it| !it.trim_start().starts_with('#'))
                .flat_map(|it| it.split([';', '&', '|']))
            {
                let words = Vec::from_iter(
                    command.split_whitespace().map(|it| it.trim_matches(['"', '\''])),
                );
                directory.extend(option(&words, &["cd"]));
                work.read_command(&words, &directory, owns_what_it_starts);
            }
        }
        let project = unit
            .value("Environment")
            .split_whitespace()
            .find_map(|it| it.strip_prefix("COMPOSE_PROJECT_NAME="));
        work.claims.extend(project.map(|it| Claim::Project(it.to_owned())));
        if !work.claims.is_empty() && unit.value("Environment").contains("DOCKER_HOST=") {
            work.obstacle = Some(ANOTHER_ENGINE);
        }
        work
    }

    fn read_command(&mut self, words: &[&str], directory: &Path, owns_what_it_starts: bool) {
        let program = |word: &&'_ str| word.rsplit('/').next().unwrap_or_default().to_owned();
        let is_client = |it: &&str| {
            ["docker", "docker-compose", "podman", "podman-compose"].contains(&&*program(it))
        };
        let Some(place) = words.iter().position(is_client) else { return };
        let (client, words) = (program(&words[place]), &words[place + 1..]);
        let verbs = ["run", "create", "start", "restart", "up", "exec"];
        let Some(place) = words.iter().position(|it| verbs.contains(it)) else { return };
        let (options, verb, rest) = (&words[..place], words[place], &words[place + 1..]);
        if verb == "exec" || options.iter().any(|it| ["network", "volume"].contains(it)) {
            return;
        }
        if options.iter().any(|it| {
            ["-H", "--host", "--context", "--remote", "--url"]
                .contains(&it.split('=').next().unwrap_or_default())
        }) {
            self.obstacle = Some(ANOTHER_ENGINE);
        } else if client.starts_with("podman") {
            self.uses_podman = true;
            if option(rest, &["--restart"])
                .is_some_and(|it| ["always", "unless-stopped"].contains(&it))
            {
                self.obstacle = Some(
                    "has a container that Podman would start at boot: remove `--restart`, and use `Restart=` in the unit",
                );
            }
        } else if client == "docker-compose" || options.contains(&"compose") {
            if owns_what_it_starts || verb == "run" {
                self.claims.push(project_of(options, directory));
            }
        } else if matches!(verb, "run" | "create") {
            match option(rest, &["--name"]) {
                Some(name) => self.claims.push(Claim::Named(name.to_owned())),
                None => {
                    self.obstacle = Some(
                        "runs a container without a name, which the agent cannot find: add `--name`",
                    )
                }
            }
        } else if owns_what_it_starts {
            self.claims.extend(
                rest.iter()
                    .filter(|it| !it.starts_with('-'))
                    .map(|it| Claim::Named((*it).to_owned())),
            );
        }
    }

    /// Returns why no fence could end the unit's containers, and the remedy.
    pub(super) fn refusal(&self, Member { unit, .. }: &Member) -> Option<String> {
        Some(format!("the unit {} {}", unit.name, self.obstacle?))
    }

    /// Returns a name for this version of a unit that needs no process to be active, and has something to stop. Only its
    /// start shows whether that runs inside it.
    pub(super) fn may_be_hollow(&self, Member { unit, .. }: &Member) -> Option<String> {
        let stops_something = unit.commands("ExecStop").any(|it| !it.ends_with("/true"));
        if !unit.remains() || !stops_something || !self.claims.is_empty() || self.uses_podman {
            return None;
        }
        let commands = String::from_iter(
            ["ExecStart", "ExecStop"].into_iter().flat_map(|it| unit.commands(it)),
        );
        Some(format!("{} {:.16}", unit.name, hex::encode(Sha256::digest(commands))))
    }
}

const ANOTHER_ENGINE: &str = "runs containers on another engine than this host's own: use that one, or hooks in place of `units`";

fn project_of(options: &[&str], directory: &Path) -> Claim {
    if let Some(name) = option(options, &["-p", "--project-name"]) {
        return Claim::Project(name.to_owned());
    }
    let of_file = || Path::new(option(options, &["-f", "--file"])?).parent();
    let named = option(options, &["--project-directory"]).map(Path::new).or_else(of_file);
    Claim::Directory(directory.join(named.unwrap_or_else(|| Path::new(""))))
}

#[cfg(test)]
mod tests {
    use super::super::systemd::Unit;
    use super::*;

    fn member(role: Role, start: &str, more: &str) -> Member {
        let exec =
            |key, line| format!("{key}={{ path=/x ; argv[]={line} ; ignore_errors=no ; pid=0 }}");
        let shown = format!(
            "Id=app.service\nWorkingDirectory=/opt/app\n{}\n{}\n{more}",
            exec("ExecStart", start),
            exec("ExecStop", "/x down")
        );
        Member { unit: Unit::new(&shown), role }
    }

    #[test]
    fn unit_claims_only_the_containers_that_it_starts() {
        let named = |it: &str| vec![Claim::Named(it.to_owned())];
        let directory = |it: &str| vec![Claim::Directory(it.into())];
        for (role, start, claims) in [
            (Role::Server, "/usr/bin/docker run --rm --link db --name=web postgres", named("web")),
            (Role::Server, "/usr/bin/docker container start -a web", named("web")),
            (Role::Server, "/usr/bin/docker compose up -d", directory("/opt/app")),
            (Role::Server, "/usr/bin/docker-compose -f sub/c.yml up", directory("/opt/app/sub")),
            (Role::Server, "/bin/sh -c cd /srv/x && docker compose up -d", directory("/srv/x")),
            (
                Role::Server,
                "/usr/bin/docker compose -p shop up",
                vec![Claim::Project("shop".to_owned())],
            ),
            (Role::Server, "/usr/bin/docker network create web", vec![]),
            (Role::Server, "/usr/bin/podman run --name web image", vec![]),
            (Role::Job, "/usr/bin/docker exec db docker-run start", vec![]),
            (Role::Job, "/bin/sh -c docker stop db; tar c /x; docker start db", vec![]),
        ] {
            assert_eq!(Work::of(&member(role, start, ""), &[]).claims, claims, "{start}");
        }
    }

    #[test]
    fn unit_is_refused_if_its_work_cannot_be_found() {
        let remains = "Type=oneshot\nRemainAfterExit=yes";
        for (start, more, remedy) in [
            ("/usr/bin/docker run --rm image", "", Some("--name")),
            ("/usr/bin/docker -H ssh://other run --name web image", "", Some("another engine")),
            ("/usr/bin/podman run -d --restart=always image", remains, Some("Restart=")),
            ("/usr/bin/podman run -d image", remains, None),
            ("/usr/bin/docker compose up -d", remains, None),
        ] {
            let member = member(Role::Server, start, more);
            let refusal = Work::of(&member, &[]).refusal(&member);
            assert_eq!(Work::of(&member, &[]).may_be_hollow(&member), None, "{start}");
            assert_eq!(refusal.is_some(), remedy.is_some(), "{start}: {refusal:?}");
            assert!(
                refusal.zip(remedy).is_none_or(|(text, remedy)| text.contains(remedy)),
                "{start}"
            );
        }
    }
}
