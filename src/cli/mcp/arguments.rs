//! Defines the arguments of a tool: their schema, their validation, and their conversion to a
//! command line.
//!
//! A value can never select an option or a path. It is either joined to its own option by `=`, or
//! it is a name after `--`.

use biplane_kernel::ledger::limits::REASON_MAX;
use biplane_model::GroupName;
use biplane_model::legible::steers;
use serde_json::{Map, Value, json};

use super::output::short;
use crate::exit::Failure;
use crate::typed;

/// One argument of a tool.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parameter {
    name: &'static str,
    kind: Kind,
    about: &'static str,
    /// The command-line option, or `None` for a positional argument.
    option: Option<&'static str>,
    required: bool,
}

/// The values that an argument accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A name or an id: letters, digits and inner hyphens.
    Name,
    /// One line of text. Needs an option.
    Line,
    /// True or false. Needs an option.
    Flag,
}

impl Parameter {
    /// Creates an optional, positional argument.
    pub(super) const fn new(name: &'static str, kind: Kind, about: &'static str) -> Self {
        Self { name, kind, about, option: None, required: false }
    }

    /// Passes the argument as this command-line option.
    pub(super) const fn option(self, option: &'static str) -> Self {
        Self { option: Some(option), ..self }
    }

    /// Makes the argument required.
    pub(super) const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    fn schema(&self) -> Value {
        let about = self.about;
        match self.kind {
            Kind::Name => json!({ "type": "string", "description": about }),
            Kind::Line => {
                json!({ "type": "string", "description": about, "maxLength": REASON_MAX })
            }
            Kind::Flag => json!({ "type": "boolean", "description": about }),
        }
    }

    /// Validates a value and converts it to a command-line word. Returns `None` for a flag that is
    /// false.
    fn word(&self, value: &Value) -> Result<Option<String>, String> {
        let text = match (self.kind, value) {
            (Kind::Flag, Value::Bool(on)) => {
                return Ok(self.option.filter(|_| *on).map(Into::into));
            }
            (Kind::Flag, _) => return Err("must be true or false".to_owned()),
            // All names and ids have the same syntax as a group name.
            (Kind::Name, Value::String(text)) => typed::name::<GroupName>(text)
                .map_err(|_| {
                    format!(
                        "must be 1 to 63 letters, digits and inner hyphens, not `{}`",
                        short(text)
                    )
                })?
                .to_string(),
            (Kind::Line, Value::String(text)) => {
                let line = text.trim();
                if !(1..=REASON_MAX).contains(&line.chars().count()) || line.chars().any(steers) {
                    return Err(format!(
                        "must be one line of 1 to {REASON_MAX} characters, without control characters"
                    ));
                }
                line.to_owned()
            }
            (Kind::Name | Kind::Line, _) => return Err("must be a string".to_owned()),
        };
        Ok(Some(self.option.map(|option| format!("{option}=")).unwrap_or_default() + &text))
    }
}

/// Returns the JSON schema of a tool's arguments.
pub(super) fn schema(parameters: &[Parameter]) -> Map<String, Value> {
    let properties = parameters.iter().map(|it| (it.name.to_owned(), it.schema()));
    let required = parameters.iter().filter(|it| it.required).map(|it| it.name);
    Map::from_iter([
        ("type".to_owned(), "object".into()),
        ("properties".to_owned(), properties.collect()),
        ("required".to_owned(), required.collect()),
        ("additionalProperties".to_owned(), false.into()),
    ])
}

/// Converts the arguments of a call to command-line words. `null` counts as absent.
///
/// # Errors
/// The error names every argument that is missing or invalid, and the first unknown one.
pub(super) fn words(
    parameters: &[Parameter],
    given: &Map<String, Value>,
) -> Result<Vec<String>, Failure> {
    let unknown = given.keys().find(|name| parameters.iter().all(|it| it.name != *name));
    let mut faults = Vec::from_iter(unknown.map(|name| format!("`{}` is unknown", short(name))));
    let mut options = Vec::new();
    let mut positional = Vec::new();
    for parameter in parameters {
        let word = match given.get(parameter.name).filter(|value| !value.is_null()) {
            Some(value) => parameter.word(value),
            None if parameter.required => Err("is missing".to_owned()),
            None => continue,
        };
        match word {
            Ok(word) if parameter.option.is_some() => options.extend(word),
            Ok(word) => positional.extend(word),
            Err(why) => faults.push(format!("`{}` {why}", parameter.name)),
        }
    }
    if !faults.is_empty() {
        let names: Vec<&str> = parameters.iter().map(|it| it.name).collect();
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        return Err(Failure::usage(
            format!("invalid arguments: {}", faults.join("; ")),
            format!("correct them and call the tool again; its arguments are: {names}"),
        ));
    }
    options.extend((!positional.is_empty()).then(|| "--".to_owned()));
    options.extend(positional);
    Ok(options)
}

#[cfg(test)]
mod tests {
    use super::super::tools::TOOLS;
    use super::*;

    fn words_of(tool: &str, given: &Value) -> Result<Vec<String>, String> {
        let tool = TOOLS.iter().find(|it| it.name == tool).unwrap();
        words(tool.parameters, given.as_object().unwrap()).map_err(|failure| failure.what)
    }

    #[test]
    fn every_tool_parses_with_all_or_only_required_arguments() {
        for (tool, all) in TOOLS.iter().flat_map(|tool| [(tool, true), (tool, false)]) {
            let given = tool.parameters.iter().filter(|it| all || it.required).map(|it| {
                assert!(it.kind == Kind::Name || it.option.is_some(), "{it:?}");
                let value = if it.kind == Kind::Flag { json!(true) } else { json!("e1-0") };
                (it.name.to_owned(), value)
            });
            let words = words(tool.parameters, &given.collect()).unwrap();
            super::super::call::parsed(tool, &words).unwrap();
        }
    }

    #[test]
    fn free_text_cannot_inject_options() {
        let given = json!({ "group": " Shop", "to": null, "reason": "--forced --dir=/ $(x)" });
        assert_eq!(
            words_of("propose_switch", &given).unwrap(),
            ["--reason=--forced --dir=/ $(x)", "--", "shop"]
        );
        assert_eq!(words_of("pending", &json!({ "all": false })).unwrap(), [""; 0]);
    }

    #[test]
    fn names_that_look_like_options_or_paths_are_rejected() {
        let long = "a".repeat(10_000);
        for bad in ["--help", "-h", "../tokens", "a/b", "a?b=c", "a%2fb", "a b", "", "a\0", &long] {
            let error = words_of("report", &json!({ "switchover": bad })).unwrap_err();
            assert!(error.contains("`switchover` must be") && error.len() < 200, "{error}");
        }
    }

    #[test]
    fn all_argument_errors_are_reported_together() {
        let error =
            words_of("propose_switch", &json!({ "forced": true, "to": 1, "reason": "a\nb" }));
        assert_eq!(
            error.unwrap_err(),
            "invalid arguments: `forced` is unknown; `group` is missing; `to` must be a string; \
             `reason` must be one line of 1 to 1000 characters, without control characters"
        );
    }
}
