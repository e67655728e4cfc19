//! A browser, driven over two pipes: each command and each answer is JSON that ends with a zero byte.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};

/// The longest that one answer may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// The browser of this machine, if it has one.
pub fn installed() -> Option<&'static str> {
    let programs = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
    programs.into_iter().find(|path| Path::new(path).exists())
}

/// One tab of a browser of its own. Dropping it ends the browser.
#[derive(Debug)]
pub struct Tab {
    browser: Child,
    commands: ChildStdin,
    answers: Receiver<Value>,
    session: Option<String>,
    last: u64,
    /// What the page has logged as errors.
    errors: Vec<Value>,
    _profile: tempfile::TempDir,
}

impl Tab {
    /// Starts a browser with a window of this size.
    pub fn open(program: &str, width: u32, height: u32) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut browser = Command::new("/bin/sh")
            // The browser reads commands from 3 and answers on 4.
            .args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1", program])
            .args([
                "--headless",
                "--no-sandbox",
                "--disable-gpu",
                "--disable-quic",
                "--no-first-run",
            ])
            .args([
                "--disable-background-networking",
                "--disable-component-update",
                "--disable-sync",
            ])
            .args(["--disable-dev-shm-usage", "--remote-debugging-pipe"])
            .arg(format!("--window-size={width},{height}"))
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .arg("about:blank")
            .env("HOME", profile.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let commands = browser.stdin.take().unwrap();
        let out = BufReader::new(browser.stdout.take().unwrap());
        let (sender, answers) = channel();
        std::thread::spawn(move || {
            for answer in out.split(0).map_while(Result::ok) {
                let Ok(answer) = serde_json::from_slice(&answer) else { continue };
                if sender.send(answer).is_err() {
                    return;
                }
            }
        });
        let (session, errors) = (None, Vec::new());
        let mut tab =
            Self { browser, commands, answers, session, last: 0, errors, _profile: profile };
        let blank = json!({ "url": "about:blank" });
        let target = tab.call("Target.createTarget", blank)["targetId"].clone();
        let attached = json!({ "targetId": target, "flatten": true });
        let session = tab.call("Target.attachToTarget", attached)["sessionId"].clone();
        tab.session = session.as_str().map(str::to_owned);
        tab.call("Page.enable", json!({}));
        let exact =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        tab.call("Emulation.setDeviceMetricsOverride", exact);
        tab
    }

    /// Calls a method and waits for its answer.
    pub fn call(&mut self, method: &str, params: Value) -> Value {
        self.try_call(method, params).unwrap_or_else(|error| panic!("{error}"))
    }

    /// From here on, notes errors of scripts, requests and the content security policy.
    pub fn watch_errors(&mut self) {
        self.call("Log.enable", json!({}));
        self.call("Runtime.enable", json!({}));
    }

    /// The errors since the last call.
    pub fn errors(&mut self) -> Vec<Value> {
        self.value("0");
        std::mem::take(&mut self.errors)
    }

    /// The same as [`Self::call`], for a method that the browser may refuse.
    pub fn try_call(&mut self, method: &str, params: Value) -> Result<Value, String> {
        self.last += 1;
        let mut command = json!({ "id": self.last, "method": method, "params": params });
        if let Some(session) = &self.session {
            command["sessionId"] = json!(session);
        }
        let mut bytes = command.to_string().into_bytes();
        bytes.push(0);
        self.commands.write_all(&bytes).map_err(|error| format!("{method}: {error}"))?;
        loop {
            let answer = self.answers.recv_timeout(PATIENCE);
            let answer = answer.unwrap_or_else(|error| panic!("{method}: {error}"));
            if answer["id"] == self.last {
                let refused = !answer["error"].is_null();
                return if refused {
                    Err(format!("{method}: {answer}"))
                } else {
                    Ok(answer["result"].clone())
                };
            }
            let event = &answer["params"];
            if answer["method"] == "Runtime.exceptionThrown"
                || event["entry"]["level"] == "error"
                || event["type"] == "error"
            {
                self.errors.push(event.clone());
            }
        }
    }

    /// The value of an expression in the page.
    pub fn value(&mut self, expression: &str) -> Value {
        let asked =
            json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let answer = self.call("Runtime.evaluate", asked);
        assert!(answer["exceptionDetails"].is_null(), "{expression}: {answer}");
        answer["result"]["value"].clone()
    }

    /// Goes to a file and waits until its hook stands.
    pub fn load(&mut self, path: &Path) {
        self.load_until(path, "!!window.biplane");
    }

    /// Goes to a file and waits until it is there, and this is true.
    pub fn load_until(&mut self, path: &Path, ready: &str) {
        // The hook of a page from before is no sign of the new one.
        self.call("Page.navigate", json!({ "url": "about:blank" }));
        self.call("Page.navigate", json!({ "url": format!("file://{}", path.display()) }));
        crate::wait::until(PATIENCE, || {
            let there = self.value(&format!("document.readyState === 'complete' && {ready}"));
            if there == json!(true) { Ok(()) } else { Err(format!("not yet {ready}")) }
        });
    }

    fn mouse(&mut self, kind: &str, (x, y): (f64, f64), more: Value) {
        let mut event = json!({ "type": kind, "x": x, "y": y });
        event.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        self.call("Input.dispatchMouseEvent", event);
    }

    /// A click at a place of the window.
    pub fn click(&mut self, at: (f64, f64)) {
        self.mouse("mouseMoved", at, json!({}));
        let left = json!({ "button": "left", "clickCount": 1 });
        self.mouse("mousePressed", at, left.clone());
        self.mouse("mouseReleased", at, left);
    }

    /// A click on an element.
    pub fn click_on(&mut self, id: &str) {
        let place = self.value(&format!(
            "(() => {{ const r = document.getElementById('{id}').getBoundingClientRect(); \
             return [r.left + r.width / 2, r.top + r.height / 2]; }})()"
        ));
        self.click((place[0].as_f64().unwrap(), place[1].as_f64().unwrap()));
    }

    /// A turn of the wheel, away from the hand where it is negative.
    pub fn wheel(&mut self, at: (f64, f64), by: f64) {
        self.mouse("mouseWheel", at, json!({ "deltaX": 0, "deltaY": by }));
    }

    /// Moves the pointer.
    pub fn point(&mut self, at: (f64, f64)) {
        self.mouse("mouseMoved", at, json!({}));
    }

    /// Writes into what has the focus.
    pub fn write(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text }));
    }

    /// Presses a key.
    pub fn key(&mut self, key: &str, code: u32) {
        for kind in ["keyDown", "keyUp"] {
            let mut event = json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code });
            if kind == "keyDown" {
                let text = if key == "Enter" { "\r" } else { key };
                event["text"] = json!(if text.len() == 1 { text } else { "" });
            }
            self.call("Input.dispatchKeyEvent", event);
        }
    }
}

impl Drop for Tab {
    fn drop(&mut self) {
        // A browser that leaves by itself takes its processes with it; a kill is for one that does not.
        let _ = self.commands.write_all(b"{\"id\":0,\"method\":\"Browser.close\"}\0");
        for _ in 0..500 {
            if matches!(self.browser.try_wait(), Ok(Some(_))) {
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        let _ = self.browser.kill();
        let _ = self.browser.wait();
    }
}
