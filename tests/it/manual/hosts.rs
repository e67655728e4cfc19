//! Runs the commands that install Biplane on another host, with a real sshd and a real systemd.

use rustix::process::getuid;

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

const START: Step = Do(". \"$TESTS/shop.sh\" && . \"$TESTS/hosts.sh\"");

pub(super) const SSH: &[&[Step]] = &[&[
    START,
    Do("take_addresses 192.0.2.10 && start_sshd"),
    Until("ssh 192.0.2.10 true"),
    Page("docs/quick-start/web-servers"),
    Run("--controllers"),
    Replace("controller.toml", "controller.toml 2> a.log &"),
    Run("scp"),
    Until("curl -f --cacert prod/ca.crt https://192.0.2.10:7400/healthz"),
]];

#[test]
#[ignore = "needs root, ssh, sshd and curl"]
fn tutorial_starts_controller_over_ssh() {
    assert!(getuid().is_root(), "this test needs root");
    in_own_namespaces(|| run_tour(SSH, &["ssh", "sshd", "curl"]));
}

pub(super) const SYSTEMD: &[&[Step]] = &[INSTALL, OPERATE];

/// Controller `a`, the gateway and the observer share one host with systemd. `b` and `c` run
/// outside it.
const INSTALL: &[Step] = &[
    START,
    Do("start_planes && create_cluster && mv prod/cluster.toml . && rm -r prod"),
    Do("add_route web 8080 cluster.toml"),
    Page("observers"),
    InputOf("[observers.", "cat >> cluster.toml"),
    Do("biplane init prod --cluster-file cluster.toml && boot && start_controllers b c"),
    Until("host systemctl is-system-running"),
    Page("deployment"),
    InputOf("--now biplane-controller", "on_host"),
    InputOf("--now biplane-gateway", "on_host"),
    InputOf("--now biplane-observer", "on_host"),
    Until("biplane status --all | grep 'a up, b up, c up, probe-1 up'"),
    Until("curl -f 127.0.0.1:7480/healthz"),
    Page("monitoring"),
    Replace("$ journalctl", "$ host journalctl"),
    Await("journalctl"),
];

const OPERATE: &[Step] = &[
    Do(
        "host sed -i s/7480/7481/ /etc/biplane/gateway.toml && host systemctl reload biplane-gateway",
    ),
    Until("curl -f 127.0.0.1:7481/healthz"),
    Do("old=$(shows biplane-gateway MainPID)"),
    Do("host systemctl kill --kill-who=main --signal=USR2 biplane-gateway"),
    Until("host ! test -e /proc/$old"),
    Do("[ $(shows biplane-gateway NRestarts) = 0 ] && curl -f 127.0.0.1:7481/healthz"),
    Do("host sed -i s/=443/=7481/ biplane-gateway.socket"),
    Page("gateways"),
    InputOf("biplane-gateway.socket", "on_host"),
    Until("request_while_stopped"),
];

#[test]
#[ignore = "needs root, systemd, python3 and curl"]
fn guides_install_controller_gateway_and_observer_under_systemd() {
    assert!(getuid().is_root(), "this test needs root");
    in_own_namespaces(|| {
        run_tour(SYSTEMD, &["/lib/systemd/systemd", "nsenter", "useradd", "python3", "curl"])
    });
}
