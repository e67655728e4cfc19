//! Selects a route by host and path, with the precedence of Kubernetes' Gateway API.

use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;

use biplane_model::ServiceName;

use super::settings::RuleSettings;

/// The hosts that a rule matches. Names are lower-case ASCII.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostPattern {
    /// Exactly this host.
    Exact(String),
    /// All subdomains of this name, at any depth: `*.NAME`.
    Below(String),
    /// Every host.
    Any,
}

impl HostPattern {
    fn matches(&self, host: &str) -> bool {
        match self {
            Self::Exact(name) => host.eq_ignore_ascii_case(name),
            Self::Below(name) => {
                let split =
                    host.len().checked_sub(name.len()).and_then(|at| host.split_at_checked(at));
                split.is_some_and(|(own, rest)| {
                    own.ends_with('.') && rest.eq_ignore_ascii_case(name)
                })
            }
            Self::Any => true,
        }
    }
}

/// Whole segments at the start of a path: `/api` matches `/api` and `/api/v1`, but not `/apis`. The
/// default matches every path.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PathPrefix(String);

impl fmt::Display for PathPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "/" } else { &self.0 })
    }
}

impl PathPrefix {
    pub(super) fn matches(&self, path: &str) -> bool {
        let rest = path.strip_prefix(&self.0);
        self.0.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

impl FromStr for PathPrefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |why: &str| Err(format!("`{text}` is not the start of a path: {why}"));
        if !text.starts_with('/') {
            return wrong("it must begin with `/`");
        }
        if text.contains('*') {
            return wrong("leave out `*`; a path matches everything below it");
        }
        if text.contains(['?', '#']) {
            return wrong("rules do not look at the query");
        }
        if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return wrong("write spaces and other letters as clients send them, such as `%20`");
        }
        Ok(Self(text.trim_end_matches('/').to_owned()))
    }
}

/// Sends the requests for some hosts and paths to a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub host: HostPattern,
    pub path: PathPrefix,
    /// The route that gets the matching requests.
    pub route: ServiceName,
    pub settings: RuleSettings,
}

impl Rule {
    /// Returns the rule's precedence. Among matching rules the lowest rank wins: the most specific
    /// host, then the longest path.
    pub(super) const fn rank(&self) -> (Reverse<usize>, Reverse<usize>) {
        let host = match &self.host {
            HostPattern::Exact(_) => usize::MAX,
            HostPattern::Below(name) => name.len(),
            HostPattern::Any => 0,
        };
        (Reverse(host), Reverse(self.path.0.len()))
    }

    /// Returns whether the rule matches `host` (without a port) and `path`.
    pub(super) fn matches(&self, host: &str, path: &str) -> bool {
        self.host.matches(host.strip_suffix('.').unwrap_or(host)) && self.path.matches(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_specific_host_wins_then_longest_path() {
        let rule = |host, path: &str, route| Rule {
            host,
            path: path.parse().expect("a path"),
            route: ServiceName::new(route).expect("a good name"),
            settings: RuleSettings::default(),
        };
        let mut rules = [
            rule(HostPattern::Any, "/api/", "api"),
            rule(HostPattern::Any, "/api/v2", "v2"),
            rule(HostPattern::Below("shop.test".into()), "/", "below"),
            rule(HostPattern::Below("eu.shop.test".into()), "/", "europe"),
            rule(HostPattern::Exact("www.shop.test".into()), "/cart", "cart"),
        ];
        rules.sort_by_key(Rule::rank);
        for (host, path, route) in [
            ("other.test", "/api", "api"),
            ("other.test", "/api/v2/x", "v2"),
            ("other.test", "/api/v21", "api"),
            ("other.test", "/apis", ""),
            ("other.test", "/API", ""),
            ("shop.test", "/", ""),
            ("myshop.test", "/", ""),
            ("a.b.Shop.Test.", "/api", "below"),
            ("www.eu.shop.test", "*", "europe"),
            ("WWW.shop.test", "/cart/1", "cart"),
            ("www.shop.test", "/", "below"),
            ("ü€shop.tes", "/", ""),
        ] {
            let found = rules.iter().find(|rule| rule.matches(host, path));
            assert_eq!(found.map_or("", |rule| rule.route.as_str()), route, "{host}{path}");
        }
    }
}
