//! The table in which a file declares its cases: when each runs, and which servers it needs.

use anyhow::Result;
use clap::{Args, ValueEnum};

/// Defines `ALL`, the cases of a module. Each row is `#[MARK]... NEEDS: name [= function],`.
///
/// A mark is a method of [`Marks`]. `NEEDS` is `NoServer`, or a variant of the type `Needs` in the suite's `main.rs`.
/// That file also has the type `Function`.
#[macro_export]
#[expect(clippy::crate_in_macro_def, reason = "each suite has its own servers")]
macro_rules! cases {
    ($($(#[$mark:ident $(($($value:expr),*))?])* $needs:ident: $name:ident $(= $function:path)?,)*) => {
        pub(crate) const ALL: &[$crate::runner::Case<crate::Needs, crate::Function>] = &[$($crate::runner::Case {
            module: module_path!(),
            name: stringify!($name),
            marks: $crate::runner::Marks::NONE$(.$mark($(&[$($value),*])?))*,
            body: $crate::cases!(@$needs $($function,)? $name,),
        }),*];
    };
    (@NoServer $function:path, $($name:ident,)?) => { $crate::runner::Body::NoServer($function) };
    (@$needs:ident $function:path, $($name:ident,)?) => {
        $crate::runner::Body::On(crate::Needs::$needs, |servers| Box::pin($function(servers)))
    };
}

#[derive(Clone, Copy)]
pub struct Case<N, F> {
    pub module: &'static str,
    pub name: &'static str,
    pub marks: Marks,
    pub body: Body<N, F>,
}

impl<N, F> Case<N, F> {
    /// Returns its marks with its subject, which is its directory in the suite.
    pub(super) fn marks_with_subject(&self) -> Marks {
        let subject = self.module.split("::").nth(1).unwrap_or_default();

        Marks { subject, ..self.marks }
    }
}

#[derive(Clone, Copy)]
pub enum Body<N, F> {
    NoServer(fn() -> Result<()>),
    On(N, F),
}

/// A case without marks runs in `make ci`.
#[derive(Clone, Copy)]
pub struct Marks {
    is_short: bool,
    is_slow: bool,
    is_in_gate: bool,
    is_repeated_on_newer: bool,
    needs_releases: bool,
    is_alone: bool,
    pages: &'static [&'static str],
    subject: &'static str,
}

impl Marks {
    pub const NONE: Self = Self {
        is_short: false,
        is_slow: false,
        is_in_gate: false,
        is_repeated_on_newer: false,
        needs_releases: false,
        is_alone: false,
        pages: &[],
        subject: "",
    };

    /// It is on the short list of `make test`, which has one case for each main job.
    pub const fn short(self) -> Self {
        Self { is_short: true, ..self }
    }

    /// It runs after a change of its subject, and not in `make ci`.
    pub const fn slow(self) -> Self {
        Self { is_slow: true, ..self }
    }

    /// It is slow, and `make ci` runs it too.
    pub const fn gate(self) -> Self {
        Self { is_in_gate: true, ..self.slow() }
    }

    /// `make test-newer` always repeats it.
    pub const fn newer(self) -> Self {
        Self { is_repeated_on_newer: true, ..self }
    }

    /// It needs the programs of the last release, so `scripts/updates` runs it, and `make ci` does not.
    pub const fn updates(self) -> Self {
        Self { needs_releases: true, ..self }
    }

    /// It is slow, and has time limits that it would miss beside another cluster.
    pub const fn alone(self) -> Self {
        Self { is_alone: true, ..self.slow() }
    }

    /// It reads these pages, so `make test-pages` runs it after a change of one. `*` stands for all.
    pub const fn pages(self, pages: &'static [&'static str]) -> Self {
        Self { pages, ..self }
    }

    pub(super) fn reads(self, page: &str) -> bool {
        self.pages.iter().any(|own| *own == page || *own == "*" || page == "*")
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum When {
    /// The short list.
    Test,
    /// The cases that are neither on the short list nor slow.
    Others,
    Gate,
    Slow,
    /// The slow cases that the gate does not run.
    BeyondGate,
    Newer,
    Updates,
}

#[derive(Args)]
pub(super) struct Selection {
    /// Run only the cases of this command.
    #[arg(long)]
    when: Option<When>,
    /// Run only the cases that must run alone, or only the others.
    #[arg(long)]
    alone: Option<bool>,
    /// Run only the cases that read one of these pages.
    #[arg(long = "page", value_delimiter = ',')]
    pages: Vec<String>,
    /// Run only the cases in these directories of the suite.
    #[arg(long = "subject", value_delimiter = ',')]
    subjects: Vec<String>,
}

impl Selection {
    pub(super) fn has(&self, marks: Marks) -> bool {
        let is_due = match self.when {
            None => true,
            Some(When::Test) => marks.is_short,
            Some(When::Others) => !marks.is_short && !marks.is_slow && !marks.needs_releases,
            Some(When::Slow) => marks.is_slow,
            Some(When::BeyondGate) => marks.is_slow && !marks.is_in_gate,
            Some(When::Gate) => marks.is_in_gate,
            Some(When::Newer) => marks.is_repeated_on_newer,
            Some(When::Updates) => marks.needs_releases,
        };

        is_due
            && self.alone.is_none_or(|alone| alone == marks.is_alone)
            && (self.pages.is_empty() || self.pages.iter().any(|page| marks.reads(page)))
            && (self.subjects.is_empty() || self.subjects.iter().any(|subject| subject == marks.subject))
    }
}
