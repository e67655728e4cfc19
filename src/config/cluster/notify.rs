//! Parses `[notify]`: the receivers of alarms.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::{Audience, Cluster, Format, Notify, NotifyKind, Severity};
use biplane_model::template::check as check_template;
use biplane_model::{Endpoint, NotifyName, SiteName, TeamName, Url, nearest};

use super::super::limits;
use super::super::reader::Section;
use super::groups::{Groups, read_group_list};
use super::named_sections;

pub(super) fn read(top: &Section<'_>, groups: &Groups) -> BTreeMap<NotifyName, Notify> {
    let mut all = BTreeMap::new();
    for (name, section) in named_sections(top, "notify", NotifyName::new) {
        let webhook = section.parsed_or_none("webhook", "the URL of a webhook", |text| {
            Url::parse(text).map(|_| text.to_owned())
        });
        let program = section.boolean("program", false);
        let has_webhook = section.has("webhook");
        let kind = match (webhook, program) {
            (Some(url), false) => Some(NotifyKind::Webhook { url }),
            (None, true) if !has_webhook => Some(NotifyKind::Program {}),
            (None, false) if has_webhook => None,
            (found, _) => {
                let what = if found.is_some() || has_webhook {
                    "needs either a webhook or a program, not both"
                } else {
                    "has neither a webhook nor a program"
                };
                let write = "write webhook = \"https://…\", or program = true and the program in each controller.toml";
                section.fault(&name.place, "", what.to_owned(), write);
                None
            }
        };
        let format = format(&section, has_webhook);
        let timeout = section.time("timeout", &limits::NOTIFY_TIMEOUT);
        let alive = section.time_or_none("alive", &limits::NOTIFY_ALIVE);
        if alive.is_some() && format.as_ref().is_some_and(Format::for_people) {
            let what =
                "does not work with this format: people do not notice when heartbeat alerts stop";
            let write = "leave it out here, and send heartbeat alerts to another receiver, for example Alertmanager";
            section.fault(&section.place_of("alive"), "alive", what.to_owned(), write);
        }
        let write = "the URL of the console, for example \"https://biplane.example.com\"";
        let console = section.parsed_or_none("console", write, console_url);
        let site = section.parsed_or_none("site", "the name of its site", SiteName::new);
        let audience = read_audience(&section, groups);
        section.finish();
        if let Some(kind) = kind {
            all.insert(
                name.value,
                Notify { kind, format, timeout, alive, console, site, audience },
            );
        }
    }
    if u64::try_from(all.len()).is_ok_and(|count| count > limits::NOTIFIED.max) {
        let what = format!("has {} receivers, more than {}", all.len(), limits::NOTIFIED.max);
        top.fault(&top.place_of("notify"), "notify", what, "let one receiver forward to others");
    }
    all
}

fn read_audience(section: &Section<'_>, groups: &Groups) -> Audience {
    let severity = section.parsed_or_none("severity", "\"page\" or \"ticket\"", |text| {
        Severity::from_name(text).ok_or_else(|| format!("`{text}` is not a severity"))
    });
    for key in
        ["teams", "groups"].into_iter().filter(|key| section.has(key) && section.is_empty(key))
    {
        let write = format!("list the {key}, or remove this key");
        section.fault(&section.place_of(key), key, "is empty".to_owned(), &write);
    }
    Audience {
        teams: read_teams(section, groups),
        groups: read_group_list(section, "groups", groups),
        severity,
    }
}

fn read_teams(section: &Section<'_>, groups: &Groups) -> BTreeSet<TeamName> {
    let known = || groups.sound.values().filter_map(|group| group.value.team.as_ref());
    let mut teams = BTreeSet::new();
    for item in section.list("teams", "a list of teams, for example [\"pay\"]") {
        if let Some(team) = known().find(|team| team.as_str() == item.value) {
            teams.insert(team.clone());
        } else if groups.faulty.is_empty() {
            let write = nearest(&item.value, known().map(TeamName::as_str)).map_or_else(
                || "write `team` in the tables of its groups".to_owned(),
                |near| format!("did you mean `{near}`?"),
            );
            section.fault(
                &item.place,
                "teams",
                format!("no group has the team `{}`", item.value),
                &write,
            );
        }
    }
    teams
}

/// Returns notes on pages that no receiver gets.
fn notes_on_gaps(cluster: &Cluster) -> Vec<String> {
    let all = cluster.notify.values().map(|it| &it.audience);
    let paging: Vec<&Audience> = all.filter(|it| it.takes(Severity::Page)).collect();
    if cluster.notify.is_empty() || paging.iter().any(|it| !it.is_limited()) {
        return Vec::new();
    }
    let mut notes = vec![
        "no receiver gets the pages about controllers, gateways and sites: add one without `teams`, `groups` and `severity`".to_owned(),
    ];
    let mut untold =
        cluster.groups.keys().filter(|group| !paging.iter().any(|it| it.serves(cluster, group)));
    if let Some(first) = untold.next() {
        let more = Some(untold.count())
            .filter(|it| *it > 0)
            .map(|it| format!(" and {it} more"))
            .unwrap_or_default();
        notes.push(format!("no receiver gets the pages of group {first}{more}"));
    }
    notes
}

/// Returns notes on receivers that work, but probably not as intended.
pub(super) fn notes(cluster: &Cluster) -> Vec<String> {
    let mut notes = notes_on_gaps(cluster);
    for (name, notify) in &cluster.notify {
        let NotifyKind::Webhook { url } = &notify.kind else { continue };
        if let Some(service) =
            keyed_service(name, notify, url).filter(|_| !url.contains("${token}"))
        {
            notes.push(format!(
                "notify.{name}.webhook holds the key of a {service} webhook, which every reader \
                 of the API can see: write ${{token}} in its place, and set `token` in controller.toml"
            ));
        }
        let Some(chat) = notify.chat() else { continue };
        let (service, format) = (chat.service.name(), notify.wording(name).format);
        if notify.alive.is_some() && format.for_people() {
            notes.push(format!("notify.{name}.alive has no effect: {service} gets no heartbeats"));
        }
        if format != chat.service.format() && !matches!(format, Format::Template(_)) {
            let own = service.to_lowercase();
            notes.push(format!(
                "notify.{name}.webhook looks like a {service} webhook, but gets another format: \
                 write format = \"{own}\" if it is one"
            ));
        }
    }
    notes
}

/// Returns the chat to which `url` belongs, if such a URL is all that a sender needs.
fn keyed_service(name: &NotifyName, notify: &Notify, url: &str) -> Option<&'static str> {
    let by_address = Notify { format: None, ..notify.clone() }.wording(name);
    let is_for_slack = by_address.chat.is_some() || notify.format == Some(Format::Slack);
    match by_address.format {
        Format::Slack | Format::Discord if url.contains("/webhooks/") => Some("Discord"),
        Format::Slack => Some("Slack"),
        _ if url.contains("://hooks.slack.com/") => Some("Slack"),
        _ if is_for_slack && url.contains("/hooks/") => Some("chat"),
        _ => notify.chat().filter(|chat| chat.at_vendor).map(|chat| chat.service.name()),
    }
}

/// Validates the console URL: a scheme, a host and a port only. The console cannot be served below
/// a path, and chat messages include the link unescaped.
fn console_url(text: &str) -> Result<String, String> {
    let url = text.replace(Notify::CONTROLLER, "a");
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let rest = rest.ok_or_else(|| format!("`{text}` does not begin with https:// or http://"))?;
    let host = rest.strip_suffix('/').unwrap_or(rest);
    // The longest DNS name, a colon and a port.
    let fits = host.len() <= 253 + 6 && text.matches(Notify::CONTROLLER).count() <= 1;
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'));
    let endpoint = if has_port { host.to_owned() } else { format!("{host}:443") };
    if fits && Endpoint::try_from(endpoint).is_ok() {
        return Ok(text.to_owned());
    }
    Err(format!("`{text}` is not a host with an optional port; a path or a login is not allowed"))
}

/// Reads the message format, given by name or as a template.
fn format(section: &Section<'_>, has_webhook: bool) -> Option<Format> {
    let names: Vec<String> = Format::NAMED.iter().map(|(name, _)| format!("\"{name}\"")).collect();
    let named = section.parsed_or_none("format", &names.join(" or "), |text| {
        let wanted = if text == "lark" { "feishu" } else { text };
        let known = Format::NAMED.into_iter().find(|(name, _)| *name == wanted);
        known.map(|(_, format)| format).ok_or_else(|| format!("`{text}` is not a format"))
    });
    let write = "a text with ${text}, of at most 4096 characters";
    let template = section.parsed_or_none("template", write, |text| {
        let most = limits::TEMPLATE.max;
        if u64::try_from(text.chars().count()).is_ok_and(|count| count > most) {
            return Err(format!("has more than {most} characters"));
        }
        check_template(text).map_err(|error| error.to_string())?;
        Ok(Format::Template(text.to_owned()))
    });
    for key in ["format", "template"] {
        if section.has(key) && !has_webhook {
            let what = "is only for webhooks: a program gets Biplane's own JSON".to_owned();
            section.fault(&section.place_of(key), key, what, "leave it out");
        }
    }
    if named.is_some() && template.is_some() {
        let what = "cannot be combined with format".to_owned();
        section.fault(&section.place_of("template"), "template", what, "write one of the two");
    }
    template.or(named)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_of_a_chat_in_the_cluster_file_is_named() {
        let warns = |url: &str| {
            let example = include_str!("../../../config/cluster.toml");
            let text = format!("{example}\n[notify.chat]\nwebhook = '{url}'\n");
            let warnings = crate::parse_cluster("cluster.toml", &text).unwrap().warnings;
            warnings.iter().any(|it| it.starts_with("notify.chat.webhook holds the key"))
        };
        for url in [
            "https://hooks.slack.com/services/T0/B0/KEY",
            "https://hooks.slack.com/triggers/T0/1/KEY",
            "https://discord.com/api/webhooks/1/KEY",
            "https://mattermost.example/hooks/KEY",
            "https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key=KEY",
        ] {
            assert!(warns(&url.replace("KEY", &"k".repeat(26))), "{url}");
            assert!(!warns(&url.replace("KEY", "${token}")), "{url}");
        }
        assert!(!warns("https://ops.example/hooks/biplane"));
    }

    #[test]
    fn console_url_allows_only_scheme_host_and_port() {
        for good in [
            "https://biplane.example",
            "http://[::1]:8080/",
            "https://[::1]",
            "https://${controller}.example:7400",
        ] {
            assert_eq!(console_url(good).as_deref(), Ok(good));
        }
        let long = format!("https://{}", "a".repeat(300));
        for bad in [
            "",
            "biplane.example",
            "https://",
            "https://a/b",
            "https://ann:pw@a",
            "https://a>",
            "https://${x}",
            "https://a:0",
            &long,
        ] {
            assert!(console_url(bad).is_err(), "{bad}");
        }
    }
}
