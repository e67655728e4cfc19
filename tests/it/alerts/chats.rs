//! Tests what `notify test` and `config check` say about Teams, DingTalk, WeCom and Feishu. The
//! services are mocks on loopback. `manual::chats` sends them the alarms of a running cluster.

use std::fs;
use std::process::Command;
use std::time::Duration;

use biplane_config::parse_cluster;

use crate::evidence::TestDir;
use crate::process::{BIPLANE, Running};

const KEY: &str = "key-of-the-chat";
const SECRET: &str = "SECret-of-the-chat";
/// Each format, with the path and query of its webhook.
const WEBHOOKS: [(&str, &str); 4] = [
    ("teams", "/workflows/1/triggers/manual/paths/invoke?sv=1.0&sig=${token}"),
    ("dingtalk", "/robot/send?access_token=${token}"),
    ("wecom", "/cgi-bin/webhook/send?key=${token}"),
    ("feishu", "/open-apis/bot/v2/hook/${token}"),
];

/// The files of a cluster with the receiver `chat`. No controller runs.
struct Files {
    dir: TestDir,
    cluster: String,
    node: String,
}

impl Files {
    fn new() -> Self {
        let dir = TestDir::new();
        let mut files = Self { dir, cluster: String::new(), node: String::new() };
        assert!(files.run(&["init", "prod"]).0);
        (files.cluster, files.node) =
            (files.read("prod/cluster.toml"), files.read("prod/a/controller.toml"));
        files
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).unwrap();
    }

    /// Sets the receiver's URL, its other settings in the cluster file, and its secret.
    fn receiver(&self, url: &str, settings: &str, secret: Option<&str>) {
        let table = format!("\n[notify.chat]\nwebhook = '{url}'\n{settings}\n");
        self.write("prod/cluster.toml", &(self.cluster.clone() + &table));
        self.write("prod/a/token", KEY);
        self.write("prod/a/secret", secret.unwrap_or_default());
        let token = if url.contains("${token}") { "token = 'token'" } else { "" };
        let secret = secret.map_or("", |_| "secret = 'secret'");
        self.write(
            "prod/a/controller.toml",
            &format!("{}\n[notify.chat]\n{token}\n{secret}\n", self.node),
        );
    }

    /// Returns whether the command succeeded, and its output on one line.
    fn run(&self, args: &[&str]) -> (bool, String) {
        let ended = Command::new(BIPLANE).args(args).current_dir(&self.dir).output().unwrap();
        let output =
            String::from_utf8_lossy(&ended.stdout) + String::from_utf8_lossy(&ended.stderr);
        (ended.status.success(), output.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn test(&self) -> (bool, String) {
        self.run(&["notify", "test", "chat", "--controller", "prod/a/controller.toml"])
    }

    /// Starts the mock, and returns it with the start of its URLs.
    fn start_mock(&self) -> (Running, String) {
        let script = super::path("tests/it/alerts/chats.py");
        let mut mock =
            Running::start(Command::new("python3").args([&*script, "0"]).current_dir(&self.dir));
        let line = mock.wait_for_line("port ", Duration::from_secs(60));
        (mock, format!("http://127.0.0.1:{}", line.rsplit(' ').next().unwrap()))
    }
}

#[test]
#[ignore = "needs python3"]
fn each_chat_accepts_its_format_and_signature() {
    let files = Files::new();
    let (_mock, host) = files.start_mock();
    for (format, path) in WEBHOOKS {
        let pasted = format!("\u{feff}{SECRET}\r\n");
        files.receiver(&format!("{host}{path}"), &format!("format = '{format}'"), Some(&pasted));
        let (passed, output) = files.test();
        assert!(passed && output.contains(&format!("in the format {format}")), "{output}");
        let chat = files.read(&format!("{format}.chat"));
        assert!(chat.contains("] Alarm: this is a test") && chat.contains("] Over: "), "{chat}");
    }
}

#[test]
#[ignore = "needs python3"]
fn refusal_fails_the_test_and_shows_neither_key_nor_signature() {
    let files = Files::new();
    let (_mock, host) = files.start_mock();
    for ((format, path), code) in WEBHOOKS.into_iter().zip(["401", "300005", "93000", "19001"]) {
        let url = format!("{host}{}", path.replace("${token}", "wrong%2Bkey"));
        files.receiver(&url, &format!("format = '{format}'"), Some(SECRET));
        let (passed, output) = files.test();
        assert!(!passed && output.contains(code) && output.contains("***"), "{output}");
        assert!(!output.contains("wrong"), "{output}");
    }
    for (format, path) in [WEBHOOKS[1], WEBHOOKS[3]] {
        let other = Some("the secret of another bot");
        files.receiver(&format!("{host}{path}"), &format!("format = '{format}'"), other);
        let (passed, output) = files.test();
        assert!(!passed && output.contains("match") && output.contains("***"), "{output}");
    }
}

#[test]
#[ignore = "needs python3"]
fn template_is_signed_and_its_answer_is_read() {
    let files = Files::new();
    let (_mock, host) = files.start_mock();
    let template = r#"template = '{"msgtype": "markdown", "markdown": {"content": "${phase}"}}'"#;
    files.receiver(&format!("{host}{}", WEBHOOKS[1].1), template, Some(SECRET));
    assert!(files.test().0);
    assert_eq!(files.read("dingtalk.chat"), "raised\ncleared\n");
    let long = format!(r#"{{"errmsg":"{}","errcode":430102}}"#, "x".repeat(2_000));
    for (answer, shown) in [
        (
            r#"{"errcode":310000,"errmsg":"no keyword"}"#,
            "refuses the message: code 310000 no keyword",
        ),
        (r#"{"errcode":410100}"#, "asks to send later: code 410100"),
        (&long, "code 430102"),
    ] {
        files.write("dingtalk.next", answer);
        let (passed, output) = files.test();
        assert!(!passed && output.contains(shown), "{output}");
    }
}

#[test]
#[ignore = "needs python3"]
fn login_page_is_no_confirmation() {
    let files = Files::new();
    let (_mock, host) = files.start_mock();
    files.receiver(&format!("{host}/relay?key=${{token}}"), "format = 'wecom'", None);
    files.write("wecom.next", "<html>Please log in</html>");
    let (passed, output) = files.test();
    assert!(!passed && output.contains("without a code of WeCom: <html>Please log in"), "{output}");
}

/// `config check` connects to no receiver, so these addresses are never contacted.
#[test]
fn config_check_names_settings_that_do_not_work_as_they_seem() {
    let files = Files::new();
    let hosts =
        ["a.api.powerplatform.com", "oapi.dingtalk.com", "qyapi.weixin.qq.com", "open.feishu.cn"];
    let [teams, dingtalk, wecom, feishu] =
        std::array::from_fn(|at| format!("https://{}{}", hosts[at], WEBHOOKS[at].1));
    let check = |file| files.run(&["config", "check", file]).1;
    for (url, settings, secret) in [
        (&teams, "format = 'teams'", None),
        // A workflow that reads Biplane's own JSON.
        (&teams, "", Some(SECRET)),
        (&dingtalk, "", Some(SECRET)),
        (&wecom, "", None),
        (&feishu, "", None),
    ] {
        files.receiver(url, settings, secret);
        let output = check("prod/cluster.toml") + &check("prod/a/controller.toml");
        assert!(!output.contains("notify"), "{output}");
    }
    for (url, settings, secret, shown) in [
        (&teams, "", None, "for Teams, write format"),
        (&wecom, "", Some(SECRET), "checks no signature"),
        (&wecom, "alive = '1m'", None, "WeCom gets no heartbeats"),
        (&feishu, "template = '{}'", Some(SECRET), "${sign}\" to the template"),
        (&feishu, "template = '${sign}'", None, "secret`: is missing"),
        (&dingtalk.replace("${token}", KEY), "", None, "write ${token} in its place"),
        (&dingtalk.replace("oapi.", "private."), "", None, "write format = \"dingtalk\""),
    ] {
        files.receiver(url, settings, secret);
        let output = check("prod/cluster.toml") + &check("prod/a/controller.toml");
        assert!(output.contains(shown) && !output.contains(KEY), "{shown}: {output}");
    }
}

#[test]
fn only_new_words_in_the_cluster_file_need_ruleset_12() {
    let files = Files::new();
    for (settings, needs) in [
        ("", false),
        ("template = '${text}'", false),
        ("format = 'slack'", false),
        ("format = 'lark'", true),
        ("format = 'teams'", true),
        ("template = '${sign}'", true),
    ] {
        files.receiver("https://open.feishu.cn/open-apis/bot/v2/hook/x", settings, None);
        let cluster = parse_cluster("file", &files.read("prod/cluster.toml")).unwrap().cluster;
        assert_eq!(cluster.needs_ruleset() == 12, needs, "{settings}");
    }
}
