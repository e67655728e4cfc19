//! Lists in a section.

use std::ops::Range;

use biplane_kernel::domain::nearest;
use toml::Spanned;
use toml::de::DeValue;

use super::{Placed, Section};

impl Section<'_> {
    /// The list of texts under a name that [`Self::keys`] gave.
    pub(crate) fn named_list(&self, key: &Placed<String>, write: &str) -> Vec<Placed<String>> {
        match self.table.get(key.value.as_str()) {
            Some(value) => self.as_list(&key.value, value, write),
            None => Vec::new(),
        }
    }

    /// The same, where a single text may stand for a list of one.
    pub(crate) fn named_texts(&self, key: &Placed<String>, write: &str) -> Vec<Placed<String>> {
        let value = self.table.get(key.value.as_str());
        match value.and_then(|value| Some((value.get_ref().as_str()?, value.span()))) {
            Some((text, place)) => vec![Placed { value: text.to_owned(), place }],
            None => self.named_list(key, write),
        }
    }

    /// A list of texts, if it is there.
    pub(crate) fn list(&self, key: &'static str, write: &str) -> Vec<Placed<String>> {
        self.find(key).map_or_else(Vec::new, |value| self.as_list(key, value, write))
    }

    /// Whether the table has a key that is a name from the file.
    pub(crate) fn has_name(&self, key: &str) -> bool {
        self.table.get(key).is_some()
    }

    /// Whether nothing stands under a key: it is absent, or its list has no items.
    pub(crate) fn is_empty(&self, key: &str) -> bool {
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

    /// A list of tables, if it is there.
    pub(crate) fn tables(&self, key: &'static str) -> Vec<Self> {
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

    /// Lists of texts under names that are known only from the file; other keys than these and `beside` are
    /// faults. Each comes with its place.
    pub(crate) fn lists_by_name<'n>(
        &self,
        names: impl Iterator<Item = &'n str> + Clone,
        beside: &[&'n str],
    ) -> Vec<(Range<usize>, Vec<Placed<String>>)> {
        for key in self.table.keys() {
            let name: &str = key.get_ref().as_ref();
            if !beside.contains(&name) && !names.clone().any(|known| known == name) {
                let write = match nearest(name, names.clone()) {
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
