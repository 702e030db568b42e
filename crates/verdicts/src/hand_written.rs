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
    /// A pod needs one for each further role.
    pub(crate) other_inits: Vec<OtherInit>,
}

pub(crate) struct OtherInit {
    pub(crate) declared: Declared,
    pub(crate) summary: Option<Summary>,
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
            found.sidecar_may_have_own_lines = of_sidecar.is_incomplete() || !of_sidecar.lines.is_empty();
        }

        for (spec, container) in pod.spec.init_containers.iter().zip(&view.init_containers) {
            // After a restart in place, such a container has no summary.
            let looks_like_ours = spec.may_be_like(init) && spec.words().eq(init.words());
            if spec.name == init.name || spec.runs_keep() || !(container.is_ours() || looks_like_ours) {
                continue;
            }

            let summary = Summary::last_in(container.termination_message).and_then(Result::ok);
            found.other_inits.push(OtherInit { declared: Declared::of(pod, view, spec), summary });
        }

        found
    }
}
