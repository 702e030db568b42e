//! The policy that stops labelled pods in a rebuilt cluster until the chart is there.
//!
//! A tool such as Flux may restore the workloads first, and their references would then become their passwords.

use serde_json::json;

use crate::file::File;
use crate::objects::ADMISSION;
use crate::observed::Observed;
use crate::plan::{Action, Plan, Stage};

/// Each label has a policy and a binding whose names end like this.
pub(super) const NAMES: [&str; 2] = ["guard", "role-guard"];

const LABELS: [&str; 2] = ["pod.boostport.com/vault-approle", "pod.boostport.com/vault-role"];

/// The chart's own policy has a better message for a pod with `vault-error`.
const RULE: &str = "['init-container', 'login-container', 'error'].exists(name, \
                    'pod.boostport.com/vault-' + name in object.metadata.?annotations.orValue({}))";

const MESSAGE: &str = "kubernetes-vault did not add its init container. Install its chart. If that is installed, add this \
                       namespace to watchNamespace, and run kubernetes-vault check --injection. See docs/recovery.md";

pub(super) fn add(file: &File, seen: &Observed, stage: Stage, plan: &mut Plan) {
    let name_of = |end: &str| format!("{}-{}-{end}", file.installation.namespace, file.service);
    let find = |kind: &str, end: &str| seen.cluster(&format!("{ADMISSION}/{kind}/{}", name_of(end)));

    // Kubernetes has these policies from 1.30 on, and the user may lack the permission.
    if !matches!(seen.cluster(&format!("{ADMISSION}/validatingadmissionpolicies?limit=1")), Ok(Some(_))) {
        let note = "Install the chart before the workloads. This command cannot create a ValidatingAdmissionPolicy, \
                    so nothing stops a pod that would get a reference as its password.";
        return plan.notes.push(note.to_owned());
    }
    if ["validation", "role-validation"]
        .iter()
        .any(|end| matches!(find("validatingadmissionpolicies", end), Ok(Some(_))))
    {
        return;
    }

    for (end, label) in NAMES.into_iter().zip(LABELS) {
        let name = name_of(end);
        let policy = json!({
            "matchConstraints": {
                "objectSelector": {"matchExpressions": [{"key": label, "operator": "Exists"}]},
                "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            },
            "validations": [{"expression": RULE, "message": MESSAGE}],
        });
        let binding = json!({"policyName": name, "validationActions": ["Deny"]});

        for (kind, spec) in [("validatingadmissionpolicies", policy), ("validatingadmissionpolicybindings", binding)] {
            if matches!(find(kind, end), Ok(None)) {
                let metadata = json!({"name": name, "labels": {"app.kubernetes.io/name": &*file.service}});
                let object = json!({"metadata": metadata, "spec": spec});
                let create =
                    Action::Create { collection: format!("{ADMISSION}/{kind}"), object, is_in_new_namespace: false };
                plan.add(
                    stage,
                    format!("create {kind}/{name}, which stops labelled pods until the chart is there"),
                    create,
                );
            }
        }
    }
}
