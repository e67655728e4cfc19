//! Interning and memoization of kernel values, so that a state in the model check of leases is just
//! a few numbers.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use biplane_model::Moment;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Assigns a number to each distinct value. Numbers start at 1, so 0 can mean "none".
#[derive(Debug)]
pub(crate) struct Interner<T>(RwLock<InternedValues<T>>);

#[derive(Debug)]
struct InternedValues<T> {
    numbers: HashMap<Arc<T>, u32>,
    values: Vec<Arc<T>>,
}

impl<T: Eq + Hash> Interner<T> {
    pub(crate) fn new() -> Self {
        Self(RwLock::new(InternedValues { numbers: HashMap::new(), values: Vec::new() }))
    }

    /// Interns a value and returns its number.
    pub(crate) fn put(&self, value: T) -> u32 {
        let mut kept = self.0.write().expect(POISON);
        if let Some(number) = kept.numbers.get(&value) {
            return *number;
        }
        let value = Arc::new(value);
        kept.values.push(Arc::clone(&value));
        let number =
            u32::try_from(kept.values.len()).expect("four thousand million do not fit in memory");
        kept.numbers.insert(value, number);
        number
    }

    /// Returns the value with this number.
    pub(crate) fn get(&self, number: u32) -> Arc<T> {
        let kept = self.0.read().expect(POISON);
        Arc::clone(&kept.values[number as usize - 1])
    }

    /// Returns the number of distinct values.
    pub(crate) fn len(&self) -> usize {
        self.0.read().expect(POISON).values.len()
    }
}

/// A cache of computed values.
#[derive(Debug)]
pub(crate) struct Memo<K, V>(RwLock<HashMap<K, V>>);

impl<K: Eq + Hash, V: Copy> Memo<K, V> {
    pub(crate) fn new() -> Self {
        Self(RwLock::new(HashMap::new()))
    }

    /// Returns the cached value for `key`, or computes it with `work_out`. The result must depend
    /// only on the key.
    pub(crate) fn get(&self, key: K, work_out: impl FnOnce() -> V) -> V {
        if let Some(known) = self.0.read().expect(POISON).get(&key) {
            return *known;
        }
        let value = work_out();
        self.0.write().expect(POISON).insert(key, value);
        value
    }
}

/// The message for a poisoned lock. A panic while one of these locks is held ends the run.
const POISON: &str = "no other thread has panicked";

/// The current time on every clock of the model. When time passes, all stored times move into the
/// past instead, so that states repeat.
pub(crate) const NOW: Moment = Moment::from_micros(1_000_000_000_000);

/// Numbers from this value up are timestamps. Nothing else in a holder's state or in a member's
/// record of when fencing began is this large.
const MOMENTS: u64 = NOW.as_micros() / 2;

/// Returns `value` with its timestamps moved `by` into the past. They are clamped at `reach` before
/// `NOW`, which makes no difference to code that only checks whether that much time has passed.
pub(crate) fn older<T: Serialize + DeserializeOwned>(
    value: &T,
    by: Duration,
    reach: Duration,
) -> T {
    let micros = |span: Duration| u64::try_from(span.as_micros()).expect("some seconds");
    let mut json = serde_json::to_value(value).expect("it is written as JSON wherever it goes");
    shift(&mut json, micros(by), NOW.as_micros() - micros(reach));
    serde_json::from_value(json).expect("what was just written is read")
}

fn shift(json: &mut Value, by: u64, floor: u64) {
    match json {
        Value::Number(number) => {
            let moment = number.as_u64().filter(|n| (MOMENTS..u64::MAX).contains(n));
            if let Some(moment) = moment {
                *json = Value::from((moment - by).max(floor));
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| shift(item, by, floor)),
        Value::Object(fields) => fields.values_mut().for_each(|field| shift(field, by, floor)),
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}
