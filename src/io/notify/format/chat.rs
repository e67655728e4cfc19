//! Messages for chat programs: Slack's `text`, which Mattermost and Rocket.Chat also accept, and
//! Discord's `content`. Text is escaped, so that no name can mention a user or act as markup.

use serde_json::{Value, json};

use super::super::limits;
use super::message::Bundle;

/// A sentence, and the link that follows it.
struct Line {
    text: String,
    link: String,
}

/// Formats one line for each named alarm, in at most `most` characters. Long sentences are
/// truncated; links never are.
fn lines(bundle: &Bundle, escape: fn(&str) -> String, most: usize) -> String {
    let line = |text: String, url: Option<&String>| Line {
        text: escape(&text),
        // All these chat programs treat a URL in angle brackets as a link.
        link: url.map(|url| format!(" <{url}>")).unwrap_or_default(),
    };
    // Links may take at most half of the space.
    let longest = bundle.messages.iter().filter_map(|it| it.url.as_ref()).map(String::len).max();
    let count = limits::CHAT_LINES.min(most / 2 / longest.unwrap_or(1).max(1)).max(1);
    let named = bundle.messages.iter().take(count).map(|it| line(it.line(), it.url.as_ref()));
    let mut lines: Vec<Line> =
        named.chain(bundle.alive.iter().map(|it| line(it.line(), None))).collect();
    let more = bundle.messages.len().saturating_sub(count);
    if more > 0 {
        lines.push(line(
            format!("… and {more} more: `biplane alarms` lists those that are open"),
            None,
        ));
    }
    let fixed = lines.iter().map(|line| line.link.len() + 1).sum::<usize>().saturating_sub(1);
    let room = most.saturating_sub(fixed);
    let fits = lines.iter().map(|line| line.text.chars().count()).sum::<usize>() <= room;
    let each = if fits { room } else { room / lines.len() };
    let lines = lines.into_iter().map(|line| cut(line.text, each.max(1)) + &line.link);
    lines.collect::<Vec<_>>().join("\n")
}

/// Truncates a text to `most` characters, ending it with an ellipsis.
fn cut(text: String, most: usize) -> String {
    if text.chars().count() <= most {
        return text;
    }
    let mut cut: String = text.chars().take(most - 1).collect();
    // Do not end in the middle of an escape sequence.
    let whole = cut.trim_end_matches('\\').len();
    cut.truncate(whole);
    cut + "…"
}

/// Escapes the three characters that Slack requires. Also neutralises `@`, which would mention
/// users in Mattermost.
fn for_slack(text: &str) -> String {
    without_mentions(&text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"))
}

/// Neutralises `@everyone` and `<!channel>` with an invisible space, and changes nothing else.
pub(super) fn without_mentions(text: &str) -> String {
    text.replace('@', "@\u{200b}").replace("<!", "<\u{200b}!")
}

/// Escapes Markdown characters, except between backticks, where they have no meaning.
fn for_discord(text: &str) -> String {
    let paired = text.matches('`').count().is_multiple_of(2);
    let mut escaped = String::new();
    let mut code = false;
    for c in text.chars() {
        let tick = c == '`';
        if (tick && !paired) || (!code && r"\*_~|<>[]()#".contains(c)) {
            escaped.push('\\');
        }
        code ^= tick && paired;
        escaped.push(c);
    }
    escaped
}

fn slack_text(bundle: &Bundle) -> String {
    lines(bundle, for_slack, limits::SLACK_CHARS)
}

fn discord_text(bundle: &Bundle) -> String {
    lines(bundle, for_discord, limits::DISCORD_CHARS)
}

pub(super) fn slack(bundle: &Bundle) -> Value {
    json!({ "text": slack_text(bundle) })
}

pub(super) fn discord(bundle: &Bundle) -> Value {
    json!({ "content": discord_text(bundle), "allowed_mentions": { "parse": [] } })
}

/// Returns the chat fields that are added to Biplane's own JSON, unless it already has them.
pub(super) fn chat_fields(bundle: &Bundle, discord: bool) -> Vec<(String, Value)> {
    if discord {
        let content = ("content".to_owned(), json!(discord_text(bundle)));
        return vec![content, ("allowed_mentions".to_owned(), json!({ "parse": [] }))];
    }
    let text = slack_text(bundle);
    let whole = json!([{ "fallback": text, "text": text }]);
    vec![("text".to_owned(), json!(text)), ("attachments".to_owned(), whole)]
}
