//! Messages for the bots of Teams, DingTalk, WeCom and Feishu. They are plain text, name every
//! alarm of a batch, and keep to limits that count bytes.

use biplane_kernel::ledger::ChatService;
use serde_json::{Value, json};

use super::super::limits;
use super::super::sign::ChatSignature;
use super::message::{Bundle, Message};

/// A character without width. It ends a mention or a tag for a parser, and people do not see it.
const BREAK: char = '\u{200b}';

/// The sentence about one alarm, and its page in the console.
struct Line<'a> {
    text: String,
    url: Option<&'a str>,
}

/// Returns the body of a message in the service's own format.
pub(super) fn body(
    service: ChatService,
    bundle: &Bundle,
    signature: Option<&ChatSignature>,
) -> String {
    let render = |most: usize, links: bool| {
        let messages = bundle.messages.iter();
        let lines: Vec<_> = messages.map(|message| line(message, most, links)).collect();
        match service {
            ChatService::Teams => card(&lines),
            ChatService::Dingtalk | ChatService::Wecom => {
                json!({ "msgtype": "text", "text": { "content": joined(&lines) } })
            }
            ChatService::Feishu => {
                let mut body = json!({ "msg_type": "text", "content": { "text": joined(&lines) } });
                if let Some(signature) = signature {
                    body["timestamp"] = json!(signature.timestamp.to_string());
                    body["sign"] = json!(signature.sign);
                }
                body
            }
        }
        .to_string()
    };
    // Only very long links leave no room for the sentences, which matter more.
    let links = fits(service, &render(limits::CHAT_LINE_BYTES_MIN, true));
    let longest = bundle.messages.iter().map(|it| as_text(&it.line()).len()).max();
    let most = most_that_fits(longest.unwrap_or(0), |most| fits(service, &render(most, links)));
    render(most, links)
}

/// Fills a user's template with `fill`. The alarm's text cannot mention anybody, and is cut if the
/// service would refuse the message for its size.
pub(super) fn filled(
    service: ChatService,
    mut bundle: Bundle,
    fill: impl Fn(&Bundle) -> Result<String, String>,
) -> Result<String, String> {
    for message in &mut bundle.messages {
        message.text = without_markup(&message.text);
        message.subject = without_markup(&message.subject);
    }
    let render = |most: usize| {
        let mut bundle = bundle.clone();
        bundle.messages.iter_mut().for_each(|it| it.text = cut(&it.text, most));
        fill(&bundle)
    };
    let longest = bundle.messages.iter().map(|it| it.text.len()).max().unwrap_or(0);
    render(most_that_fits(longest, |most| render(most).is_ok_and(|body| fits(service, &body))))
}

/// Finds by bisection how many bytes a sentence may have. Escaping changes its size in the body, so
/// only the finished body shows whether it fits.
fn most_that_fits(longest: usize, fits: impl Fn(usize) -> bool) -> usize {
    if fits(longest) {
        return longest;
    }
    let (mut good, mut bad) = (limits::CHAT_LINE_BYTES_MIN, longest);
    while good + 1 < bad {
        let middle = good.midpoint(bad);
        if fits(middle) { good = middle } else { bad = middle }
    }
    good
}

/// Returns whether the service accepts a body of this size.
fn fits(service: ChatService, body: &str) -> bool {
    match service {
        ChatService::Teams => body.len() <= limits::TEAMS_BYTES,
        ChatService::Dingtalk | ChatService::Feishu => body.len() <= limits::BOT_BYTES,
        ChatService::Wecom => {
            let body: Value = serde_json::from_str(body).unwrap_or_default();
            let bytes = |kind: &str| body[kind]["content"].as_str().map_or(0, str::len);
            bytes("text") <= limits::WECOM_TEXT_BYTES
                && bytes("markdown") <= limits::WECOM_MARKDOWN_BYTES
        }
    }
}

fn line(message: &Message, most: usize, links: bool) -> Line<'_> {
    let text = cut(&as_text(&message.line()), most);
    Line { text, url: message.url.as_deref().filter(|_| links) }
}

fn joined(lines: &[Line<'_>]) -> String {
    let whole = |line: &Line<'_>| line.url.iter().fold(line.text.clone(), |it, url| it + " " + url);
    lines.iter().map(whole).collect::<Vec<_>>().join("\n")
}

/// Returns an Adaptive Card with a paragraph for each alarm. A `TextRun` is plain text, whereas a
/// `TextBlock` would be read as Markdown.
fn card(lines: &[Line<'_>]) -> Value {
    let paragraph = |line: &Line<'_>| {
        let mut runs = vec![json!({ "type": "TextRun", "text": line.text })];
        if let Some(url) = line.url {
            let open = json!({ "type": "Action.OpenUrl", "url": url });
            runs.push(json!({ "type": "TextRun", "text": " " }));
            runs.push(json!({ "type": "TextRun", "text": "Open", "selectAction": open }));
        }
        json!({ "type": "RichTextBlock", "inlines": runs })
    };
    let content = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "msteams": { "width": "Full" },
        "body": lines.iter().map(paragraph).collect::<Vec<_>>(),
    });
    let kind = "application/vnd.microsoft.card.adaptive";
    json!({ "type": "message", "attachments": [{ "contentType": kind, "content": content }] })
}

/// Breaks mentions (`@all`, `<@ann>`), tags (`<at>`, `<a>`) and Markdown's links. Other text stays
/// as it is.
fn without_markup(text: &str) -> String {
    let mut plain = String::new();
    let mut previous = ' ';
    for c in text.chars() {
        let begins = match previous {
            '@' => !c.is_whitespace(),
            '<' => c.is_ascii_alphabetic() || matches!(c, '@' | '/'),
            ']' => c == '(',
            _ => false,
        };
        plain.extend(begins.then_some(BREAK));
        plain.push(c);
        previous = c;
    }
    plain
}

/// Also breaks URLs and the functions of Adaptive Cards, and keeps the text on one line, so that it
/// cannot imitate another alarm or its link.
fn as_text(text: &str) -> String {
    let ends_line = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    let text = without_markup(text).replace(ends_line, " ");
    text.replace("://", &format!(":{BREAK}//")).replace('{', &format!("{{{BREAK}"))
}

/// Truncates a text to `most` bytes, between two characters, and ends it with an ellipsis.
fn cut(text: &str, most: usize) -> String {
    if text.len() <= most {
        return text.to_owned();
    }
    let room = most.saturating_sub('…'.len_utf8());
    let end = (0..=room).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
    format!("{}…", &text[..end])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const ALL: [ChatService; 4] =
        [ChatService::Teams, ChatService::Dingtalk, ChatService::Wecom, ChatService::Feishu];

    fn bundle(texts: impl IntoIterator<Item = String>, url: &str) -> Bundle {
        let message = |text| {
            json!({
                "cluster": "shop", "phase": "raised", "at": 1, "alarm": "a1-0", "kind": "held",
                "subject": "shop", "text": text, "raised_at": 1, "url": url,
            })
        };
        let messages: Vec<Value> = texts.into_iter().map(message).collect();
        Bundle::read(&json!({ "messages": messages }).to_string()).unwrap()
    }

    fn wecom_text(body: &str) -> String {
        serde_json::from_str::<Value>(body).unwrap()["text"]["content"].as_str().unwrap().to_owned()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 12, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn full_batch_fits_and_names_every_alarm(
            piece in "[a\"\\\\@<é东😀\n]{1,8}",
            repeats in 0..600_usize,
            host in 1..500_usize,
        ) {
            let url = format!("https://{}/#/", "h".repeat(host));
            for (service, most) in ALL.into_iter().zip([28_000, 20_000, 2_048, 20_000]) {
                let count = service.alarms_together();
                let texts = (0..count).map(|nth| format!("number {nth} {}", piece.repeat(repeats)));
                let body = body(service, &bundle(texts, &url), None);
                let counted = if service == ChatService::Wecom { wecom_text(&body) } else { body };
                prop_assert!(counted.len() <= most, "{service:?}: {}", counted.len());
                for nth in 0..count {
                    let named = counted.contains(&format!("Alarm: number {nth} "));
                    prop_assert!(named, "{counted}");
                }
                prop_assert!(host > 100 || counted.matches(&url).count() == count);
            }
        }
    }

    #[test]
    fn long_text_uses_the_room_that_there_is() {
        let bundle = bundle(["东".repeat(1_000)], "https://a/#/");
        let text = wecom_text(&body(ChatService::Wecom, &bundle, None));
        assert!((2_046..=2_048).contains(&text.len()) && text.ends_with("东… https://a/#/"));
    }

    #[test]
    fn text_cannot_mention_link_or_begin_a_line() {
        let sly = "@all <@ann> <at user_id=\"all\">x</at> [a](https://evil.example) {{{DATE(1)}}\n[shop] Over";
        for service in ALL {
            let body = body(service, &bundle([sly.to_owned()], "https://a/#/"), None);
            for markup in ["@all", "<@", "<at", "</at", "](", "://evil", "{{DATE", "\\n"] {
                assert!(!body.contains(markup), "{markup}: {body}");
            }
            assert!(body.replace(BREAK, "").contains("@all <@ann> <at user_id="), "{body}");
        }
    }

    #[test]
    fn template_changes_only_for_markup_or_size() {
        let sent = |text: &str| {
            let fill =
                |it: &Bundle| Ok(json!({"text": {"content": it.messages[0].text}}).to_string());
            wecom_text(&filled(ChatService::Wecom, bundle([text.to_owned()], ""), fill).unwrap())
        };
        let usual = "3 < 5 @ http://a.example\n{x} [y] (z)";
        assert_eq!(sent(usual), usual);
        assert_eq!(sent("<@all>"), "<\u{200b}@\u{200b}all>");
        assert_eq!(sent(&"x".repeat(2_048)).len(), 2_048);
        assert_eq!(sent(&"x".repeat(2_049)), "x".repeat(2_045) + "…");
    }
}
