//! Drives the console as a person would: it finds elements by their text, and uses real clicks and
//! key presses.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use biplane_harness::chromium::{self, Tab};
use serde_json::{Value, json};

use crate::process::until;

const PAGE_TIMEOUT: Duration = Duration::from_secs(40);
pub(crate) const DESKTOP: (u32, u32) = (1280, 860);
pub(crate) const PHONE: (u32, u32) = (390, 844);

/// A JavaScript function that finds the first link or enabled button with the given text. If a
/// dialog is open, it searches only the dialog.
const FIND: &str = "words => [...(document.querySelector('dialog[open]') ?? document).querySelectorAll('a, summary, button:enabled')]
    .find(it => it.textContent === words || it.ariaLabel === words)";

#[derive(Debug)]
pub(crate) struct Page(pub(crate) Tab);

impl Page {
    /// Starts a browser that accepts any certificate.
    pub(crate) fn open(size: (u32, u32)) -> Self {
        let program = chromium::installed().expect("this test needs chromium");
        let mut tab = Tab::open(program, size.0, size.1);
        tab.call("Security.setIgnoreCertificateErrors", json!({ "ignore": true }));
        tab.call("Emulation.setFocusEmulationEnabled", json!({ "enabled": true }));
        tab.watch_errors();
        Self(tab)
    }

    pub(crate) fn visit(&mut self, url: &str) {
        self.0.call("Page.navigate", json!({ "url": url }));
    }

    /// Opens a controller's console, and logs in with the keyboard.
    pub(crate) fn log_in(&mut self, controller: SocketAddr, token: &str) {
        self.visit(&format!("https://{controller}/"));
        self.fill("token", token);
        self.0.key("Enter", 13);
        self.shows("Logged in as");
    }

    /// Navigates to a page (view) of the console, and waits until it has loaded and shows `text`.
    pub(crate) fn view(&mut self, address: &str, text: &str) {
        self.0.value(&format!("location.hash = {}", json!(format!("#/{address}"))));
        self.wait_until(&format!(
            "(text => text.includes({}) && !text.includes('Loading…'))(document.body.innerText)",
            json!(text)
        ));
    }

    /// Waits until a JavaScript expression is true.
    pub(crate) fn wait_until(&mut self, expression: &str) {
        let asked = json!({ "expression": format!("({expression}) ? true : document.body?.innerText"), "returnByValue": true });
        until(PAGE_TIMEOUT, || {
            // Evaluation fails during a navigation, and is then retried.
            let seen = self.0.try_call("Runtime.evaluate", asked.clone())?;
            match &seen["result"]["value"] {
                Value::Bool(true) => Ok(()),
                text => Err(format!("not {expression}:\n{}", text.as_str().unwrap_or_default())),
            }
        });
    }

    pub(crate) fn shows(&mut self, text: &str) {
        self.wait_until(&format!("document.body.innerText.includes({})", json!(text)));
    }

    /// Clicks a link or a button. If the element moves away from the pointer, the stray click is
    /// suppressed and the click is retried.
    pub(crate) fn press(&mut self, words: &str) {
        let find = format!("({FIND})({})", json!(words));
        until(PAGE_TIMEOUT, || {
            self.wait_until(&find);
            let place = self.0.value(&format!(
                "(it => {{
                    if (!it) return null;
                    it.scrollIntoView({{ block: 'center' }});
                    window.hit = false;
                    removeEventListener('click', window.guard, true);
                    window.guard = event => {{
                        window.hit = it.contains(event.target);
                        if (!hit) event.preventDefault(), event.stopPropagation();
                    }};
                    addEventListener('click', guard, {{ capture: true, once: true }});
                    const box = it.getClientRects()[0];
                    return [box.x + box.width / 2, box.y + box.height / 2];
                }})({find})"
            ));
            self.0.click(place[0].as_f64().zip(place[1].as_f64()).ok_or("it is gone")?);
            // Evaluation may fail, because a link may have replaced the page.
            let hit = self.0.try_call("Runtime.evaluate", json!({ "expression": "window.hit" }));
            let missed = hit.is_ok_and(|hit| hit["result"]["value"] == false);
            if missed { Err(format!("the click missed {words}")) } else { Ok(()) }
        });
    }

    /// Presses Tab until the link or button with the text `words` has the focus, and then presses
    /// Enter.
    pub(crate) fn tab_to(&mut self, words: &str) {
        let find = format!("({FIND})({})", json!(words));
        self.wait_until(&find);
        until(PAGE_TIMEOUT, || {
            self.0.key("Tab", 9);
            let there = self.0.value(&format!("document.activeElement === {find}"));
            if there == true { Ok(()) } else { Err(format!("Tab does not reach {words}")) }
        });
        let ring = self.0.value("getComputedStyle(document.activeElement).outlineStyle");
        assert_eq!(ring, "solid", "the focus on {words} is visible");
        self.0.key("Enter", 13);
    }

    /// Replaces the text of a field. For a `select`, types the first letters of the option.
    pub(crate) fn fill(&mut self, name: &str, text: &str) {
        let field = format!(
            "(document.querySelector('dialog[open]') ?? document).querySelector('[name={name}], {name}')"
        );
        self.wait_until(&field);
        if self.0.value(&format!("(it => (it.focus(), it.select?.(), it.tagName))({field})"))
            == "SELECT"
        {
            text.chars().for_each(|letter| self.0.key(&letter.to_string(), 0));
        } else {
            self.0.write(text);
        }
    }

    /// Returns the labels of the enabled buttons that would change something. Each of them opens a
    /// dialog, so its label ends in `…`.
    pub(crate) fn enabled_actions(&mut self) -> Vec<String> {
        let all = "[...document.querySelectorAll('button:enabled')].map(it => it.textContent).filter(it => it.endsWith('…'))";
        serde_json::from_value(self.0.value(all)).unwrap()
    }

    /// Returns the visible text of each element that matches `selector`. Line breaks become blanks.
    pub(crate) fn texts(&mut self, selector: &str) -> Vec<String> {
        let all = format!("[...document.querySelectorAll({})]", json!(selector));
        let texts = self.0.value(&format!("{all}.map(it => it.innerText.replace(/\\s+/g, ' '))"));
        serde_json::from_value(texts).unwrap()
    }

    /// Opens the folded parts of the page, except the tables of charts.
    pub(crate) fn unfold(&mut self) {
        let folded = "document.querySelectorAll('main details:not(.charts *)')";
        self.0.value(&format!("{folded}.forEach(it => it.open = true), 0"));
    }

    pub(crate) fn resize(&mut self, (width, height): (u32, u32), scheme: &str) {
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.0.call("Emulation.setDeviceMetricsOverride", size);
        let features = json!([{ "name": "prefers-color-scheme", "value": scheme }]);
        self.0.call("Emulation.setEmulatedMedia", json!({ "features": features }));
    }

    /// Asserts that nothing scrolls sideways, and that axe-core finds no violation of WCAG 2.2 AA.
    pub(crate) fn is_accessible(&mut self, what: &str) {
        let wider = "[document.documentElement, ...document.querySelectorAll('dialog')].map(it => it.scrollWidth - it.clientWidth)";
        let wider = self.0.value(&format!("Math.max(...{wider})"));
        assert_eq!(wider, 0, "{what} scrolls sideways");
        let axe = std::env::var_os("BIPLANE_AXE").expect("this test needs BIPLANE_AXE=axe.min.js");
        if self.0.value("!window.axe") == true {
            self.0.value(&(std::fs::read_to_string(axe).unwrap() + ";0"));
        }
        let found = self.0.value(
            "(scrollTo(0, 0), axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'], resultTypes: ['violations'] }))
                .then(({ violations, passes }) => [passes.length, violations.map(it => [it.id, it.nodes.map(node => node.html)])])",
        );
        assert!(found[0].as_u64() > Some(5) && found[1] == json!([]), "{what}: {found}");
    }

    /// Takes a screenshot for the documentation, and compares its size with the committed one. With
    /// `REWRITE` set, replaces the committed one.
    pub(crate) fn picture(&mut self, name: &str) {
        let data =
            self.0.call("Page.captureScreenshot", json!({ "format": "png" }))["data"].clone();
        let bytes = self.0.value(&format!("[...atob({data})].map(it => it.charCodeAt())"));
        let bytes: Vec<u8> = serde_json::from_value(bytes).unwrap();
        assert!(bytes.starts_with(b"\x89PNG") && bytes.len() > 10_000, "{name} shows nothing");
        let committed =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("docs/images/{name}.png"));
        if std::env::var_os("REWRITE").is_some() {
            std::fs::write(&committed, &bytes).unwrap();
        }
        // Bytes 16 to 24 of a PNG file are its width and height.
        assert_eq!(std::fs::read(committed).unwrap()[16..24], bytes[16..24], "{name}");
    }

    /// Asserts that the browser has logged no error. Failed requests are ignored if `expected` is
    /// true.
    pub(crate) fn logged_no_error(&mut self, expected: bool) {
        let mut errors = self.0.errors();
        errors.retain(|error| !(expected && error["entry"]["source"] == "network"));
        // Put the URL first, because test summaries truncate long lines.
        let lines: Vec<_> =
            errors.iter().map(|it| format!("{} {it}", it["entry"]["url"])).collect();
        assert!(lines.is_empty(), "the browser logged errors:\n{}", lines.join("\n"));
    }
}
