//! Tests the reader's limits at their last valid value and one beyond.

use super::super::reader::{FAULTS, Reader};

#[test]
fn errors_over_the_limit_are_counted_but_not_stored() {
    for count in [FAULTS, FAULTS + 1] {
        let text: String = (0..count).map(|n| format!("k{n} = {n}\n")).collect();
        let faults = Reader::read("f", &text, |_| Some(())).expect_err("nobody knows these keys");
        assert_eq!((faults.list().len(), faults.count()), (FAULTS, count));
    }
}
