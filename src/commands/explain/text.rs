//! Formats an explanation: the conclusion, the facts, and what to do.

use super::answer::Explanation;
use diagnostics::explain::DeliveryStatus;
use util::print::{Color, Paint, short_time, wrap};

/// The width of the longest fact name.
const NAME_COLUMN: usize = 14;

pub(super) fn text(of: &Explanation, paint: Paint) -> String {
    let color = match of.outlook {
        DeliveryStatus::Served => Color::Green,
        DeliveryStatus::OnItsWay | DeliveryStatus::Unknown => Color::Yellow,
        DeliveryStatus::Stuck => Color::Red,
    };

    // The conclusion stays on one line, so that scripts can read it as the first line.
    let mut text = paint.paint(color, &of.conclusion) + "\n\n";
    let mut last = "";
    for fact in &of.facts {
        let name = if fact.name == last { "" } else { fact.name.as_str() };
        last = &fact.name;
        text += &wrap(&format!("{name:<NAME_COLUMN$} "), &fact.text);
    }

    if !of.events.is_empty() || of.events_incomplete.is_some() {
        text += "\nEvents from the controller\n";
    }

    for event in &of.events {
        let times = if event.count > 1 { format!(" ({} times)", event.count) } else { String::new() };
        let ago = event.ago_ms.map_or_else(String::new, |ago| format!(", {} ago", short_time(ago)));
        text += &wrap("- ", &format!("{}{times}{ago}: {}", event.reason, event.note));
    }

    if let Some(why) = &of.events_incomplete {
        text += &wrap("  ", why);
    }
    if !of.advice.is_empty() {
        text += "\nWhat to do\n";
    }

    for advice in &of.advice {
        text += &wrap("- ", advice);
    }

    if of.outlook == DeliveryStatus::Served {
        text += "\nThis does not say whether its secrets are current: run kubernetes-vault secrets.\n";
    }

    text
}

#[cfg(test)]
mod tests {
    use super::super::answer::Event;
    use super::*;
    use domain::work::Fact;

    fn stuck() -> Explanation {
        let fact = |name: &str, text: &str| Fact { name: name.to_owned(), text: text.to_owned() };
        Explanation {
            pod: "team-a/web".to_owned(),
            kind: "vaultUnavailable".to_owned(),
            outlook: DeliveryStatus::Stuck,
            conclusion: "team-a/web waits, because Vault is unavailable: Vault is sealed.".to_owned(),
            facts: vec![
                fact("pod", "uid 1f2e, Pending, node node-1, address 10.0.0.7"),
                fact("ledger", "install containerd://a: open; attempt 0a claimed in term 7"),
                fact("ledger", "install containerd://b: settled 20 s ago; attempt 0b refused in term 7"),
            ],
            events: vec![Event {
                reason: "VaultUnavailable".to_owned(),
                note: "Vault cannot issue a secret_id now: Vault is sealed; unseal it.".to_owned(),
                count: 3,
                ago_ms: Some(1_500),
            }],
            events_incomplete: None,
            advice: vec!["Unseal it.".to_owned()],
            answered_by: "kubernetes-vault-0".to_owned(),
        }
    }

    #[test]
    fn conclusion_comes_first() {
        let golden = "\
team-a/web waits, because Vault is unavailable: Vault is sealed.

pod            uid 1f2e, Pending, node node-1, address 10.0.0.7
ledger         install containerd://a: open; attempt 0a claimed in term 7
               install containerd://b: settled 20 s ago; attempt 0b refused in
               term 7

Events from the controller
- VaultUnavailable (3 times), 1.5s ago: Vault cannot issue a secret_id now:
  Vault is sealed; unseal it.

What to do
- Unseal it.
";
        assert_eq!(text(&stuck(), Paint::PLAIN), golden);
    }

    #[test]
    fn only_the_conclusion_is_coloured() {
        let text = text(&stuck(), Paint::choose(true, None));
        assert!(text.starts_with("\u{1b}[31mteam-a/web waits"), "{text}");
        assert_eq!(text.matches('\u{1b}').count(), 2);
    }
}
