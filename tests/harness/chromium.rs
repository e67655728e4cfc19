//! Drives a headless Chromium over the DevTools protocol. Commands and responses are NUL-terminated
//! JSON messages on two pipes.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};

/// Timeout for a response from the browser, and for a page to load.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the path of an installed browser, if there is one.
pub fn installed() -> Option<&'static str> {
    let programs = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];
    programs.into_iter().find(|path| Path::new(path).exists())
}

/// A tab in a dedicated browser process. Dropping it closes the browser.
#[derive(Debug)]
pub struct Tab {
    browser: Child,
    commands: ChildStdin,
    answers: Receiver<Value>,
    session: Option<String>,
    last: u64,
    /// The errors that the page has logged.
    errors: Vec<Value>,
    _profile: tempfile::TempDir,
}

impl Tab {
    /// Starts a browser with a window of this size.
    pub fn open(program: &str, width: u32, height: u32) -> Self {
        let profile = tempfile::tempdir().unwrap();
        let mut browser = Command::new("/bin/sh")
            // The browser reads commands from descriptor 3 and writes responses to descriptor 4.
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

    /// Calls a DevTools method and returns its result. Panics if the browser returns an error.
    pub fn call(&mut self, method: &str, params: Value) -> Value {
        self.try_call(method, params).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts recording errors from scripts, requests and the content security policy.
    pub fn watch_errors(&mut self) {
        self.call("Log.enable", json!({}));
        self.call("Runtime.enable", json!({}));
    }

    /// Returns the errors since the last call.
    pub fn errors(&mut self) -> Vec<Value> {
        self.value("0");
        std::mem::take(&mut self.errors)
    }

    /// Like [`Self::call`], but returns the browser's error instead of panicking.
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
            let answer = self.answers.recv_timeout(RESPONSE_TIMEOUT);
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

    /// Evaluates a JavaScript expression in the page and returns its value.
    pub fn value(&mut self, expression: &str) -> Value {
        let asked =
            json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let answer = self.call("Runtime.evaluate", asked);
        assert!(answer["exceptionDetails"].is_null(), "{expression}: {answer}");
        answer["result"]["value"].clone()
    }

    /// Opens a file and waits until the page has defined its test hook, `window.biplane`.
    pub fn load(&mut self, path: &Path) {
        self.load_until(path, "!!window.biplane");
    }

    /// Opens a file and waits until it has loaded and the expression `ready` is true.
    pub fn load_until(&mut self, path: &Path, ready: &str) {
        // Load a blank page first, so that the previous page cannot satisfy `ready`.
        self.call("Page.navigate", json!({ "url": "about:blank" }));
        self.call("Page.navigate", json!({ "url": format!("file://{}", path.display()) }));
        crate::wait::until(RESPONSE_TIMEOUT, || {
            let there = self.value(&format!("document.readyState === 'complete' && {ready}"));
            if there == json!(true) { Ok(()) } else { Err(format!("not yet {ready}")) }
        });
    }

    fn mouse(&mut self, kind: &str, (x, y): (f64, f64), more: Value) {
        let mut event = json!({ "type": kind, "x": x, "y": y });
        event.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        self.call("Input.dispatchMouseEvent", event);
    }

    /// Clicks at a position in the window.
    pub fn click(&mut self, at: (f64, f64)) {
        self.mouse("mouseMoved", at, json!({}));
        let left = json!({ "button": "left", "clickCount": 1 });
        self.mouse("mousePressed", at, left.clone());
        self.mouse("mouseReleased", at, left);
    }

    /// Clicks the centre of the element with this id.
    pub fn click_on(&mut self, id: &str) {
        let place = self.value(&format!(
            "(() => {{ const r = document.getElementById('{id}').getBoundingClientRect(); \
             return [r.left + r.width / 2, r.top + r.height / 2]; }})()"
        ));
        self.click((place[0].as_f64().unwrap(), place[1].as_f64().unwrap()));
    }

    /// Turns the mouse wheel. A negative `by` scrolls up.
    pub fn wheel(&mut self, at: (f64, f64), by: f64) {
        self.mouse("mouseWheel", at, json!({ "deltaX": 0, "deltaY": by }));
    }

    /// Moves the pointer.
    pub fn point(&mut self, at: (f64, f64)) {
        self.mouse("mouseMoved", at, json!({}));
    }

    /// Types text into the focused element.
    pub fn write(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text }));
    }

    /// Presses and releases a key.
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
        // A clean shutdown also ends the browser's child processes. Kill the browser only if it
        // does not exit.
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
