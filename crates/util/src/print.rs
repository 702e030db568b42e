//! Output of the commands: text for 80 columns, tables, colours. Files and pipes get no colours, nor does anyone who
//! sets `NO_COLOR` (<https://no-color.org>).

use std::ffi::OsStr;
use std::io::IsTerminal;

use serde::Serialize;

pub const WIDTH: usize = 80;

/// Enough characters to tell a few random ids apart.
const NARROWEST: usize = 8;

/// A longer cell is printed whole, and does not widen the other rows.
const COLUMN_MAX: usize = 1_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum View {
    Text(Paint),
    Json,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Paint(bool);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Color {
    Green,
    Yellow,
    Red,
}

impl Paint {
    pub const PLAIN: Self = Self(false);

    /// Colours if `stream` is a terminal and the environment does not set `NO_COLOR`.
    pub fn of(stream: &impl IsTerminal) -> Self {
        Self::choose(stream.is_terminal(), std::env::var_os("NO_COLOR").as_deref())
    }

    /// An empty `NO_COLOR` counts as unset.
    pub fn choose(is_terminal: bool, no_color: Option<&OsStr>) -> Self {
        Self(is_terminal && no_color.is_none_or(OsStr::is_empty))
    }

    pub fn is_coloured(self) -> bool {
        self.0
    }

    pub fn paint(self, color: Color, text: &str) -> String {
        let code = match color {
            Color::Green => "32",
            Color::Yellow => "33",
            Color::Red => "31",
        };
        if self.0 { format!("\u{1b}[{code}m{text}\u{1b}[0m") } else { text.to_owned() }
    }

    /// [`wrap`] with a coloured `lead`.
    pub fn wrap(self, color: Color, lead: &str, text: &str) -> String {
        let plain = wrap(lead, text);
        match plain.strip_prefix(lead) {
            Some(rest) => self.paint(color, lead) + rest,
            None => plain,
        }
    }
}

/// A name must not forge a line, or control the terminal. YAML also breaks a line at the two separators.
pub fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'), " ")
}

/// A table whose cells come from others, and are never cut. All rows must have the same number of cells.
pub fn aligned(rows: &[Vec<String>]) -> String {
    let width = |column: usize| rows.iter().map(|row| chars(&row[column]).min(COLUMN_MAX)).max().unwrap_or_default();
    let widths: Vec<usize> = (0..rows.first().map_or(0, Vec::len)).map(width).collect();

    let mut text = String::new();
    for row in rows {
        let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        text += printable(&cells.join("  ")).trim_end();
        text.push('\n');
    }

    text
}

pub fn pretty(value: &impl Serialize) -> String {
    let text = serde_json::to_string_pretty(value);
    text.unwrap_or_else(|error| serde_json::json!({"error": error.to_string()}).to_string()) + "\n"
}

/// `text` after `lead`, wrapped at [`WIDTH`]. Further lines are indented by the width of `lead`.
pub fn wrap(lead: &str, text: &str) -> String {
    let mut lines = String::new();
    let mut line = lead.to_owned();
    let mut at_line_start = true;
    for word in text.split_whitespace() {
        if !at_line_start && chars(&line) + 1 + chars(word) > WIDTH {
            lines += line.trim_end();
            lines.push('\n');
            line = " ".repeat(chars(lead));
            at_line_start = true;
        }

        if !at_line_start {
            line.push(' ');
        }

        line += word;
        at_line_start = false;
    }

    lines + line.trim_end() + "\n"
}

/// A table with columns as wide as their content. A head that begins with `>` marks a right-aligned column. The last
/// column is cut to fit, at its start: pod names and addresses differ at their end.
pub fn table(heads: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let right: Vec<bool> = heads.iter().map(|head| head.starts_with('>')).collect();
    let heads = heads.iter().map(|head| head.trim_start_matches('>').to_owned()).collect();
    let rows: Vec<Vec<String>> = std::iter::once(heads).chain(rows).collect();
    let width =
        |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| chars(cell)).max().unwrap_or(0);
    let widths: Vec<usize> = (0..right.len()).map(width).collect();

    let last = right.len().saturating_sub(1);
    let before: usize = widths.iter().take(last).map(|width| width + 2).sum();
    let rest = WIDTH.saturating_sub(before).max(NARROWEST);
    let mut text = String::new();
    for row in &rows {
        let mut line = String::new();
        for (column, cell) in row.iter().enumerate() {
            if column == last {
                line += &tail(cell, rest);
                continue;
            }
            let pad = " ".repeat(widths[column].saturating_sub(chars(cell)));
            line += &if right[column] { format!("{pad}{cell}  ") } else { format!("{cell}{pad}  ") };
        }

        text += line.trim_end();
        text.push('\n');
    }

    text
}

/// The last `width` characters of `text`.
pub fn tail(text: &str, width: usize) -> String {
    let surplus = chars(text).saturating_sub(width);
    if surplus == 0 {
        return text.to_owned();
    }
    std::iter::once('…').chain(text.chars().skip(surplus + 1)).collect()
}

pub fn chars(text: &str) -> usize {
    text.chars().count()
}

/// A duration with one unit, e.g. `1.2s` or `3m`.
pub fn short_time(millis: u64) -> String {
    match millis {
        0..1_000 => format!("{millis}ms"),
        1_000..60_000 => format!("{}.{}s", millis / 1_000, millis % 1_000 / 100),
        60_000..3_600_000 => format!("{}m", millis / 60_000),
        _ => format!("{}h", millis / 3_600_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_color_and_pipes_turn_colours_off() {
        assert!(Paint::choose(true, None).is_coloured());
        assert!(Paint::choose(true, Some(OsStr::new(""))).is_coloured(), "an empty variable counts as unset");
        assert!(!Paint::choose(true, Some(OsStr::new("1"))).is_coloured());
        assert!(!Paint::choose(true, Some(OsStr::new("0"))).is_coloured(), "whatever its value");
        assert!(!Paint::choose(false, None).is_coloured(), "a pipe or a file");
    }

    #[test]
    fn colours_do_not_change_the_text() {
        let coloured = Paint::choose(true, None);
        for color in [Color::Green, Color::Yellow, Color::Red] {
            assert_eq!(Paint::PLAIN.paint(color, "ok"), "ok");
            let painted = coloured.paint(color, "ok");
            assert!(painted.starts_with("\u{1b}[3") && painted.ends_with("ok\u{1b}[0m"), "{painted:?}");
        }

        let text = "one two three four five six seven eight nine ten ".repeat(4);
        let (plain, painted) = (Paint::PLAIN.wrap(Color::Red, "! ", &text), coloured.wrap(Color::Red, "! ", &text));
        assert_eq!(painted.replace("\u{1b}[31m", "").replace("\u{1b}[0m", ""), plain);
        assert!(plain.lines().all(|line| chars(line) <= WIDTH) && plain.lines().count() > 2);
    }

    #[test]
    fn short_time_uses_one_unit() {
        let times = [0, 999, 1_000, 59_999, 60_000, 7_200_000].map(short_time);
        assert_eq!(times, ["0ms", "999ms", "1.0s", "59.9s", "1m", "2h"]);
    }
}
