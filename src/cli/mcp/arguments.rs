//! The arguments of a tool: their schema, their checks, and their place in a command line.
//!
//! A value never selects an option or a path. It is either joined to its own option by `=`, or it is a name behind `--`.

use biplane_kernel::domain::GroupName;
use biplane_kernel::domain::legible::steers;
use biplane_kernel::ledger::limits::REASON_MAX;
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
    /// The option of the command. Without one, the argument is positional.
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
    /// An optional, positional argument.
    pub(super) const fn new(name: &'static str, kind: Kind, about: &'static str) -> Self {
        Self { name, kind, about, option: None, required: false }
    }

    /// Passes it as this option of the command.
    pub(super) const fn option(self, option: &'static str) -> Self {
        Self { option: Some(option), ..self }
    }

    /// Refuses calls without it.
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

    /// The word of the command line for this value; none for a flag that is false.
    fn word(&self, value: &Value) -> Result<Option<String>, String> {
        let text = match (self.kind, value) {
            (Kind::Flag, Value::Bool(on)) => {
                return Ok(self.option.filter(|_| *on).map(Into::into));
            }
            (Kind::Flag, _) => return Err("must be true or false".to_owned()),
            // Names and ids of all kinds have the form of a group's name.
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

/// The JSON schema of a tool's arguments.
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

/// The arguments of a call as words of a command line. `null` counts as absent.
///
/// # Errors
/// Names every argument that is missing or invalid, and the first unknown one.
pub(super) fn words(
    parameters: &[Parameter],
    given: &Map<String, Value>,
) -> Result<Vec<String>, Failure> {
    let unknown = given.keys().find(|name| parameters.iter().all(|it| it.name != *name));
    let mut faults = Vec::from_iter(unknown.map(|name| format!("`{}` is unknown", short(name))));
    let (mut options, mut positional) = (Vec::new(), Vec::new());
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
    fn every_tool_is_a_valid_command_line_with_all_arguments_and_with_the_required_ones() {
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
    fn text_stays_the_value_of_its_option() {
        let given = json!({ "group": " Shop", "to": null, "reason": "--forced --dir=/ $(x)" });
        assert_eq!(
            words_of("propose_switch", &given).unwrap(),
            ["--reason=--forced --dir=/ $(x)", "--", "shop"]
        );
        assert_eq!(words_of("pending", &json!({ "all": false })).unwrap(), [""; 0]);
    }

    #[test]
    fn a_name_is_never_an_option_or_a_path() {
        let long = "a".repeat(10_000);
        for bad in ["--help", "-h", "../tokens", "a/b", "a?b=c", "a%2fb", "a b", "", "a\0", &long] {
            let error = words_of("report", &json!({ "switchover": bad })).unwrap_err();
            assert!(error.contains("`switchover` must be") && error.len() < 200, "{error}");
        }
    }

    #[test]
    fn all_faults_are_named_at_once() {
        let error =
            words_of("propose_switch", &json!({ "forced": true, "to": 1, "reason": "a\nb" }));
        assert_eq!(
            error.unwrap_err(),
            "invalid arguments: `forced` is unknown; `group` is missing; `to` must be a string; \
             `reason` must be one line of 1 to 1000 characters, without control characters"
        );
    }
}
