//! The receiver of alarms that `setup` is given, and the lines and secrets that it needs.

use biplane_config::parse_cluster;
use biplane_kernel::ledger::Format;
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;

use crate::exit::Failure;

pub(super) const NAME: &str = "pager";

#[derive(Debug)]
pub(super) struct Receiver {
    pub(super) cluster_table: String,
    pub(super) controller_table: String,
    pub(super) secrets: Vec<Secret>,
}

/// A file that each controller gets.
#[derive(Debug)]
pub(super) struct Secret {
    pub(super) file: String,
    pub(super) text: String,
}

fn table(url: &str) -> String {
    format!("\n[notify.{NAME}]\nwebhook = {}\n", toml::Value::from(url))
}

/// Splits off the end of a URL, where chats and services such as ntfy have their key.
fn without_key(url: &str) -> Option<(String, &str)> {
    let (host_and_path, key) = url.rsplit_once(['/', '='])?;
    let has_path = !host_and_path.ends_with(":/");
    let is_plain =
        !key.is_empty() && key.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
    (has_path && is_plain).then(|| (format!("{}${{token}}", &url[..=host_and_path.len()]), key))
}

impl Receiver {
    /// `token` is a routing key or a bearer token. Without one, the URL's key moves into a secret file, because every
    /// reader of the API sees the cluster file.
    pub(super) fn new(
        cluster_file: &str,
        url: &str,
        mut token: Option<String>,
    ) -> Result<Self, Failure> {
        let mut url = url.trim().to_owned();
        let cluster = parse_cluster("--notify", &format!("{cluster_file}{}", table(&url)))?.cluster;
        let format = cluster
            .notify
            .first_key_value()
            .map_or(Format::Biplane, |(name, it)| it.wording(name).format);
        if format == Format::Pagerduty && token.is_none() {
            return Err(Failure::usage(
                "PagerDuty needs a routing key",
                "name a file that has it: --notify-token FILE",
            ));
        }
        if token.is_none()
            && format != Format::Alertmanager
            && let Some((rest, key)) = without_key(&url)
        {
            (token, url) = (Some(key.to_owned()), rest);
        }
        let signing_key = (format == Format::Biplane).then(|| new_token(Clock.entropy()).1);
        let (mut controller_table, mut secrets) = (format!("\n[notify.{NAME}]\n"), Vec::new());
        for (key, text) in [("token", token), ("secret", signing_key)] {
            let Some(text) = text else { continue };
            let file = format!("{NAME}.{key}");
            controller_table += &format!("{key} = \"{file}\"\n");
            secrets.push(Secret { file, text: format!("{}\n", text.trim()) });
        }
        Ok(Self { cluster_table: table(&url), controller_table, secrets })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str = "cluster = 'x'\nplanes.east.site = 'east'\nplanes.west.site = 'west'\n\
        controllers.a = { id = 1, site = 'east', peer = '10.0.0.1:7410', api = '10.0.0.1:7400', dns = '10.0.0.1:53' }\n";

    #[test]
    fn key_of_a_chat_stays_out_of_the_cluster_file_and_keeps_its_format() {
        for (url, format) in [
            ("https://hooks.slack.com/services/T0/B0/KEY", Format::Slack),
            ("https://discord.com/api/webhooks/1/KEY", Format::Discord),
            ("https://oapi.dingtalk.com/robot/send?access_token=KEY", Format::Dingtalk),
            ("https://pager.example/KEY", Format::Biplane),
        ] {
            let receiver = Receiver::new(CLUSTER, url, None).unwrap();
            assert_eq!(receiver.secrets[0].text, "KEY\n");
            assert!(!receiver.cluster_table.contains("KEY"), "{receiver:?}");
            let cluster =
                parse_cluster("", &format!("{CLUSTER}{}", receiver.cluster_table)).unwrap().cluster;
            let (name, notify) = cluster.notify.first_key_value().unwrap();
            assert_eq!(notify.wording(name).format, format);
        }
    }

    #[test]
    fn url_without_a_key_stays_whole() {
        for url in ["https://pager.example", "http://10.0.0.3:9093/api/v2/alerts"] {
            assert!(Receiver::new(CLUSTER, url, None).unwrap().cluster_table.contains(url));
        }
        assert!(Receiver::new(CLUSTER, "https://events.pagerduty.com/v2/enqueue", None).is_err());
    }
}
