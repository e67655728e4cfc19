//! Tests drivers with short-lived AWS credentials. `receivers.py` issues them, and accepts a request
//! to Route 53 only if it is signed with a key that has not expired.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::host_names::{Writer, route};
use super::rig::head;
use super::route53::{
    EMULATOR, FRONT, create_zone, proxy_command, proxy_is_up, sets_of, start_emulator, target,
    write_credentials,
};
use super::server::{Daemon, IPS, LIMIT, http, write};
use super::with_groups;
use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running, until};
use crate::room::{in_own_namespaces, override_system_file};
use crate::world::{EAST, PLANES, WEST, World};

const ROLE: &str = "arn:aws:iam::000000000000:role/dns";

/// A driver with one source of credentials, which the issuer's log calls `name`.
struct Driver {
    name: &'static str,
    admin: u16,
    /// Its settings beside those of every Route 53 target.
    keys: &'static str,
    environment: Vec<(&'static str, String)>,
    /// The source, as messages name it.
    source: String,
}

impl Driver {
    fn all(dir: &Path) -> [Self; 3] {
        let (token, host) = (dir.join("token").display().to_string(), format!("127.0.0.1:{FRONT}"));
        let program = dir.join("get keys");
        write(
            &program,
            "#!/bin/sh\nexec curl -sf -H \"authorization: $(cat \"$TOKEN_FILE\")\" \"$1\"\n",
        );
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let profile =
            format!("[profile dns]\ncredential_process = {program:?} http://{host}/process\n");
        write(dir.join("config"), &profile);
        [
            Self {
                name: "sts",
                admin: 7501,
                keys: "",
                environment: vec![
                    ("AWS_ROLE_ARN", ROLE.to_owned()),
                    ("AWS_WEB_IDENTITY_TOKEN_FILE", token.clone()),
                    ("AWS_ENDPOINT_URL_STS", format!("http://{host}")),
                ],
                source: format!("the web identity for {ROLE} at {host}"),
            },
            Self {
                name: "container",
                admin: 7502,
                keys: "",
                environment: vec![
                    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", format!("http://{host}/container")),
                    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token.clone()),
                ],
                source: format!("the container endpoint {host}"),
            },
            Self {
                name: "process",
                admin: 7503,
                keys: "credentials = 'config'\nprofile = 'dns'",
                environment: vec![("TOKEN_FILE", token)],
                source: format!("the credential_process `{}`", program.display()),
            },
        ]
    }

    /// Writes the driver's file, and returns its command without the environment of the test.
    fn command(&self, world: &World, dir: &Path, zone: &str) -> Command {
        let name = self.name;
        let head =
            head(&world.cluster_dir(), name, self.admin).replace("'driver'", &format!("'{name}'"));
        let keys = target(zone, &format!("{name}.example.com"))
            .replace("credentials = 'credentials'\nprofile = 'dns'", self.keys);
        let file = dir.join(format!("{name}.toml"));
        write(
            &file,
            &format!("{head}[targets.t]\nroute = 'site'\ntimeout = '3s'\ninterval = '1s'\n{keys}"),
        );
        let mut command = Command::new(BIPLANE);
        command.arg("driver").arg(file).env_clear().envs(self.environment.clone());
        command
    }

    fn wait_until_it_shows(&self, text: &str) {
        until(LIMIT, || {
            let shown = http(self.admin, "GET", "/targets", "")?;
            assert!(!shown.contains("hush"), "a secret is shown: {shown}");
            if shown.contains(text) { Ok(()) } else { Err(shown) }
        });
    }

    /// Returns the seconds at which each of its keys was issued and expires.
    fn keys_issued(&self, dir: &Path) -> Vec<Key> {
        let log = std::fs::read_to_string(dir.join("issued")).unwrap_or_default();
        let own =
            log.lines().filter_map(|line| line.strip_prefix(self.name)?.trim().split_once(' '));
        own.map(|(issued, expires)| Key {
            issued: issued.parse().unwrap(),
            expires: expires.parse().unwrap(),
        })
        .collect()
    }
}

#[derive(Debug)]
struct Key {
    issued: u64,
    expires: u64,
}

/// Runs `biplane driver --check`, and returns the result of its one target.
fn check(command: &Command) -> Value {
    until(LIMIT, || {
        let mut once = Command::new(BIPLANE);
        let variables = command.get_envs().filter_map(|(name, value)| Some((name, value?)));
        once.args(command.get_args()).args(["--check", "--json"]).env_clear().envs(variables);
        let ended = once.output().unwrap();
        let all: Value = serde_json::from_slice(&ended.stdout).unwrap_or_default();
        assert!(!all.to_string().contains("hush"), "a secret is shown: {all}");
        // A busy machine can cause a timeout.
        let has_result = all[0]["state"].as_str().is_some_and(|state| state != "unknown");
        if has_result { Ok(all[0].clone()) } else { Err(format!("{ended:?}")) }
    })
}

#[test]
#[ignore = "needs namespaces, curl and ministack"]
fn credentials_are_renewed_and_outlast_an_outage_of_their_issuer() {
    in_own_namespaces(|| {
        let temporary = TestDir::new();
        let dir = temporary.path();
        let set = |name: &str, text: &str| write(dir.join(name), text);
        let set_token = |token: &str| {
            set("accepted", token);
            set("token", &format!("{token}\n"));
        };
        set("lifetime", "4");
        set_token("hush+first=");
        let _emulator = start_emulator(dir);
        let _issuer =
            Daemon::start(&proxy_command("issuer", dir.to_str().unwrap()), &dir.join("log"));
        let world = World::steady_of(|text| with_groups(&text, &["site"]));
        let zone = create_zone("example.com");
        until(LIMIT, proxy_is_up);
        let drivers = Driver::all(dir);
        let command = |driver: &Driver| driver.command(&world, dir, &zone);
        let all_show = |text: &str| drivers.iter().for_each(|it| it.wait_until_it_shows(text));
        let all_lead_to = |plane: usize| {
            for driver in &drivers {
                until(LIMIT, || {
                    match sets_of(&zone, &format!("{}.example.com", driver.name)).concat() {
                        sets if sets.contains(IPS[plane]) => Ok(()),
                        sets => Err(sets),
                    }
                });
            }
        };

        for driver in &drivers {
            let found = check(&command(driver));
            assert!(found["ok"] == true && found["credentials"] == driver.source, "{found}");
        }
        check_other_spellings(dir, &drivers, &command);
        std::fs::remove_file(dir.join("issued")).unwrap();
        let mut running = drivers.each_ref().map(|driver| Running::start(&mut command(driver)));
        all_lead_to(EAST);
        for driver in &drivers {
            until(LIMIT, || {
                let keys = driver.keys_issued(dir);
                let is_early = keys.windows(2).any(|pair| pair[1].issued < pair[0].expires);
                if is_early {
                    Ok(())
                } else {
                    Err(format!("no renewal before the expiry: {keys:?}"))
                }
            });
        }

        // The keys expire while the issuer refuses the token. Then the token file is replaced.
        set("accepted", "another");
        for driver in &drivers {
            driver.wait_until_it_shows(&format!("no AWS credentials from {}", driver.source));
        }
        set("lifetime", "3600");
        set_token("hush+second=");
        all_show("in-sync");

        // A refusal by Route 53 starts a renewal, which the issuer never answers.
        set("lifetime", "hang");
        set("deny", "");
        all_show("InvalidClientTokenId");
        std::fs::remove_file(dir.join("deny")).unwrap();
        for driver in &mut running {
            driver.wait_for_line("no answer in 3s; using the old ones, which expire at", LIMIT);
        }
        let switch = ["switch", "site", "--to", PLANES[WEST], "--forced", "--reason", "test"];
        until(LIMIT, || {
            match world.biplane(&[&switch[..], &["--no-wait", "--key", "once"]].concat()) {
                (Some(0), _) => Ok(()),
                (_, output) => Err(output),
            }
        });
        all_lead_to(WEST);
        for driver in &mut running {
            let log = driver.output_so_far().join("\n");
            assert!(!log.contains("hush"), "a secret is in the log: {log}");
        }
    });
}

/// Checks the other ways to name a source, and an environment that names no address.
fn check_other_spellings(dir: &Path, drivers: &[Driver; 3], command: &dyn Fn(&Driver) -> Command) {
    let [_, container, _] = drivers;
    let with = |keys, environment| {
        let source = String::new();
        check(&command(&Driver { name: "other", admin: 7504, keys, environment, source }))
    };
    let uri = container.environment[0].clone();
    let text = ("AWS_CONTAINER_AUTHORIZATION_TOKEN", "hush+first=".to_owned());
    assert_eq!(with("", vec![uri, text])["ok"], true);
    let keys = "container_url = 'http://127.0.0.1:8006/container'\ncontainer_token = 'token'";
    assert_eq!(with(keys, Vec::new())["credentials"], container.source);

    // The emulator's STS answers. The front does not know its key, so it refuses that.
    write(
        dir.join("pod"),
        &format!("[default]\nrole_arn = {ROLE}\nweb_identity_token_file = token\n"),
    );
    let found = with("credentials = 'pod'\nsts_url = 'http://127.0.0.1:8007'", Vec::new());
    assert_eq!(
        found["credentials"],
        format!("the web identity for {ROLE} at 127.0.0.1:{EMULATOR}")
    );
    assert!(found["detail"].as_str().unwrap().contains("Route 53 answered 403"), "{found}");

    let found = with("", vec![("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/container".to_owned())]);
    assert!(found["state"] == "denied" && found.to_string().contains("names no host"), "{found}");
}

#[test]
#[ignore = "needs namespaces"]
fn sts_and_route53_use_the_proxy_but_a_container_endpoint_does_not() {
    in_own_namespaces(|| {
        // Nothing listens in these namespaces, so each failure shows where the connection went.
        override_system_file("/etc/hosts", "127.0.0.1 aws.test\n");
        let dir = TestDir::new();
        write_credentials(dir.path().to_str().unwrap(), true);
        write(dir.path().join("token"), "token");
        write(dir.path().join("pod"), "[default]\nrole_arn = r\nweb_identity_token_file = token\n");
        for (keys, host, is_proxied) in [
            ("credentials = 'credentials'\nprofile = 'dns'", "aws.test:1", true),
            ("credentials = 'pod'\nsts_url = 'https://aws.test:2'", "aws.test:2", true),
            ("container_url = 'https://aws.test:3'", "aws.test:3", false),
        ] {
            let keys = format!(
                "kind = 'route53'\nurl = 'https://aws.test:1'\nzone_id = 'Z1'\nname = 'a.example'\n\
                 {keys}\n[proxy]\nurl = 'http://127.0.0.1:3128'"
            );
            let failure = Writer::open(dir.path(), &keys).inspect(&route(1, "east", 0));
            let output = failure.unwrap_err().to_string();
            assert!(output.contains(&format!("no answer from {host}")), "{output}");
            assert_eq!(output.contains("the proxy 127.0.0.1:3128"), is_proxied, "{output}");
        }
    });
}
