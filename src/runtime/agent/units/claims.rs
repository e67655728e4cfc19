//! Reads from a unit's commands which containers it runs, and whether its work happens where the agent cannot end it.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use biplane_io::agent::Container;
use sha2::{Digest as _, Sha256};

use super::members::{Member, Role};

/// The size up to which a unit's script is read.
const SCRIPT_BYTES: u64 = 64 << 10;

/// Programs whose arguments are only text.
const PRINTERS: [&str; 3] = ["echo", "printf", "logger"];
/// Programs that end no process, so a unit that stops with one has none elsewhere.
const INERT: [&str; 8] = ["true", "rm", "rmdir", "umount", "ip", "iptables", "nft", "sysctl"];

/// A unit's claim to Docker's containers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The container with this name or id.
    Named(String),
    /// Those of the Compose project with this name.
    Project(String),
    /// Those of the Compose project in this directory.
    Directory(PathBuf),
    /// Those of a project that come from the file with this name.
    File(Box<Self>, String),
    /// Those that `compose run` has made in a project.
    OneOff(Box<Self>),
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
            Self::File(project, name) => {
                let files = label("com.docker.compose.project.config_files");
                project.covers(container)
                    && files.is_none_or(|it| it.split(',').any(|it| Path::new(it).ends_with(name)))
            }
            Self::OneOff(project) => {
                project.covers(container) && label("com.docker.compose.oneoff") == Some("True")
            }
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
    /// The names of its Podman containers. Others are found as descendants of the unit's processes.
    pub(super) of_podman: Vec<String>,
    /// The arguments of an `exec` that is the unit's main process.
    enters: Option<Vec<String>>,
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
        let variables =
            unit.value("Environment").split_whitespace().filter_map(|it| it.split_once('='));
        for text in texts.chain(running.iter().cloned()) {
            let text = (variables.clone())
                .fold(text, |text, (name, value)| text.replace(&format!("${{{name}}}"), value));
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
        if owns_what_it_starts {
            let words = Vec::from_iter(unit.commands("ExecStart").flat_map(str::split_whitespace));
            if let [client, "exec", rest @ ..] | [client, "container", "exec", rest @ ..] =
                &words[..]
                && ["docker", "podman"].iter().any(|it| Path::new(client).ends_with(it))
            {
                work.enters = Some(rest.iter().map(|it| (*it).to_owned()).collect());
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
        if words[..place].iter().any(|it| PRINTERS.contains(&&*program(it))) {
            return;
        }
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
            let names = match verb {
                "run" | "create" => Vec::from_iter(option(rest, &["--name"])),
                _ if owns_what_it_starts
                    && client == "podman"
                    && options.iter().all(|it| *it == "container") =>
                {
                    rest.to_vec()
                }
                _ => Vec::new(),
            };
            let names = names.into_iter().filter(|it| !it.starts_with('-') && !it.contains('$'));
            self.of_podman.extend(names.map(str::to_owned));
            if option(rest, &["--restart"])
                .is_some_and(|it| ["always", "unless-stopped"].contains(&it))
            {
                self.obstacle = Some(
                    "has a container that Podman would start at boot: remove `--restart`, and use `Restart=` in the unit",
                );
            }
        } else if client == "docker-compose" || options.contains(&"compose") {
            if owns_what_it_starts {
                self.claims.push(project_of(options, directory));
            } else if verb == "run" {
                self.claims.push(Claim::OneOff(Box::new(project_of(options, directory))));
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

    /// Returns whether one of these words may name a container of the unit. Compose chooses the names of its own.
    fn may_run(&self, words: &[String]) -> bool {
        let may_cover = |claim: &Claim| {
            if let Claim::Named(name) = claim { words.contains(name) } else { true }
        };
        self.claims.iter().any(may_cover) || self.of_podman.iter().any(|it| words.contains(it))
    }

    /// Returns why no fence could end the unit's containers, and the remedy. `all` are the works of the group.
    pub(super) fn refusal(&self, Member { unit, .. }: &Member, all: &[Self]) -> Option<String> {
        let is_guest =
            self.enters.as_ref().is_some_and(|words| !all.iter().any(|it| it.may_run(words)));
        let obstacle = if is_guest {
            "runs in a container that is not the group's: add that container's unit to `units`"
        } else {
            self.obstacle?
        };
        Some(format!("the unit {} {obstacle}", unit.name))
    }

    /// Returns a name for this version of a unit that needs no process to be active, and has something to stop. Only its
    /// start shows whether that runs inside it.
    pub(super) fn may_be_hollow(&self, Member { unit, .. }: &Member) -> Option<String> {
        let mut programs = unit.commands("ExecStop").filter_map(|it| it.split_whitespace().next());
        let stops_something =
            programs.any(|program| !INERT.iter().any(|it| Path::new(program).ends_with(it)));
        if !unit.remains()
            || !stops_something
            || !self.claims.is_empty()
            || !self.of_podman.is_empty()
        {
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
    let file = option(options, &["-f", "--file"]).map(Path::new);
    let named = option(options, &["--project-directory"]).map(Path::new).or_else(|| file?.parent());
    let project = Claim::Directory(directory.join(named.unwrap_or_else(|| Path::new(""))));
    match file.and_then(|it| it.file_name()?.to_str()).filter(|it| !it.contains('$')) {
        Some(name) => Claim::File(Box::new(project), name.to_owned()),
        None => project,
    }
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
            (
                Role::Server,
                "/usr/bin/docker-compose -f sub/c.yml up",
                vec![Claim::File(
                    Box::new(Claim::Directory("/opt/app/sub".into())),
                    "c.yml".to_owned(),
                )],
            ),
            (
                Role::Job,
                "/usr/bin/docker compose run x",
                vec![Claim::OneOff(Box::new(Claim::Directory("/opt/app".into())))],
            ),
            (Role::Server, "/usr/bin/docker run --name ${N} image", named("given")),
            (Role::Server, "/bin/sh -c echo try docker run --name web image", vec![]),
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
            assert_eq!(
                Work::of(&member(role, start, "Environment=N=given"), &[]).claims,
                claims,
                "{start}"
            );
        }
    }

    #[test]
    fn unit_is_refused_if_its_work_cannot_be_found() {
        let remains = "Type=oneshot\nRemainAfterExit=yes";
        for (start, more, remedy) in [
            ("/usr/bin/docker run --rm image", "", Some("--name")),
            ("/usr/bin/docker -H ssh://other run --name web image", "", Some("another engine")),
            ("/usr/bin/podman run -d --name web --restart=always image", remains, Some("Restart=")),
            ("/usr/bin/podman start web", remains, None),
            ("/usr/bin/docker exec -u app other worker", "", Some("not the group's")),
            ("/usr/bin/docker exec -u app own worker", "", None),
            ("/usr/bin/docker compose up -d", remains, None),
        ] {
            let others = [Work::of(&member(Role::Server, "/usr/bin/docker start own", ""), &[])];
            let member = member(Role::Server, start, more);
            let refusal = Work::of(&member, &[]).refusal(&member, &others);
            assert_eq!(Work::of(&member, &[]).may_be_hollow(&member), None, "{start}");
            assert_eq!(refusal.is_some(), remedy.is_some(), "{start}: {refusal:?}");
            assert!(
                refusal.zip(remedy).is_none_or(|(text, remedy)| text.contains(remedy)),
                "{start}"
            );
        }
    }
}
