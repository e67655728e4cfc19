//! Checks what `init --kubernetes` writes, and which values the chart refuses.

use super::Desk;
use crate::process::require_programs;

#[test]
fn init_accepts_host_names_and_keeps_birth_tokens_out_of_manifests() {
    let desk = Desk::new();
    let members = "--controllers a=A.example.com,b=198.51.100.10,c=2001:db8::10";
    let output = desk.run(&format!("biplane init prod --kubernetes {members}"));
    assert!(output.lines().all(|line| line.len() <= 80), "{output}");
    assert_eq!(output.matches("config/chart/first-start prod/").count(), 3, "{output}");
    desk.run(
        "grep -Fx 'peer = \"a.example.com:7410\"' prod/cluster.toml
         grep -Fx 'dns = \"[2001:db8::10]:53\"' prod/cluster.toml
         biplane config check --strict prod/{a,b,c}/controller.toml
         [ $(stat -c %a prod/a/secrets.yaml) = 600 ]",
    );
    let holders = desk.run(
        "{ cut -d' ' -f1 prod/*/data/birth-token; cat prod/token; sed -n 3p prod/ca.key; } >private
         grep -rlFf private prod | sort",
    );
    let wanted = "prod/a/data/birth-token\nprod/b/data/birth-token\nprod/c/data/birth-token\nprod/ca.key\nprod/token\n";
    assert_eq!(holders, wanted);
    let tracked = desk.run("git init -q . && git add prod && git ls-files prod");
    let public = [".gitignore", "a/values.yaml", "b/values.yaml", "c/values.yaml", "cluster.toml"];
    assert_eq!(tracked, public.map(|name| format!("prod/{name}\n")).concat());

    desk.refuses(
        "biplane init x --kubernetes --controllers a=192.0.2.10,b,c",
        "controller `b` has no address",
    );
    desk.refuses(
        "biplane init x --kubernetes --controllers a=127.0.0.1 --sites east",
        "controller `a` has no address",
    );
    desk.refuses("biplane init x --namespace shop", "--kubernetes");
    assert!(!desk.path().join("x").exists());
}

#[test]
fn chart_has_the_version_of_the_program() {
    let version = env!("CARGO_PKG_VERSION");
    Desk::new().run(&format!("grep -Fx 'appVersion: \"{version}\"' config/chart/Chart.yaml"));
}

#[test]
#[ignore = "needs helm"]
fn chart_refuses_mistakes_and_names_them() {
    require_programs(&["helm"]);
    let desk = Desk::new();
    desk.run("biplane init prod --kubernetes --cluster-file data/cluster.toml; biplane init trial --kubernetes");
    let site = "helm template biplane config/chart -f prod/a/values.yaml --set-file clusterFile=prod/cluster.toml";
    let loopback =
        "--set-json 'gateways.edge.settings=\"[[listen]]\\naddress = \\\"127.0.0.1:80\\\"\"'";
    for (mistake, words) in [
        ("--set controlers.a.settings=x", "controlers"),
        ("--set controllers.a.service.loadBalancerIp=192.0.2.1", "loadBalancerIp"),
        ("--set defaults.storage.class=fast", "class"),
        ("--set controllers.a.replicas=2", "replicas"),
        ("--set controllers.y.settings=", "one release at each site"),
        (
            "--set controllers.d.settings= --set trial=true",
            "controllers.d is not under [controllers]",
        ),
        ("--set observers.other.settings=", "observers.other is not under [observers]"),
        ("--set drivers.a.settings=", "drivers.a has the name of controllers.a"),
        ("--set 'controllers.a.settings=data_dir = 1'", "repeats a key that the chart sets"),
        ("--set gateways.edge.settings=", "needs a [[listen]]"),
        (loopback, "write [::]:PORT"),
        ("--set teamFiles.cluster=x", "would replace clusterFile"),
        ("--set controllers.a.backup.keep=3", "claim"),
        ("--set-literal clusterFile=prod/cluster.toml", "as from --set-file"),
    ] {
        desk.refuses(&format!("{site} {mistake}"), words);
    }
    desk.refuses(
        "helm template biplane config/chart -f prod/a/values.yaml",
        "clusterFile is empty",
    );
    desk.refuses(
        "helm -n other template biplane config/chart -f trial/values.yaml --set-file clusterFile=trial/cluster.toml",
        "its Service would be biplane-a.other.svc",
    );
    desk.run("helm lint --strict config/chart");
    let services = format!("{site} --show-only templates/services.yaml");
    let plain = desk.run(&services);
    desk.run(r"sed -i -e 's/$/\r/' -e '1s/^/\xef\xbb\xbf/' prod/cluster.toml");
    assert_eq!(desk.run(&services), plain, "with a byte order mark and CRLF");
}

/// Returns a desk with the files of three sites, and those of a gateway in `edge.yaml`.
fn desk_with_gateway() -> Desk {
    require_programs(&["helm"]);
    let desk = Desk::new();
    desk.run(
        r#"biplane init prod --kubernetes --cluster-file data/cluster.toml
           printf '[routes.blog]\ngroup = "web"\n' >blog.toml
           printf 'gateways:\n  edge:\n    settings: |\n      stop_timeout = "1m0.5s"\n' >edge.yaml
           printf '      [[listen]]\n      address = "[::]:80"\n      route = "blog"\n' >>edge.yaml"#,
    );
    desk
}

fn render(desk: &Desk, options: &str) -> String {
    desk.run(&format!(
        "helm template biplane config/chart -f prod/a/values.yaml --set-file clusterFile=prod/cluster.toml {options}"
    ))
}

#[test]
#[ignore = "needs helm"]
fn new_receiver_or_team_changes_no_pod() {
    let desk = desk_with_gateway();
    let digest = |options: &str| {
        let all = render(&desk, options);
        all.lines().find(|line| line.contains("biplane/pod:")).unwrap().to_owned()
    };
    let team = "--set-file teamFiles.blog=blog.toml";
    let before = digest(team);
    let more =
        "--set-literal 'controllers.a.settings=notify.chat.token = \"t\"' --set teamFiles.pay=#";
    assert_eq!(digest(&format!("{team} {more}")), before);
    assert_ne!(digest(&format!("{team} --set 'controllers.a.settings=dns_threads = 3'")), before);
}

#[test]
#[ignore = "needs helm"]
fn values_reach_the_manifests() {
    let desk = desk_with_gateway();
    let warning = "gateways.edge listens for the route `blog`";
    let plain = render(&desk, "-f edge.yaml");
    for part in [warning, "terminationGracePeriodSeconds: 71", "runAsUser: 10001"] {
        assert!(plain.contains(part), "{part}\n{plain}");
    }
    let changed = render(
        &desk,
        "-f edge.yaml --set-file teamFiles.blog=blog.toml --set 'applyConfig.allowRemovals={x,y}' \
         --set defaults.podSecurityContext.runAsUser=null --set controllers.a.service.type=NodePort \
         --set-json 'controllers.a.service.nodePorts={\"443\":30443}' \
         --set-file clusterFile=<(sed s/:7510/:30510/ prod/cluster.toml)",
    );
    for part in [
        r#""--no-removals","--allow-removal","x","--allow-removal","y"]"#,
        r#""apply","/etc/biplane/cluster","#,
        r#""nodePort":30443"#,
        r#""nodePort":30510"#,
    ] {
        assert!(changed.contains(part), "{part}\n{changed}");
    }
    let allowing = render(&desk, "-f edge.yaml --set applyConfig.allowRemovals=true");
    assert!(allowing.contains(r#","--yes"]"#), "{allowing}");
    assert_eq!(changed.matches("  blog.toml: ").count(), 3, "for the pods, and for each Job");
    assert!(!changed.contains(warning) && !changed.contains("runAsUser"), "{changed}");

    let stopped = render(&desk, "--set maintenance=true");
    assert!(stopped.contains("birth, hold]") && stopped.contains("name: FILES_ONLY"), "{stopped}");
    assert!(!stopped.contains("biplane-apply"), "{stopped}");
}

#[test]
#[ignore = "needs docker-compose"]
fn compose_file_creates_its_cluster_once() {
    require_programs(&["docker-compose"]);
    let desk = Desk::new();
    let file = desk.run("docker-compose -f config/compose.yaml config --format json");
    let file: serde_json::Value = serde_json::from_str(&file).unwrap();
    // The output keeps the file's escapes.
    let init = file["services"]["init"]["command"][0].as_str().unwrap().replace("$$", "$");
    desk.run(&init);
    for service in ["a", "b", "c", "gateway"] {
        let settings = file["services"][service]["command"][1].as_str().unwrap();
        desk.run(&format!("biplane config check --strict {settings}"));
    }
    desk.run("rm trial/a/data/birth-token");
    desk.run(&init);
    assert!(!desk.path().join("trial/a/data/birth-token").exists());
}
