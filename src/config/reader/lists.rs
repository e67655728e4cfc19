//! Methods of `Section` that read lists.

use std::ops::Range;

use toml::Spanned;
use toml::de::DeValue;

use super::{Placed, Section};
use crate::limits::NumberLimit;

impl Section<'_> {
    /// Reads the list of strings under a name from [`Self::keys`].
    pub fn named_list(&self, key: &Placed<String>, write: &str) -> Vec<Placed<String>> {
        match self.table.get(key.value.as_str()) {
            Some(value) => self.as_list(&key.value, value, write),
            None => Vec::new(),
        }
    }

    /// Reads the integer under a name from [`Self::keys`].
    pub fn named_number(&self, key: &Placed<String>, limit: &NumberLimit) -> Option<u64> {
        self.bounded(&key.value, self.table.get(key.value.as_str())?, limit)
    }

    /// Like `named_list`, but also accepts a single string.
    pub fn named_texts(&self, key: &Placed<String>, write: &str) -> Vec<Placed<String>> {
        let value = self.table.get(key.value.as_str());
        match value.and_then(|value| Some((value.get_ref().as_str()?, value.span()))) {
            Some((text, place)) => vec![Placed { value: text.to_owned(), place }],
            None => self.named_list(key, write),
        }
    }

    /// Reads an optional list of strings.
    pub fn list(&self, key: &'static str, write: &str) -> Vec<Placed<String>> {
        self.find(key).map_or_else(Vec::new, |value| self.as_list(key, value, write))
    }

    /// Returns whether the table has `key`, a name that the user chose. Unlike `has`, it does not
    /// mark the key as known.
    pub fn has_name(&self, key: &str) -> bool {
        self.table.get(key).is_some()
    }

    /// Returns whether `key` is absent or holds an empty list.
    pub fn is_empty(&self, key: &str) -> bool {
        let value = self.table.get(key);
        value.is_none_or(|value| value.get_ref().as_array().is_some_and(|list| list.is_empty()))
    }

    fn as_list(&self, key: &str, value: &Spanned<DeValue<'_>>, write: &str) -> Vec<Placed<String>> {
        let Some(array) = value.get_ref().as_array() else {
            self.wrong(key, value, write);
            return Vec::new();
        };
        let mut list = Vec::new();
        for item in array.iter() {
            match item.get_ref().as_str() {
                Some(text) => list.push(Placed { value: text.to_owned(), place: item.span() }),
                None => self.wrong(key, item, write),
            }
        }
        list
    }

    /// Reads an optional list of tables.
    pub fn tables(&self, key: &'static str) -> Vec<Self> {
        let Some(value) = self.find(key) else { return Vec::new() };
        let Some(array) = value.get_ref().as_array() else {
            self.wrong(key, value, "a list of tables, [[…]]");
            return Vec::new();
        };
        array
            .iter()
            .enumerate()
            .filter_map(|(at, item)| self.as_section(&format!("{key}[{at}]"), item))
            .collect()
    }

    /// Reads the list of strings under each of the user-chosen `names`, with its position. Any key
    /// that is in neither `names` nor `beside` is an error.
    pub fn lists_by_name<'n>(
        &self,
        names: impl Iterator<Item = &'n str> + Clone,
        beside: &[&'n str],
    ) -> Vec<(Range<usize>, Vec<Placed<String>>)> {
        for key in self.table.keys() {
            let name: &str = key.get_ref().as_ref();
            if !beside.contains(&name) && !names.clone().any(|known| known == name) {
                let write = match self.nearest(name, names.clone()) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => {
                        let list: Vec<&str> = names.clone().chain(beside.iter().copied()).collect();
                        format!("known here: {}", list.join(", "))
                    }
                };
                self.fault(&key.span(), name, "is not known".to_owned(), &write);
            }
        }
        let write = "a list of texts";
        let list = |name: &str| {
            let found = self.table.get(name);
            let place = found.map_or_else(|| self.place.clone(), Spanned::span);
            let list = found.map_or_else(Vec::new, |value| self.as_list(name, value, write));
            (place, list)
        };
        names.map(list).collect()
    }
}
