//! One call of a tool: runs its command for the text and for the JSON, and makes one result of both.

use std::ffi::OsString;

use serde_json::{Map, Value};

use super::arguments;
use super::output::{self, Keep};
use super::tools::{Effect, Tool};
use crate::capture::{Printed, printed_by};
use crate::exit::Failure;
use crate::{Command, Context, Shared, parse, run, switch};

/// The result of a call, clean and within the limits.
#[derive(Debug)]
pub(super) struct Answer {
    /// What the command prints for people, after its error and its warnings.
    pub(super) text: String,
    /// What it prints with `--json`, always as an object. After a failure it has the fields `error` and `next`.
    pub(super) json: Value,
    /// Whether the command failed. Without a quorum it fails, and still shows what one controller knows.
    pub(super) failed: bool,
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Self {
        Self::new(&Printed::default(), Map::new(), Some(&failure), Keep::First)
    }
}

impl Answer {
    fn new(
        printed: &Printed,
        json: Map<String, Value>,
        failure: Option<&Failure>,
        keep: Keep,
    ) -> Self {
        let error = failure.map(|failure| failure.render(false) + "\n").unwrap_or_default();
        Self {
            text: output::text(&(error + &printed.err), &printed.out, keep),
            json: output::json(json, failure, keep),
            failed: failure.is_some(),
        }
    }
}

/// Runs a tool with the credentials of `shared`. Blocks until the controllers answer or time out.
pub(super) fn call(tool: &Tool, given: &Map<String, Value>, shared: &Shared) -> Answer {
    let words = match arguments::words(tool.parameters, given) {
        Ok(words) => words,
        Err(failure) => return failure.into(),
    };
    let print = |json| {
        let context = Context { shared: Shared { json, ..shared.clone() } };
        // A dry run with obstacles has an exit code, but it is an answer and no failure.
        printed_by(|| parsed(tool, &words).and_then(|command| run(command, &context)).err())
    };
    if tool.effect == Effect::Proposes {
        let (failure, printed) = print(true);
        let json = object(tool, &printed.out);
        let ask = json.get("ask").and_then(Value::as_str);
        let out = ask.map(|ask| switch::awaits_approval(&ask)).unwrap_or_default();
        return Answer::new(&Printed { out, ..printed }, json, failure.as_ref(), Keep::First);
    }
    // Both at once: they see nearly the same state, and wait only once for a cluster that is away.
    let ((failure, text), (json_failure, json)) = std::thread::scope(|scope| {
        let json = scope.spawn(|| print(true));
        (print(false), json.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    });
    let newest = tool.effect == Effect::ReadsLog && words.is_empty();
    let keep = if newest { Keep::Last } else { Keep::First };
    Answer::new(&text, object(tool, &json.out), failure.or(json_failure).as_ref(), keep)
}

/// The command of a tool with these checked arguments.
pub(super) fn parsed(tool: &Tool, words: &[String]) -> Result<Command, Failure> {
    let line =
        ["biplane"].iter().chain(tool.command).copied().chain(words.iter().map(String::as_str));
    parse(line.map(OsString::from)).map(|cli| cli.command).map_err(|error| {
        let error = error.to_string();
        let what = error.lines().next().unwrap_or_default().trim_start_matches("error: ");
        Failure::usage(what, "correct the argument and call the tool again")
    })
}

/// The JSON that a command printed. Older clients accept only objects, so a list gets the name of the tool.
fn object(tool: &Tool, printed: &str) -> Map<String, Value> {
    let mut values =
        serde_json::Deserializer::from_str(printed).into_iter::<Value>().map_while(Result::ok);
    let value =
        if tool.effect == Effect::ReadsLog { Some(values.collect()) } else { values.next() };
    match value {
        None => Map::new(),
        Some(Value::Object(object)) => object,
        Some(list) => Map::from_iter([(tool.name.to_owned(), list)]),
    }
}
