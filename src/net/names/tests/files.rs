//! Tests of loading and reloading `hosts` and `resolv.conf`.

use super::super::limits;
use super::*;

#[tokio::test]
async fn hosts_file_takes_precedence_for_both_families() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| Reply::Silence);
    let etc = Etc::new("192.0.2.1 four\n2001:db8::6 six.test\n", &nameservers(1));
    let names = etc.names(port);
    assert_eq!(found(&names, "four").await, "192.0.2.1");
    assert_eq!(found(&names, "six.test").await, "2001:db8::6");
    assert_eq!(found(&names, "six.test.").await, "2001:db8::6");
    assert_eq!(*server.asked.lock().unwrap(), []);
    // Without either file, the local machine is queried, where nothing listens on this port.
    let etc = Etc::new("", "");
    for file in ["hosts", "resolv.conf"] {
        std::fs::remove_file(etc.path(file)).unwrap();
    }
    let output = found(&etc.names(port), "web.test").await;
    assert!(output.starts_with("unknown: 127.0.0.1: "), "{output}");
}

#[tokio::test]
async fn hosts_and_resolv_conf_are_reloaded_on_change() {
    let (port, [first, second]) = servers().await;
    first.reply(|_, _| is("192.0.2.1"));
    second.reply(|_, _| is("192.0.2.2"));
    let etc = Etc::new("127.0.0.1 localhost\n", "nameserver 127.0.0.2\n");
    let names = etc.names(port);
    until_found(&names, "web.test", "192.0.2.1").await;
    etc.write("resolv.conf", "nameserver 127.0.0.3\n");
    until_found(&names, "web.test", "192.0.2.2").await;
    etc.replace("resolv.conf", "nameserver 127.0.0.2\n");
    until_found(&names, "web.test", "192.0.2.1").await;
    etc.write("hosts", "127.0.0.1 localhost\n192.0.2.7 web.test\n");
    until_found(&names, "web.test", "192.0.2.7").await;
    // A change that keeps the file's length.
    etc.write("hosts", "127.0.0.1 localhost\n192.0.2.8 web.test\n");
    until_found(&names, "web.test", "192.0.2.8").await;
    etc.replace("hosts", "127.0.0.1 localhost\n192.0.2.9 web.test\n");
    until_found(&names, "web.test", "192.0.2.9").await;
    std::fs::remove_file(etc.path("hosts")).unwrap();
    until_found(&names, "web.test", "192.0.2.1").await;
}

#[tokio::test]
async fn lines_beyond_file_size_limit_are_ignored() {
    let line = "192.0.2.1 last.test\n";
    let most = usize::try_from(limits::FILE_BYTES).unwrap();
    for (length, whole) in [(most, true), (most + 1, false)] {
        let text = "#".repeat(length - line.len() - 1) + "\n" + line;
        assert_eq!(text.len(), length);
        let etc = Etc::new(&text, "nameserver 127.0.0.9\n");
        let output = found(&etc.names(1), "last.test").await;
        assert_eq!(output == "192.0.2.1", whole, "{output}");
    }
}
