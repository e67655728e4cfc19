//! Templates: text with `{{variable}}`, `{{#section}}…{{/section}}` and
//! `{{^section}}…{{/section}}`.
//!
//! Values are names, numbers and addresses, so they need no escaping. A line that holds only a
//! section's tag is left out.
//!
//! A driver renders a template into the file of a target. The section `idle` lists the planes that
//! get no traffic.

use std::path::Path;

use biplane_kernel::driver::{Failure, Wanted};
use biplane_model::{PlaneName, nearest};

use super::limits;

const VARIABLES: [&str; 12] = [
    "address",
    "candidate",
    "epoch",
    "file",
    "group",
    "host",
    "plane",
    "port",
    "role",
    "route",
    "slot",
    "weight",
];
const SECTIONS: [&str; 10] =
    ["active", "backup", "exclusive", "idle", "ip", "last", "off", "planes", "serving", "slots"];

/// A syntax error in a template.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct TemplateError {
    /// The line number, starting at 1.
    pub line: usize,
    what: String,
}

/// A parsed template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Template(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Variable(&'static str),
    Section { name: &'static str, inverted: bool, body: Template },
}

/// The values for one part of a template.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope<'a> {
    wanted: &'a Wanted,
    /// The plane of this host.
    here: Option<&'a PlaneName>,
    file: &'a Path,
    /// The new file, before it replaces `file`.
    pub(super) candidate: &'a Path,
    /// The active plane, or inside a list section, the plane of the current item.
    plane: &'a PlaneName,
    slot: usize,
    last: bool,
}

impl<'a> Scope<'a> {
    pub(super) const fn new(
        wanted: &'a Wanted,
        here: Option<&'a PlaneName>,
        file: &'a Path,
    ) -> Self {
        Self { wanted, here, file, candidate: file, plane: &wanted.plane, slot: 0, last: true }
    }

    fn role(&self) -> Result<&'static str, Failure> {
        match self.here.and_then(|here| self.wanted.weights.get(here)) {
            Some(0) if self.wanted.exclusive => Ok("off"),
            Some(0) => Ok("backup"),
            Some(_) => Ok("active"),
            None => {
                let planes: Vec<&str> = self.wanted.weights.keys().map(PlaneName::as_str).collect();
                Err(Failure::Invalid(format!(
                    "the template needs the plane of this host: set `plane` to {} in driver.toml",
                    planes.join(" or ")
                )))
            }
        }
    }

    fn value(&self, variable: &str) -> Result<String, Failure> {
        let Wanted { group, route, epoch, weights, upstream, .. } = self.wanted;
        Ok(match variable {
            "address" => upstream[self.plane].to_string(),
            "candidate" => self.candidate.display().to_string(),
            "epoch" => epoch.to_string(),
            "file" => self.file.display().to_string(),
            "group" => group.to_string(),
            "host" => upstream[self.plane].host.clone(),
            "plane" => self.plane.to_string(),
            "port" => upstream[self.plane].port.to_string(),
            "role" => self.role()?.to_owned(),
            "route" => route.to_string(),
            "slot" => self.slot.to_string(),
            "weight" => weights[self.plane].to_string(),
            _ => unreachable!("the parser accepts only known variables"),
        })
    }

    /// Returns one scope for each time that a section is rendered.
    fn items(&self, section: &str) -> Result<Vec<Self>, Failure> {
        let once = |holds: bool| Ok(if holds { vec![*self] } else { Vec::new() });
        let wanted = self.wanted;
        let all = wanted.weights.keys();
        let planes: Vec<&PlaneName> = match section {
            "planes" => all.collect(),
            "serving" => wanted.serving().map(|(plane, _)| plane).collect(),
            "idle" => all.filter(|plane| wanted.weights[*plane] == 0).collect(),
            "slots" => {
                // There is one slot for each percent of the traffic. The standby plane takes the
                // lowest slots, so that it keeps all of its slots, and their users, when its share
                // grows.
                let mut serving: Vec<_> = wanted.serving().collect();
                serving.sort_by_key(|(plane, _)| **plane == wanted.plane);
                let slots = |(plane, weight): (_, u8)| std::iter::repeat_n(plane, weight.into());
                serving.into_iter().flat_map(slots).collect()
            }
            "exclusive" => return once(wanted.exclusive),
            "ip" => return once(wanted.upstream[self.plane].ip().is_some()),
            "last" => return once(self.last),
            role => return once(self.role()? == role),
        };
        let count = planes.len();
        let item = |(slot, plane)| Self { plane, slot, last: slot + 1 == count, ..*self };
        Ok(planes.into_iter().enumerate().map(item).collect())
    }
}

impl Template {
    /// Parses a template.
    ///
    /// # Errors
    /// Fails on an unknown name, or on a tag or section that is not closed.
    pub fn parse(text: &str) -> Result<Self, TemplateError> {
        let error =
            |at: usize, what| TemplateError { line: 1 + text[..at].matches('\n').count(), what };
        // Each open section: its name, whether it is inverted, where it begins, and the parts
        // before it.
        let mut open: Vec<(&'static str, bool, usize, Vec<Part>)> = Vec::new();
        let mut parts = Vec::new();
        let mut from = 0;
        while let Some(found) = text[from..].find("{{") {
            // In `{{{plane}}}`, the outer braces are text.
            let braces = text[from + found..].bytes().take_while(|byte| *byte == b'{').count();
            let start = from + found + braces - 2;
            let length = text[start..].find("}}");
            let end =
                start + length.ok_or_else(|| error(start, "`{{` has no `}}`".to_owned()))? + 2;
            let tag = text[start + 2..end - 2].trim();
            let sign = tag.chars().next().filter(|sign| "#^/".contains(*sign));
            let (before, after) =
                sign.and_then(|_| own_line(text, from, start, end)).unwrap_or((start, end));
            parts.push(Part::Text(text[from..before].to_owned()));
            from = after;
            let Some(sign) = sign else {
                parts.push(Part::Variable(
                    known(tag, &VARIABLES).map_err(|what| error(start, what))?,
                ));
                continue;
            };
            let name = known(tag[1..].trim(), &SECTIONS).map_err(|what| error(start, what))?;
            if sign != '/' {
                if open.len() == limits::TEMPLATE_DEPTH {
                    let what = format!("more than {} sections are open", limits::TEMPLATE_DEPTH);
                    return Err(error(start, what));
                }
                open.push((name, sign == '^', start, std::mem::take(&mut parts)));
                continue;
            }
            let Some((_, inverted, _, outer)) = open.pop().filter(|open| open.0 == name) else {
                return Err(error(
                    start,
                    format!("the section `{name}` is not the one that is open"),
                ));
            };
            let body = Self(std::mem::replace(&mut parts, outer));
            parts.push(Part::Section { name, inverted, body });
        }
        if let Some((name, _, at, _)) = open.pop() {
            return Err(error(at, format!("the section `{name}` is not closed")));
        }
        parts.push(Part::Text(text[from..].to_owned()));
        Ok(Self(parts))
    }

    /// Reads a template file.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        Self::parse(&super::disk::read_setting(path, "template")?).map_err(|error| {
            Failure::Invalid(format!("{}:{}: {error}", path.display(), error.line))
        })
    }

    /// Returns whether the template uses `variable` outside of sections.
    pub(super) fn uses(&self, variable: &'static str) -> bool {
        self.0.contains(&Part::Variable(variable))
    }

    pub(super) fn render(&self, scope: &Scope<'_>) -> Result<String, Failure> {
        let mut text = String::new();
        self.write(scope, &mut text)?;
        Ok(text)
    }

    fn write(&self, scope: &Scope<'_>, text: &mut String) -> Result<(), Failure> {
        for part in &self.0 {
            match part {
                Part::Text(plain) => text.push_str(plain),
                Part::Variable(name) => text.push_str(&scope.value(name)?),
                Part::Section { name, inverted: true, body } => {
                    if scope.items(name)?.is_empty() {
                        body.write(scope, text)?;
                    }
                }
                Part::Section { name, inverted: false, body } => {
                    scope.items(name)?.iter().try_for_each(|item| body.write(item, text))?;
                }
            }
            if text.len() > limits::RENDERED_BYTES {
                let most = limits::RENDERED_BYTES >> 10;
                return Err(Failure::Invalid(format!("the template yields more than {most} KiB")));
            }
        }
        Ok(())
    }
}

/// Returns the start and the end of the line, if the tag at `start..end` is alone on it. The
/// previous tag ended at `from`.
fn own_line(text: &str, from: usize, start: usize, end: usize) -> Option<(usize, usize)> {
    let before = from + text[from..start].trim_end_matches([' ', '\t']).len();
    let rest = text[end..].trim_start_matches([' ', '\t']);
    let rest = if rest.is_empty() { rest } else { rest.strip_prefix('\n')? };
    (before == 0 || text[..before].ends_with('\n')).then_some((before, text.len() - rest.len()))
}

fn known(name: &str, names: &[&'static str]) -> Result<&'static str, String> {
    names.iter().copied().find(|known| *known == name).ok_or_else(|| {
        let shown = biplane_kernel::driver::detail(name);
        match nearest(name, names.iter().copied()) {
            Some(near) => format!("`{shown}` is not known: did you mean `{near}`?"),
            None => format!("`{shown}` is not known: use {}", names.join(", ")),
        }
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::interface::tests::wanted;
    use super::*;

    fn parsed(text: &str) -> Template {
        Template::parse(text).unwrap()
    }

    fn render(text: &str, wanted: &Wanted, here: &str) -> Result<String, Failure> {
        let here = PlaneName::new(here).ok();
        parsed(text).render(&Scope::new(wanted, here.as_ref(), Path::new("/f")))
    }

    #[test]
    fn renders_variables_and_lists_and_drops_tag_only_lines() {
        let text = "{{route}} {{ group }} {{epoch}} {{{plane}}}\n  {{#planes}}\n\
                    {{host}} {{port}} {{address}} {{weight}}{{^last}},{{/last}}\n{{/planes}}";
        assert_eq!(
            render(text, &wanted(7, "west", 25), "").unwrap(),
            "web shop 1.7 {west}\n192.0.2.20 443 192.0.2.20:443 25,\n\
             2001:db8::20 8443 [2001:db8::20]:8443 75\n"
        );
        let lists = "{{#serving}}+{{plane}}{{/serving}}{{#idle}}-{{plane}}{{/idle}}";
        assert_eq!(render(lists, &wanted(7, "west", 0), "").unwrap(), "+west-east");
    }

    #[test]
    fn standby_plane_takes_lowest_slots() {
        let slots = render("{{#slots}}{{slot}}={{plane}} {{/slots}}", &wanted(1, "east", 2), "");
        let slots = slots.unwrap();
        assert!(slots.starts_with("0=west 1=west 2=east ") && slots.ends_with(" 99=east "));
    }

    #[test]
    fn idle_plane_of_exclusive_group_has_role_off() {
        let text = "{{role}}{{#off}}!{{/off}}";
        let mut route = wanted(1, "east", 0);
        assert_eq!(render(text, &route, "east").unwrap(), "active");
        assert_eq!(render(text, &route, "west").unwrap(), "backup");
        route.exclusive = true;
        assert_eq!(render(text, &route, "west").unwrap(), "off!");
        for wrong in ["", "wset"] {
            assert!(render(text, &route, wrong).unwrap_err().to_string().contains("east or west"));
        }
    }

    #[test]
    fn parse_errors_report_line_number() {
        for (text, line, what) in [
            ("a\n{{plan}}", 2, "did you mean `plane`?"),
            ("{{#planes}}\n\n", 1, "is not closed"),
            ("{{#planes}}\n{{/idle}}", 2, "is not the one that is open"),
            ("\n\n{{plane", 3, "has no `}}`"),
            (&"{{#slots}}".repeat(4), 1, "more than 3 sections"),
        ] {
            let error = Template::parse(text).unwrap_err();
            assert!(error.line == line && error.what.contains(what), "{text}: {error:?}");
        }
    }

    #[test]
    fn oversized_rendered_output_is_rejected() {
        let text = "{{#slots}}{{#slots}}{{#slots}}xx{{/slots}}{{/slots}}{{/slots}}";
        assert!(matches!(render(text, &wanted(1, "east", 0), ""), Err(Failure::Invalid(_))));
    }

    #[test]
    fn nginx_template_does_not_depend_on_the_name_of_the_idle_plane() {
        let text = include_str!("../../config/drivers/nginx.conf.tmpl");
        let mut route = wanted(7, "west", 0);
        assert!(render(text, &route, "").unwrap().contains("192.0.2.20:443 backup;"));
        route.upstream.get_mut("east").unwrap().host = "lb.east.example".to_owned();
        assert!(!render(text, &route, "").unwrap().contains("lb.east.example"));
    }

    #[test]
    fn envoy_template_renders_json_with_serving_planes() {
        let text = include_str!("../../config/drivers/envoy.json.tmpl");
        for (share, weights) in [(0, vec![100]), (25, vec![75, 25])] {
            let json = render(text, &wanted(7, "east", share), "").unwrap();
            let json: serde_json::Value = serde_json::from_str(&json).unwrap();
            let found = json["resources"][0]["endpoints"][0]["lb_endpoints"].as_array().unwrap();
            let found = found.iter().map(|it| it["load_balancing_weight"].as_u64().unwrap());
            assert_eq!(found.collect::<Vec<_>>(), weights);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default()
        })]
        #[test]
        fn arbitrary_template_text_does_not_panic(text in "(\\{\\{|\\}\\}|\\{\\{[#^/]idle\\}\\}|[#/{} \n]|plane|ü){0,16}") {
            if Template::parse(&text).is_ok() {
                prop_assert!(render(&text, &wanted(1, "east", 0), "east").is_ok());
            }
        }
    }
}
