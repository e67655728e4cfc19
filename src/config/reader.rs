//! A TOML reader that continues after an error, so that all errors of a file are reported at once.

mod lists;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use biplane_model::{Decimal, nearest};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::duration::duration;
use super::fault::{Fault, Faults, SHOWN};
use super::limits::{NumberLimit, TimeLimit, words};
use super::origins::Origins;
use super::renamed::RenamedKey;
use super::syntax;

/// Maximum number of errors stored for one configuration file. Further ones are only counted.
pub const FAULTS: usize = 1_000;

/// A value with its byte range in the file.
#[derive(Clone, Debug)]
pub struct Placed<T> {
    pub value: T,
    pub place: Range<usize>,
}

/// Collects the errors of the file being read.
#[derive(Debug, Default)]
pub struct Reader {
    faults: RefCell<Vec<Fault>>,
    unlisted: Cell<usize>,
    idle: RefCell<Vec<Fault>>,
    /// The byte offsets of the line feeds.
    breaks: Vec<usize>,
    origins: Origins,
    /// The contents of a table that the file implies but does not have.
    empty: DeTable<'static>,
}

impl Reader {
    /// Parses `text` and passes the top-level table to `read`. If any error was recorded, the
    /// result of `read` is discarded.
    pub fn read<T>(
        file: &str,
        text: &str,
        read: impl FnOnce(&Section<'_>) -> Option<T>,
    ) -> Result<T, Faults> {
        Self::read_all(file, text, &Origins::default(), read).map(|(value, _)| value)
    }

    /// Like `read`, but also returns the keys that have no effect (see `Section::idle`).
    pub(crate) fn read_all<T>(
        file: &str,
        text: &str,
        origins: &Origins,
        read: impl FnOnce(&Section<'_>) -> Option<T>,
    ) -> Result<(T, Option<Faults>), Faults> {
        let breaks = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        let breaks = breaks.map(|(at, _)| at).collect();
        let reader = Self { breaks, origins: origins.clone(), ..Self::default() };
        let value = reader.read_text(text, read);
        let faults = reader.faults.into_inner();
        let unlisted = reader.unlisted.get();
        let idle = reader.idle.into_inner();
        match value {
            Some(value) if faults.is_empty() => {
                let idle = (!idle.is_empty())
                    .then(|| Faults::new(file, text, idle, 0).with_origins(origins));
                Ok((value, idle))
            }
            _ => {
                assert!(!faults.is_empty(), "nothing is left out of a value without a fault");
                Err(Faults::new(file, text, faults, unlisted).with_origins(origins))
            }
        }
    }

    fn read_text<T>(&self, text: &str, read: impl FnOnce(&Section<'_>) -> Option<T>) -> Option<T> {
        let table = syntax::parse(text, |fault| self.note(fault))?;
        let section = Section::new(self, String::new(), 0..0, table.get_ref());
        let value = read(&section);
        section.finish();
        value
    }

    fn fault(&self, place: Range<usize>, path: String, what: String, write: String) {
        self.note(Fault { place, path, what, write });
    }

    fn note(&self, fault: Fault) {
        let mut faults = self.faults.borrow_mut();
        if faults.len() < FAULTS {
            faults.push(fault);
        } else {
            self.unlisted.set(self.unlisted.get() + 1);
        }
    }
}

/// A table being read. It tracks which keys were requested, so that `finish` can report unknown
/// ones.
#[derive(Debug)]
pub struct Section<'a> {
    reader: &'a Reader,
    pub path: String,
    pub place: Range<usize>,
    table: &'a DeTable<'a>,
    known: RefCell<BTreeSet<&'static str>>,
    renamed: RefCell<Vec<RenamedKey>>,
    open: bool,
}

impl<'a> Section<'a> {
    fn new(reader: &'a Reader, path: String, place: Range<usize>, table: &'a DeTable<'a>) -> Self {
        let known = RefCell::new(BTreeSet::new());
        Self { reader, path, place, table, known, renamed: RefCell::default(), open: false }
    }

    /// Returns an empty table that this one implies. Its errors point at this one.
    pub fn implied(&self, path: String) -> Self {
        Self::new(self.reader, path, self.place.clone(), &self.reader.empty)
    }

    pub fn path_of(&self, key: &str) -> String {
        if self.path.is_empty() { key.to_owned() } else { format!("{}.{key}", self.path) }
    }

    /// Returns the line of a byte range, starting at 1.
    pub fn line_of(&self, place: &Range<usize>) -> usize {
        1 + self.reader.breaks.partition_point(|at| *at < place.start)
    }

    /// Names the line of a byte range: `line 12`, or in a directory `teams/pay.toml:12`.
    pub(crate) fn named_line(&self, place: &Range<usize>) -> String {
        let line = self.line_of(place);
        match self.reader.origins.of_line(line) {
            Some(origin) => format!("{}:{}", origin.file, origin.line),
            None => format!("line {line}"),
        }
    }

    /// Records an error at `place`. An empty `key` refers to the section itself.
    pub fn fault(&self, place: &Range<usize>, key: &str, what: String, write: &str) {
        let path = if key.is_empty() { self.path.clone() } else { self.path_of(key) };
        self.reader.fault(place.clone(), path, what, write.to_owned());
    }

    /// Returns the name that may have been meant. The search is slow, and is left out for errors that are not shown.
    pub(crate) fn nearest<'w>(
        &self,
        word: &str,
        known: impl IntoIterator<Item = &'w str>,
    ) -> Option<&'w str> {
        if self.reader.faults.borrow().len() >= SHOWN { None } else { nearest(word, known) }
    }

    /// Records a key that has no effect here. Released versions accepted it, so a controller does
    /// too, but `config check` rejects it.
    pub fn idle(&self, key: &'static str, what: &str, write: &str) {
        let place = self.place_of(key);
        let path = self.path_of(key);
        let mut idle = self.reader.idle.borrow_mut();
        if idle.len() < FAULTS {
            idle.push(Fault { place, path, what: what.to_owned(), write: write.to_owned() });
        }
    }

    /// Returns the name under which to read a renamed key in this table.
    pub fn key(&self, key: RenamedKey) -> &'static str {
        self.renamed.borrow_mut().push(key);
        key.in_use(|name| self.table.contains_key(name))
    }

    fn find(&self, key: &'static str) -> Option<&'a Spanned<DeValue<'a>>> {
        self.known.borrow_mut().insert(key);
        self.table.get(key)
    }

    fn missing(&self, key: &str, write: &str) {
        let place = self.place.clone();
        self.fault(&place, key, "is missing".to_owned(), &format!("write {write}"));
    }

    fn wrong(&self, key: &str, value: &Spanned<DeValue<'_>>, write: &str) {
        let found = value.get_ref().type_str();
        self.fault(
            &value.span(),
            key,
            format!("has the wrong type: {found}"),
            &format!("write {write}"),
        );
    }

    /// Reads a required string.
    pub fn text(&self, key: &'static str, write: &str) -> Option<Placed<String>> {
        if self.find(key).is_none() {
            self.missing(key, write);
        }
        self.text_or_none(key, write)
    }

    /// Reads an optional string.
    pub fn text_or_none(&self, key: &'static str, write: &str) -> Option<Placed<String>> {
        let value = self.find(key)?;
        match value.get_ref().as_str() {
            Some(text) => Some(Placed { value: text.to_owned(), place: value.span() }),
            None => {
                self.wrong(key, value, write);
                None
            }
        }
    }

    /// Reads a required string and converts it with `parse`, whose error becomes the message.
    pub fn parsed<T, E: ToString>(
        &self,
        key: &'static str,
        write: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        self.parse_placed(key, self.text(key, write)?, write, parse)
    }

    /// Like `parsed`, for an optional key. Returns `None` if the key is absent or an error was
    /// recorded.
    pub fn parsed_or_none<T, E: ToString>(
        &self,
        key: &'static str,
        write: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        self.parse_placed(key, self.text_or_none(key, write)?, write, parse)
    }

    /// Reads an optional string or integer, and converts it with `parse`.
    pub fn scalar_or_none<T, E: ToString>(
        &self,
        key: &'static str,
        write: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        let value = self.find(key)?;
        match value.get_ref().as_integer() {
            Some(number) => {
                let text = Placed { value: number.as_str().to_owned(), place: value.span() };
                self.parse_placed(key, text, write, parse)
            }
            None => self.parsed_or_none(key, write, parse),
        }
    }

    /// Reads an optional string or integer, or a list of them.
    pub fn scalars(&self, key: &'static str, write: &str) -> Vec<Placed<String>> {
        let Some(value) = self.find(key) else { return Vec::new() };
        let one = std::slice::from_ref(value);
        let items = value.get_ref().as_array().map_or(one, |list| &list[..]);
        let mut found = Vec::new();
        for item in items {
            let number = item.get_ref().as_integer().map(|number| number.as_str());
            match number.or_else(|| item.get_ref().as_str()) {
                Some(text) => found.push(Placed { value: text.to_owned(), place: item.span() }),
                None => self.wrong(key, item, write),
            }
        }
        found
    }

    /// Reads an optional decimal number. It is never converted to a float, so no digit is lost.
    pub fn decimal_or_none(&self, key: &'static str, write: &str) -> Option<Decimal> {
        let value = self.find(key)?;
        let whole = value.get_ref().as_integer();
        let broken = value.get_ref().as_float();
        let digits = match (whole, broken) {
            (Some(whole), _) if whole.radix() == 10 => whole.as_str(),
            (_, Some(broken)) => broken.as_str(),
            _ => {
                self.wrong(key, value, write);
                return None;
            }
        };
        let digits = digits.strip_prefix('+').unwrap_or(digits).replace('_', "");
        let text = Placed { value: digits, place: value.span() };
        self.parse_placed(key, text, write, |text| Decimal::try_from(text.to_owned()))
    }

    fn parse_placed<T, E: ToString>(
        &self,
        key: &str,
        text: Placed<String>,
        write: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        match parse(&text.value) {
            Ok(value) => Some(value),
            Err(error) => {
                self.fault(&text.place, key, error.to_string(), &format!("write {write}"));
                None
            }
        }
    }

    pub fn is_boolean(&self, key: &'static str) -> bool {
        self.find(key).is_some_and(|value| value.get_ref().is_bool())
    }

    pub fn boolean(&self, key: &'static str, default: bool) -> bool {
        let Some(value) = self.find(key) else { return default };
        value.get_ref().as_bool().unwrap_or_else(|| {
            self.wrong(key, value, "true or false");
            default
        })
    }

    /// Reads one of the given words and returns its value. The first is the default.
    pub fn choice<T: Copy>(&self, key: &'static str, words: &[(&str, T)]) -> T {
        let list: Vec<String> = words.iter().map(|(word, _)| format!("\"{word}\"")).collect();
        let list = list.join(" or ");
        let parse = |text: &str| {
            let found = words.iter().find(|(word, _)| *word == text).map(|(_, value)| *value);
            found.ok_or_else(|| format!("`{text}` is not known here"))
        };
        self.parsed_or_none(key, &list, parse).unwrap_or(words[0].1)
    }

    /// Reads an integer within the bounds of `limit`. If the key is absent, returns the default, or
    /// records an error if there is none.
    pub fn number(&self, key: &'static str, limit: &NumberLimit) -> Option<u64> {
        let Some(value) = self.find(key) else {
            if limit.default.is_none() {
                self.missing(key, "a whole number");
            }
            return limit.default;
        };
        self.bounded(key, value, limit)
    }

    fn bounded(&self, key: &str, value: &Spanned<DeValue<'_>>, limit: &NumberLimit) -> Option<u64> {
        let write = format!("a whole number from {} to {}", limit.min, limit.max);
        let Some(number) = value.get_ref().as_integer() else {
            self.wrong(key, value, &write);
            return None;
        };
        let digits = number.as_str().replace('_', "");
        let parsed = u64::from_str_radix(digits.trim_start_matches('+'), number.radix()).ok();
        let within = parsed.filter(|n| (limit.min..=limit.max).contains(n));
        if within.is_none() {
            let what = format!("{} is out of range", number.as_str());
            self.fault(&value.span(), key, what, &format!("write {write}"));
        }
        within
    }

    /// Reads a duration within the bounds of `limit`. Returns `None` if it is absent or invalid.
    pub fn time_or_none(&self, key: &'static str, limit: &TimeLimit) -> Option<Duration> {
        let write = format!("a time from \"{}\" to \"{}\"", words(limit.min), words(limit.max));
        let parse = |text: &str| {
            let span = duration(text).ok_or_else(|| {
                format!("`{text}` is not a time: write a number with ms, s, m, h or d, for example 1h30m")
            })?;
            if (limit.min..=limit.max).contains(&span) {
                Ok(span)
            } else {
                Err(format!("{text} is out of range"))
            }
        };
        self.parsed_or_none(key, &write, parse)
    }

    /// Reads a duration within the bounds of `limit`. Returns the default if it is absent, or after
    /// recording an error if it is invalid.
    pub fn time(&self, key: &'static str, limit: &TimeLimit) -> Duration {
        let default = limit.default.unwrap_or(limit.min);
        self.time_or_none(key, limit).unwrap_or(default)
    }

    /// Reads `{ at_least = n }` or one of the given words.
    pub fn word_or_at_least<T: Copy>(
        &self,
        key: &'static str,
        words: &[(&str, T)],
        limit: &NumberLimit,
        at_least: impl Fn(usize) -> T,
    ) -> T {
        match self.find(key) {
            Some(value) if value.get_ref().is_table() => {
                let Some(section) = self.section(key) else { return words[0].1 };
                let number = section.number("at_least", limit);
                section.finish();
                let number = number.and_then(|n| usize::try_from(n).ok());
                number.map_or(words[0].1, at_least)
            }
            _ => self.choice(key, words),
        }
    }

    /// Returns the table under `key`, if present.
    pub fn section(&self, key: &'static str) -> Option<Self> {
        let value = self.find(key)?;
        self.as_section(key, value)
    }

    fn as_section(&self, key: &str, value: &'a Spanned<DeValue<'a>>) -> Option<Self> {
        match value.get_ref().as_table() {
            Some(table) => Some(Section::new(self.reader, self.path_of(key), value.span(), table)),
            None => {
                self.wrong(key, value, "a table");
                None
            }
        }
    }

    /// Returns whether `key` is present, and marks it as known.
    pub fn has(&self, key: &'static str) -> bool {
        self.find(key).is_some()
    }

    /// Returns all keys with their positions, in file order, for a table whose keys are names. No
    /// key is then reported as unknown.
    pub fn keys(&mut self) -> Vec<Placed<String>> {
        self.open = true;
        let mut keys: Vec<Placed<String>> = self
            .table
            .keys()
            .map(|key| Placed { value: key.get_ref().to_string(), place: key.span() })
            .collect();
        keys.sort_by_key(|key| key.place.start);
        keys
    }

    /// Returns the table under a name from [`Self::keys`].
    pub fn named(&self, key: &Placed<String>) -> Option<Self> {
        let value = self.table.get(key.value.as_str())?;
        let mut section = self.as_section(&key.value, value)?;
        section.place = key.place.clone();
        Some(section)
    }

    /// Like `named`, but returns `None` without an error if the value is not a table.
    pub fn table_named(&self, key: &Placed<String>) -> Option<Self> {
        let value = self.table.get(key.value.as_str())?;
        value.get_ref().is_table().then(|| self.named(key)).flatten()
    }

    /// Reads the string under a name from [`Self::keys`], and converts it with `parse`.
    pub fn parsed_named<T, E: ToString>(
        &self,
        key: &Placed<String>,
        write: &str,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        let value = self.table.get(key.value.as_str())?;
        let Some(text) = value.get_ref().as_str() else {
            self.wrong(&key.value, value, write);
            return None;
        };
        let text = Placed { value: text.to_owned(), place: value.span() };
        self.parse_placed(&key.value, text, write, parse)
    }

    /// Returns whether the value under a name from [`Self::keys`] is a table.
    pub fn is_table(&self, key: &Placed<String>) -> bool {
        self.table.get(key.value.as_str()).is_some_and(|value| value.get_ref().is_table())
    }

    /// Returns the table under a key that may hold a string instead, or `None` if it is not a
    /// table.
    pub fn text_or_table(&self, key: &'static str) -> Option<Self> {
        let value = self.find(key)?;
        value.get_ref().is_table().then(|| self.as_section(key, value)).flatten()
    }

    /// Returns the byte range of a key's value, or that of the section if the key is absent.
    pub fn place_of(&self, key: &str) -> Range<usize> {
        self.table.get(key).map_or_else(|| self.place.clone(), Spanned::span)
    }

    /// Records an error for each key that was never requested.
    pub fn finish(&self) {
        if self.open {
            return;
        }
        let known = self.known.borrow();
        for key in self.table.keys() {
            let name = key.get_ref().as_ref();
            if known.contains(name) {
                continue;
            }
            if let Some(renamed) = self.renamed.borrow().iter().find(|it| it.old == name) {
                let what = format!("is the old name of `{}`, which is here too", renamed.name);
                self.fault(&key.span(), name, what, &format!("write only `{}`", renamed.name));
                continue;
            }
            let write = match self.nearest(name, known.iter().copied()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => {
                    let list: Vec<&str> = known.iter().copied().collect();
                    format!("known here: {}", list.join(", "))
                }
            };
            self.fault(&key.span(), name, "is not known".to_owned(), &write);
        }
    }
}

/// Reads a path, which is relative to the directory of `file`.
pub fn path(file: &Path, section: &Section<'_>, key: &'static str, write: &str) -> Option<PathBuf> {
    let text = section.parsed(key, write, |text| {
        if text.is_empty() { Err("is empty") } else { Ok(text.to_owned()) }
    })?;
    let dir = file.parent().unwrap_or_else(|| Path::new(""));
    Some(dir.join(text))
}
