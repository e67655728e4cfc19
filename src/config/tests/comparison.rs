//! Tests for `[comparison]` and `calls` in the cluster file.

use biplane_kernel::ledger::Metric;

use super::*;

fn queries(lines: &str) -> Result<Checked, String> {
    check(&format!("{EXAMPLE}\n[comparison.prometheus]\n{lines}\n"))
}

#[test]
fn multi_line_query_is_joined_with_lf_or_crlf() {
    for end in ["\n", "\r\n"] {
        let lines = "endpoints = { east = 'a:1', west = 'b:1' }\nlatency = '''\n  max(\n\tx)\n'''"
            .replace('\n', end);
        let source = queries(&lines).unwrap().cluster.comparison.prometheus.unwrap();
        assert_eq!((source.single(), source.queries[&Metric::Latency].as_str()), (None, "max( x)"));
    }
}

#[test]
fn comparison_errors_have_specific_messages() {
    for (lines, expected) in [
        ("latency = 'x'", "where the queries are sent"),
        (
            "endpoint = 'a:1'\nendpoints = { east = 'a:1', west = 'b:1' }\nlatency = 'x'",
            "cannot be combined",
        ),
        ("endpoint = 'a:1'", "there is no query"),
        ("endpoint = 'a:1'\nfailures = 'x'", "needs `requests`"),
        ("endpoint = 'a:1'\nlatency = '''\n# the median\nx'''", "remove comments"),
        ("endpoint = 'a:1'\nlatency = 'x'\nlabels.servise = 'app'", "did you mean `service`"),
    ] {
        let shown = queries(lines).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
    for (callee, expected) in [("serch", "did you mean `search`"), ("web", "this service itself")] {
        let text = edited("[services.web]", &format!("[services.web]\ncalls = ['{callee}']"));
        assert!(check(&text).unwrap_err().contains(expected), "{callee}");
    }
}
