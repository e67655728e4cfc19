//! The place of one key in a map, found once for both reading and inserting.

use super::runs::{Position, Runs};

/// A key, and the value that the map may have for it.
#[derive(Debug)]
pub struct Entry<'a, K, V> {
    pub(super) all: &'a mut Runs<(K, V)>,
    pub(super) key: K,
    /// `Err` is where the key would be inserted.
    pub(super) found: Result<Position, Position>,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// The value, which is made first if the key is new.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self.found {
            Ok(position) => &mut self.all.get_mut(position).1,
            Err(position) => &mut self.all.insert(position, (self.key, make())).1,
        }
    }

    /// The value, which is this one if the key is new.
    pub fn or_insert(self, value: V) -> &'a mut V {
        match self.found {
            Ok(position) => &mut self.all.get_mut(position).1,
            Err(position) => &mut self.all.insert(position, (self.key, value)).1,
        }
    }

    /// The value, which is the default if the key is new.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Changes the value, if there is one.
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if let Ok(position) = self.found {
            change(&mut self.all.get_mut(position).1);
        }
        self
    }
}
