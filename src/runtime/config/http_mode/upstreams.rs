//! Parses `[upstreams.ROUTE]`, and the keys that a rule can override.

use std::collections::BTreeMap;
use std::path::Path;

use biplane_config::cluster::named_sections;
use biplane_config::host::request_host;
use biplane_config::limits;
use biplane_config::reader::{Placed, Section};
use biplane_gateway::{
    Listen, MirrorSettings, PathPrefix, PlaneHost, Reuse, RuleSettings, UpstreamSettings,
    UpstreamTls,
};
use biplane_model::{PlaneName, ServiceName};

use super::host_name;
use crate::config::files::path_or_none;

/// The `[upstreams.ROUTE]` tables of a file.
pub(crate) struct Upstreams<'a>(BTreeMap<ServiceName, (UpstreamSettings, Section<'a>)>);

impl<'a> Upstreams<'a> {
    pub(crate) fn read(file: &Path, top: &Section<'a>) -> Self {
        let sections = named_sections(top, "upstreams", ServiceName::new).into_iter();
        Self(sections.map(|(route, it)| (route.value, (read_upstream(file, &it), it))).collect())
    }

    pub(super) fn of(&self, route: &ServiceName) -> UpstreamSettings {
        self.0.get(route).map(|(settings, _)| settings.clone()).unwrap_or_default()
    }

    /// Attaches each table to the `http` listeners that use its route. `whole` says whether all
    /// listeners could be parsed; only then is an unused table reported.
    pub(crate) fn attach(self, listeners: &mut [Listen], whole: bool) {
        for (route, (settings, section)) in self.0 {
            let mut used = false;
            for listen in listeners.iter_mut().filter(|it| it.routes().any(|it| *it == route)) {
                if let Some(http) = &mut listen.http {
                    http.upstreams.insert(route.clone(), settings.clone());
                    used = true;
                }
            }
            if whole && !used {
                let what = "is for a route that no listener in `http` mode uses".to_owned();
                section.fault(
                    &section.place,
                    "",
                    what,
                    "correct the name, or write mode = \"http\" in its [[listen]]",
                );
            }
        }
    }
}

/// Reports those of `keys` that are written, because `setting` is not.
fn refuse_without(section: &Section<'_>, keys: [&'static str; 2], setting: &str) {
    for key in keys.into_iter().filter(|key| section.has(key)) {
        let what = format!("has no effect without {setting}");
        section.fault(
            &section.place_of(key),
            key,
            what,
            &format!("write {setting}, or remove this key"),
        );
    }
}

fn read_upstream(file: &Path, section: &Section<'_>) -> UpstreamSettings {
    let server_name = |text: &str| host_name(text).map(|name| name.replace(['[', ']'], ""));
    let tls = UpstreamTls {
        ca: path_or_none(file, section, "ca"),
        server_name: section.parsed_or_none(
            "server_name",
            "a name in the planes' certificates",
            server_name,
        ),
    };
    let settings = UpstreamSettings {
        http2: section.choice("protocol", &[("http1", false), ("http2", true)]),
        tls: section.boolean("tls", false).then_some(tls),
        host: read_host(section),
        reuse: section.choice(
            "reuse",
            &[
                ("auto", Reuse::Auto),
                ("all", Reuse::All),
                ("safe", Reuse::Safe),
                ("none", Reuse::None),
            ],
        ),
        mirror: section.section("mirror").and_then(|mirror| read_mirror(&mirror)),
        ..UpstreamSettings::default()
    };
    if settings.tls.is_none() {
        refuse_without(section, ["ca", "server_name"], "tls = true");
    }
    let settings = read_retries(section, &settings).over(settings);
    section.finish();
    settings
}

/// Reads the keys for timeouts and retries, and checks them together with the inherited values.
pub(super) fn read_retries(section: &Section<'_>, inherited: &UpstreamSettings) -> RuleSettings {
    let own = RuleSettings {
        response_timeout: section.time_or_none("response_timeout", &limits::RESPONSE_TIMEOUT),
        retry: section.has("retry").then(|| section.boolean("retry", true)),
        retry_statuses: section.has("retry_statuses").then(|| read_statuses(section)),
        hedge_after: section.time_or_none("hedge_after", &limits::HEDGE_AFTER),
        ..RuleSettings::default()
    };
    let effective = own.over(inherited.clone());
    if !effective.retry {
        refuse_without(section, ["retry_statuses", "hedge_after"], "retry = true");
    }
    if own.hedge_after.is_some_and(|hedge| hedge >= effective.response_timeout) {
        let what = "is not shorter than `response_timeout`".to_owned();
        section.fault(
            &section.place_of("hedge_after"),
            "hedge_after",
            what,
            "write a shorter time",
        );
    }
    own
}

fn read_mirror(section: &Section<'_>) -> Option<MirrorSettings> {
    let write = "a list of paths, for example [\"/api\"]";
    let read_paths = |key: &'static str| {
        let items = section.list(key, write);
        let most = limits::MIRROR_PATHS.max;
        if items.len() as u64 > most {
            let what = format!("has more than {most} paths");
            section.fault(&section.place_of(key), key, what, "write their common prefixes");
        }
        let parse = |item: Placed<String>| {
            let fault = |why| section.fault(&item.place, key, why, &format!("write {write}"));
            item.value.parse::<PathPrefix>().map_err(fault).ok()
        };
        items.into_iter().filter_map(parse).collect()
    };
    if section.is_empty("paths") {
        let what = "names no path, so nothing would be copied".to_owned();
        let advice = "list the paths whose GET requests change nothing: paths = [\"/api\"]";
        section.fault(&section.place_of("paths"), "paths", what, advice);
    }
    let (paths, except) = (read_paths("paths"), read_paths("except"));
    let percent = section.number("percent", &limits::MIRROR_PERCENT);
    let per_second = section.number("per_second", &limits::MIRROR_RATE);
    section.finish();
    Some(MirrorSettings {
        paths,
        except,
        percent: percent?.try_into().ok()?,
        per_second: per_second?.try_into().ok()?,
    })
}

fn read_host(section: &Section<'_>) -> PlaneHost {
    let parse = |text: &str| {
        request_host(text)
            .ok()
            .and_then(|host| host.parse().ok())
            .ok_or_else(|| format!("`{text}` is not the name of a host"))
    };
    let Some(mut table) = section.text_or_table("host") else {
        let host = section.parsed_or_none(
            "host",
            "a host name, or a table with one for each plane",
            parse,
        );
        return host.map_or(PlaneHost::OfClient, PlaneHost::Same);
    };
    let of_plane = |key: Placed<String>, table: &Section<'_>| {
        table.parsed_named(&key, "PLANE = \"HOST\"", |text| {
            Ok::<_, String>((
                PlaneName::new(&key.value).map_err(|why| why.to_string())?,
                parse(text)?,
            ))
        })
    };
    PlaneHost::ByPlane(table.keys().into_iter().filter_map(|key| of_plane(key, &table)).collect())
}

fn read_statuses(section: &Section<'_>) -> Vec<u16> {
    let write = "a list of statuses from 400 to 599, for example [502, 503]";
    let status = |item: Placed<String>| {
        let status = item.value.parse().ok().filter(|status| (400..600).contains(status));
        if status.is_none() {
            let what = format!("`{}` is not an error status", item.value);
            section.fault(&item.place, "retry_statuses", what, &format!("write {write}"));
        }
        status
    };
    let mut statuses: Vec<u16> =
        section.scalars("retry_statuses", write).into_iter().filter_map(status).collect();
    statuses.sort();
    statuses.dedup();
    statuses
}
