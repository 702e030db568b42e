//! Formats a log line. The fields of its spans follow the message, as if they were its own.
//!
//! The library's formats put them before the message, or into a nested object. Users search for `delivered pod=`.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::field::VisitOutput as _;
use tracing_subscriber::fmt::format::{DefaultFields, DefaultVisitor, JsonFields, Writer};
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, FormattedFields};
use tracing_subscriber::registry::{LookupSpan, Scope};

pub(super) struct TextLine;

impl<S: Subscriber + for<'a> LookupSpan<'a>> FormatEvent<S, DefaultFields> for TextLine {
    fn format_event(
        &self,
        context: &FmtContext<'_, S, DefaultFields>,
        mut line: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let level = *event.metadata().level();
        SystemTime.format_time(&mut line)?;
        if line.has_ansi_escapes() {
            write!(line, " \x1b[{}m{level:>5}\x1b[0m ", colour(level))?;
        } else {
            write!(line, " {level:>5} ")?;
        }

        Part::Message.write(event, line.by_ref())?;
        for_each_span(context, |fields| write!(line, " {fields}"))?;
        Part::OtherFields.write(event, line.by_ref())?;

        writeln!(line)
    }
}

pub(super) struct JsonLine;

impl<S: Subscriber + for<'a> LookupSpan<'a>> FormatEvent<S, JsonFields> for JsonLine {
    fn format_event(
        &self,
        context: &FmtContext<'_, S, JsonFields>,
        mut line: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        line.write_str(r#"{"timestamp":""#)?;
        SystemTime.format_time(&mut line)?;
        write!(line, r#"","level":"{}""#, event.metadata().level())?;

        let mut own = String::new();
        context.format_fields(Writer::new(&mut own), event)?;

        let mut add = |object: &str| match object.strip_circumfix('{', '}') {
            None | Some("") => Ok(()),
            Some(members) => write!(line, ",{members}"),
        };
        add(&own)?;
        for_each_span(context, add)?;

        writeln!(line, "}}")
    }
}

/// Passes the formatted fields of each span, the outermost first.
fn for_each_span<S, N>(context: &FmtContext<'_, S, N>, mut write: impl FnMut(&str) -> fmt::Result) -> fmt::Result
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    for span in context.event_scope().into_iter().flat_map(Scope::from_root) {
        if let Some(fields) = span.extensions().get::<FormattedFields<N>>().filter(|fields| !fields.is_empty()) {
            write(fields)?;
        }
    }

    Ok(())
}

/// Red, yellow, green and blue.
fn colour(level: Level) -> u8 {
    match level {
        Level::ERROR => 31,
        Level::WARN => 33,
        Level::INFO => 32,
        _ => 34,
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Message,
    OtherFields,
}

impl Part {
    fn write(self, event: &Event<'_>, line: Writer<'_>) -> fmt::Result {
        let starts_without_space = self == Self::Message;
        let mut visitor = PartVisitor { part: self, inner: DefaultVisitor::new(line, starts_without_space) };

        event.record(&mut visitor);
        visitor.inner.finish()
    }
}

struct PartVisitor<'a> {
    part: Part,
    inner: DefaultVisitor<'a>,
}

impl Visit for PartVisitor<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if (field.name() == "message") == (self.part == Part::Message) {
            self.inner.record_debug(field, value);
        }
    }
}
