//! What only a hand-written pod can have: a sidecar with other references, and several init containers of ours.

use references::Source;
use references::line::{Line, Target};
use references::pod::PodView;
use references::summary::{Summary, certificate_expiry_in};

use crate::declared::Declared;
use crate::object::{ContainerSpec, PodObject};

#[derive(Default)]
pub(crate) struct HandWritten {
    /// The init container has a reference to each of these sources that the sidecar does not have.
    pub(crate) missing_in_sidecar: Vec<Source>,
    /// The sidecar has other settings than the init container, and the spec does not show what they contain.
    pub(crate) sidecar_may_lack_references: bool,
    /// The sidecar has other settings than the init container, and they may name a secret.
    pub(crate) sidecar_may_have_own_references: bool,
    /// A further sidecar has other settings than each init container, and they may name a secret. Its log is not read.
    pub(crate) other_sidecar_may_have_own_references: bool,
    /// The sidecar may update the files of another init container.
    pub(crate) sidecar_fits_other_init: bool,
    /// A pod needs one for each further role.
    pub(crate) other_inits: Vec<OtherInit>,
    /// The first expiry of a stored certificate that one of them has written, and that no sidecar replaces.
    pub(crate) certificate_expiry_seconds: Option<i64>,
}

pub(crate) struct OtherInit {
    pub(crate) declared: Declared,
    pub(crate) summary: Option<Summary>,
    sidecar: Option<OtherSidecar>,
}

/// Its log is not read.
struct OtherSidecar {
    declared: Declared,
    is_running: bool,
}

/// What the sidecar of a further init container does with the first value of a secret.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Updates {
    Never,
    /// The sidecar does not run, or the value is in a variable.
    Perhaps,
    Usually,
}

impl OtherInit {
    pub(crate) fn updates(&self, source: &Source) -> Updates {
        let Some(sidecar) = &self.sidecar else { return Updates::Never };
        if !sidecar.declared.is_incomplete() && !sidecar.declared.references.iter().any(|line| line.source == *source) {
            return Updates::Never;
        }

        let is_variable = |line: &Line| line.source == *source && matches!(line.target, Target::Variable { .. });
        if !sidecar.is_running || self.declared.references.iter().any(is_variable) {
            return Updates::Perhaps;
        }

        Updates::Usually
    }
}

impl HandWritten {
    pub(crate) fn of<'a>(
        pod: &'a PodObject,
        view: &PodView<'a>,
        init: &'a ContainerSpec,
        of_init: &Declared,
        sidecar: Option<&'a ContainerSpec>,
    ) -> Self {
        let sidecar_fits_other_init = sidecar.is_some_and(|sidecar| pod.fits_other_init(sidecar, init));
        let mut found = Self { sidecar_fits_other_init, ..Self::default() };

        if let Some(sidecar) = sidecar.filter(|sidecar| !sidecar.has_same_secret_settings(init)) {
            let of_sidecar = Declared::of(pod, view, sidecar);

            found.missing_in_sidecar = of_init.missing_in(&of_sidecar);
            found.sidecar_may_lack_references = of_init.is_incomplete() || of_sidecar.has_hidden_references;
            found.sidecar_may_have_own_references = may_have_references(&of_sidecar);
        }

        let mut inits = vec![init];
        for spec in pod.our_other_inits(init) {
            let message = pod.container_view(spec).termination_message;
            let summary = Summary::last_in(message).and_then(Result::ok);
            let sidecar = pod.our_sidecar(spec).map(|sidecar| OtherSidecar {
                declared: Declared::of(pod, view, sidecar),
                is_running: pod.status_of(&sidecar.name).state.running.is_some(),
            });

            let expiry = certificate_expiry_in(message).filter(|_| sidecar.is_none());
            found.certificate_expiry_seconds = found.certificate_expiry_seconds.into_iter().chain(expiry).min();

            found.other_inits.push(OtherInit { declared: Declared::of(pod, view, spec), summary, sidecar });
            inits.push(spec);
        }

        for other in pod.all_our_sidecars(init) {
            let is_first = sidecar.is_some_and(|sidecar| sidecar.name == other.name);
            if !is_first && !inits.iter().any(|init| other.has_same_secret_settings(init)) {
                found.other_sidecar_may_have_own_references |= may_have_references(&Declared::of(pod, view, other));
            }
        }

        found
    }
}

fn may_have_references(declared: &Declared) -> bool {
    declared.is_incomplete() || !declared.references.is_empty()
}
