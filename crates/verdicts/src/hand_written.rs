//! What only a hand-written pod can have: a sidecar with other lines, and several init containers of ours.

use references::Source;
use references::pod::PodView;
use references::summary::Summary;

use crate::declared::Declared;
use crate::object::{ContainerSpec, PodObject};

#[derive(Default)]
pub(crate) struct HandWritten {
    /// The init container has a line for each of these sources that the sidecar does not have.
    pub(crate) missing_in_sidecar: Vec<Source>,
    /// The sidecar has other settings than the init container, and the spec does not show what they contain.
    pub(crate) sidecar_may_lack_lines: bool,
    /// The sidecar has other settings than the init container, and they may name a secret.
    pub(crate) sidecar_may_have_own_lines: bool,
    /// The same holds for a further sidecar, whose log is not read.
    pub(crate) other_sidecar_may_have_own_lines: bool,
    /// A pod needs one for each further role.
    pub(crate) other_inits: Vec<OtherInit>,
}

pub(crate) struct OtherInit {
    pub(crate) declared: Declared,
    pub(crate) summary: Option<Summary>,
    pub(crate) has_sidecar: bool,
}

impl HandWritten {
    pub(crate) fn of<'a>(
        pod: &'a PodObject,
        view: &PodView<'a>,
        init: &'a ContainerSpec,
        of_init: &Declared,
        sidecar: Option<&'a ContainerSpec>,
    ) -> Self {
        let mut found = Self::default();

        if let Some(sidecar) = sidecar.filter(|sidecar| !sidecar.has_same_secret_settings(init)) {
            let of_sidecar = Declared::of(pod, view, sidecar);

            found.missing_in_sidecar = of_init.missing_in(&of_sidecar);
            found.sidecar_may_lack_lines = of_init.is_incomplete() || of_sidecar.has_hidden_lines;
            found.sidecar_may_have_own_lines = may_have_lines(&of_sidecar);
        }

        let mut inits = vec![init];
        for spec in pod.our_other_inits(init) {
            let summary = Summary::last_in(pod.container_view(spec).termination_message).and_then(Result::ok);
            let has_sidecar = pod.our_sidecar(spec).is_some();

            found.other_inits.push(OtherInit { declared: Declared::of(pod, view, spec), summary, has_sidecar });
            inits.push(spec);
        }

        for other in pod.all_our_sidecars(init) {
            let is_first = sidecar.is_some_and(|sidecar| sidecar.name == other.name);
            if !is_first && !inits.iter().any(|init| other.has_same_secret_settings(init)) {
                found.other_sidecar_may_have_own_lines |= may_have_lines(&Declared::of(pod, view, other));
            }
        }

        found
    }
}

fn may_have_lines(declared: &Declared) -> bool {
    declared.is_incomplete() || !declared.lines.is_empty()
}
