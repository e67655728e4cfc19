//! `biplane init --kubernetes`: adds the values and Secrets of the Helm chart to the files of a new
//! cluster. A restored cluster gets the Secrets too.
//!
//! Birth tokens stay out of these files. People apply them again, by hand or by GitOps, and a token
//! in them would let an empty volume vote under an old id.

use std::fmt::Write as _;
use std::fs;
use std::net::IpAddr;

use biplane_config::parse_cluster;
use biplane_kernel::ledger::Cluster;
use biplane_model::MemberName;
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;

use super::init::{
    InitError, InitOptions, InitReport, NewMember, SharedGateway, Writer, init_with_tokens,
    template_head,
};

/// The name of the Helm release in the printed commands, and so in the addresses of a trial.
const RELEASE: &str = "biplane";

/// Where and what the chart runs.
#[derive(Clone, Debug)]
pub(super) struct Kubernetes {
    pub(super) namespace: MemberName,
    /// `None` for the chart's default.
    pub(super) image: Option<String>,
}

/// The directory is often part of a GitOps repository, and most of its files are secret.
const GITIGNORE: &str = "# Keys, tokens and Secrets stay out of Git.\n\
                         *\n!*/\n!.gitignore\n!cluster.toml\n!values.yaml\n";

/// One Helm release.
struct Release<'a> {
    /// The directory of its files, relative to that of the cluster: empty, or with a final slash.
    dir: String,
    /// The site, or `None` for a trial.
    site: Option<&'a str>,
    controllers: Vec<&'a NewMember>,
    observers: Vec<&'a str>,
    /// Whether it activates changes of the cluster file.
    applies: bool,
}

/// The tokens of the chart's Jobs. They are not those of a person, so that the audit log tells
/// them apart.
pub(crate) struct JobTokens {
    viewer: String,
    admin: String,
    /// Their lines for a controller's token file.
    pub(crate) lines: String,
}

impl JobTokens {
    /// Creates the tokens `helm-check` and `helm`, each with `suffix` after its name.
    pub(crate) fn new(suffix: &str) -> Self {
        let (viewer, viewer_hash) = new_token(Clock.entropy());
        let (admin, admin_hash) = new_token(Clock.entropy());
        let lines =
            format!("helm-check{suffix} viewer {viewer_hash}\nhelm{suffix} admin {admin_hash}\n");
        Self { viewer, admin, lines }
    }
}

/// Adds `secrets.yaml` of each release to the files of a restored cluster.
pub(crate) fn write_secrets(
    writer: &Writer<'_>,
    members: &[NewMember],
    cluster: &Cluster,
    tokens: &JobTokens,
) -> Result<(), InitError> {
    // Only the controllers of a trial are addressed by the names of their Services.
    let is_trial =
        members.iter().all(|it| it.member.endpoint().host.rsplit('.').next() == Some("svc"));
    writer.public(".gitignore", GITIGNORE)?;
    releases(members, cluster, is_trial).iter().try_for_each(|release| {
        writer.secret(&format!("{}secrets.yaml", release.dir), &secrets(writer, release, tokens)?)
    })
}

impl Kubernetes {
    /// Returns the host name of the chart's Service for this process, inside its Kubernetes cluster.
    pub(super) fn service(&self, name: &str) -> String {
        format!("{RELEASE}-{name}.{}.svc", self.namespace)
    }

    /// Returns whether all controllers are in one Kubernetes cluster.
    pub(super) fn is_trial(&self, controllers: &[NewMember]) -> bool {
        controllers.iter().all(|it| it.member.endpoint().host == self.service(it.name.as_str()))
    }

    /// Creates the directory like `init`, with the files of each release.
    pub(super) fn init(&self, mut options: InitOptions) -> Result<InitReport, InitError> {
        let has_example = self.is_trial(&options.members) && options.cluster_toml.is_none();
        if has_example {
            options.cluster_toml = Some(self.trial_cluster(&options));
        }
        let tokens = JobTokens::new("");
        let mut report = init_with_tokens(&options, &tokens.lines, SharedGateway::Token)?;

        let writer = Writer { dir: &options.dir };
        let cluster = parse_cluster("cluster.toml", &read(&writer, "cluster.toml")?)
            .map_err(|faults| InitError::Cluster(faults.to_string()))?
            .cluster;
        writer.public(".gitignore", GITIGNORE)?;
        let dir = options.dir.display().to_string();
        report.next = vec![format!("biplane config check {dir}/cluster.toml")];
        for release in releases(&options.members, &cluster, self.is_trial(&options.members)) {
            let values = self.values(&release, has_example);
            writer.public(&format!("{}values.yaml", release.dir), &values)?;
            let secrets = secrets(&writer, &release, &tokens)?;
            writer.secret(&format!("{}secrets.yaml", release.dir), &secrets)?;
            report.next.extend(self.commands(&dir, &release));
        }
        report.next.push(if self.is_trial(&options.members) {
            let (namespace, first) = (&self.namespace, &options.members[0].name);
            format!("kubectl -n {namespace} exec {RELEASE}-{first}-0 -c biplane -- biplane status")
        } else {
            format!("biplane --dir {dir} status")
        });
        Ok(report)
    }

    fn values(&self, release: &Release<'_>, has_example: bool) -> String {
        let mut text = match release.site {
            Some(site) => format!("# The release at site {site}."),
            None => "# A trial: all controllers in one Kubernetes cluster.".to_owned(),
        };
        text.push_str(" config/chart/values.yaml explains every key.\n");
        if release.site.is_none() {
            text.push_str("trial: true\n");
        }
        if let Some(image) = &self.image {
            let _ = writeln!(text, "defaults:\n  image: {}", quoted(image));
        }
        if release.applies {
            text.push_str(
                "# `helm upgrade` of this release activates the cluster file.\n\
                 applyConfig:\n  enabled: true\n",
            );
        }
        if !release.controllers.is_empty() {
            text.push_str("controllers:\n");
        }
        for controller in &release.controllers {
            let own =
                if release.site.is_some() { services(controller) } else { " {}\n".to_owned() };
            let _ = write!(text, "  {}:{own}", quoted(controller.name.as_str()));
        }
        if !release.observers.is_empty() {
            text.push_str("observers:\n");
        }
        for name in &release.observers {
            let _ = writeln!(text, "  {}: {{}}", quoted(name));
        }
        if has_example {
            text.push_str(
                "examplePlanes: true\ngateways:\n  gateway:\n    settings: |\n      [[listen]]\n      \
                 address = \"[::]:80\"\n      mode = \"http\"\n      route = \"web\"\n",
            );
        }
        text
    }

    fn commands(&self, dir: &str, release: &Release<'_>) -> Vec<String> {
        let (namespace, own) = (&self.namespace, &release.dir);
        let place = release.site.map(|site| format!("   # at site {site}")).unwrap_or_default();
        let mut commands = vec![
            format!("kubectl create namespace {namespace}{place}"),
            format!("kubectl -n {namespace} apply -f {dir}/{own}secrets.yaml"),
            format!(
                "helm -n {namespace} install {RELEASE} config/chart -f {dir}/{own}values.yaml \\\n    \
                 --set-file clusterFile={dir}/cluster.toml"
            ),
        ];
        let start =
            |it: &&NewMember| format!("config/chart/first-start {dir}/{} -n {namespace}", it.name);
        commands.extend(release.controllers.iter().map(start));
        commands
    }

    /// Returns a cluster file for the chart's example planes.
    fn trial_cluster(&self, options: &InitOptions) -> String {
        let servers = options.members.iter().map(|it| self.service(it.name.as_str()));
        let servers: Vec<String> = servers.map(|host| format!("\"{host}\" = []")).collect();
        format!(
            "{}\n# The chart's example planes.\n[services.web]\n\
             endpoints = {{ east = \"{}:8080\", west = \"{}:8080\" }}\n\
             [services.web.checks.page]\nkind = \"http\"\npath = \"/\"\n\
             header = {{ name = \"x-plane\", value = \"${{plane}}\" }}\n\n\
             [groups.web]\nservices = [\"web\"]\nmode = \"auto\"\n\n\
             [routes.web]\ngroup = \"web\"\n\n\
             [zones.\"gslb.example.test\"]\nname_servers = {{ {} }}\n\
             [zones.\"gslb.example.test\".names.\"www.gslb.example.test\"]\ngroup = \"web\"\n",
            template_head(options),
            self.service("east"),
            self.service("west"),
            servers.join(", "),
        )
    }
}

/// Returns one release for a trial, or else one for each controller. An observer joins the
/// first release at its site, or gets its own.
fn releases<'a>(
    members: &'a [NewMember],
    cluster: &'a Cluster,
    is_trial: bool,
) -> Vec<Release<'a>> {
    let release = |dir, site, controllers| Release {
        dir,
        site,
        controllers,
        observers: Vec::new(),
        applies: false,
    };
    let mut all = if is_trial {
        vec![release(String::new(), None, members.iter().collect())]
    } else {
        let own =
            |it: &'a NewMember| release(format!("{}/", it.name), Some(it.site.as_str()), vec![it]);
        members.iter().map(own).collect()
    };
    all[0].applies = true;
    for observer in cluster.observers.values() {
        let site = observer.site.as_str();
        let near = all.iter().position(|it| it.site.is_none_or(|own| own == site));
        let place = near.unwrap_or_else(|| {
            all.push(release(format!("{}/", observer.name), Some(site), Vec::new()));
            all.len() - 1
        });
        all[place].observers.push(observer.name.as_str());
    }
    all
}

/// Returns the values that give a controller's Services the addresses of the cluster file.
fn services(controller: &NewMember) -> String {
    let service = |key: &str, host: &str| {
        let address = match host.parse::<IpAddr>() {
            Ok(_) => format!("loadBalancerIP: {}", quoted(host)),
            Err(_) => format!("# Point {host} at the address of this Service."),
        };
        format!("    {key}:\n      type: LoadBalancer\n      {address}\n")
    };
    let host = controller.member.endpoint().host;
    let dns = controller.dns.as_ref().map(|at| at.endpoint().host).filter(|dns| *dns != host);
    let dns = dns.map(|dns| service("dnsService", &dns)).unwrap_or_default();
    format!("\n{}{dns}", service("service", &host))
}

/// Returns the manifests of a release's Secrets, under the chart's default names.
fn secrets(
    writer: &Writer<'_>,
    release: &Release<'_>,
    tokens: &JobTokens,
) -> Result<String, InitError> {
    let mut text =
        "# Keys and tokens in plain text: encrypt this file before you commit it.\n".to_owned();
    let mut add = |name: &str, kind: &str, files: &[(&str, &str)]| {
        let _ = write!(
            text,
            "---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: biplane-{name}\ntype: {kind}\nstringData:\n"
        );
        for (key, content) in files {
            let _ = writeln!(text, "  {key}: |");
            for line in content.lines() {
                let _ = writeln!(text, "    {line}");
            }
        }
    };
    add("ca", "Opaque", &[("ca.crt", &read(writer, "ca.crt")?)]);
    // A restore keeps the hash of the gateways' token even if the token itself is not at hand.
    if writer.dir.join("gateway.token").exists() {
        add("gateway-token", "Opaque", &[("token", &read(writer, "gateway.token")?)]);
    }
    add("viewer-token", "Opaque", &[("token", &tokens.viewer)]);
    if release.applies {
        add("admin-token", "Opaque", &[("token", &tokens.admin)]);
    }
    // The controllers of a trial share one token file, and that of a witness is empty.
    if let Some(controller) = release.controllers.iter().max_by_key(|it| it.api.is_some()) {
        add(
            "tokens",
            "Opaque",
            &[("tokens", &read(writer, &format!("{}/tokens", controller.name))?)],
        );
    }
    let controllers = release.controllers.iter().map(|it| (it.name.as_str(), "member"));
    for (name, file) in controllers.chain(release.observers.iter().map(|name| (*name, "observer")))
    {
        let certificate = read(writer, &format!("{name}/{file}.crt"))?;
        let key = read(writer, &format!("{name}/{file}.key"))?;
        let files = [("tls.crt", certificate.as_str()), ("tls.key", key.as_str())];
        add(&format!("{name}-tls"), "kubernetes.io/tls", &files);
    }
    Ok(text)
}

/// Reads a file that this command has just written.
fn read(writer: &Writer<'_>, name: &str) -> Result<String, InitError> {
    let path = writer.dir.join(name);
    fs::read_to_string(&path).map_err(|error| writer.fault(path, error))
}

/// Returns a YAML string. Without quotes, YAML reads names such as `y` or `1` as other types.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
