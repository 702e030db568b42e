//! The sets of chart values with which the releases are compared.

/// A pod's label, after `pod.boostport.com/vault-`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Login {
    AppRole,
    ServiceAccount,
}

impl Login {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::AppRole => "approle",
            Self::ServiceAccount => "role",
        }
    }

    pub(super) fn role(self) -> &'static str {
        match self {
            Self::AppRole => "shop.default",
            Self::ServiceAccount => "applications",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Profile {
    /// The README's installation has AppRoles, and no restarts.
    Readme,
    /// It has both logins and restarts.
    Restarts,
    NoController,
}

impl Profile {
    pub(super) const ALL: [Self; 3] = [Self::Restarts, Self::Readme, Self::NoController];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Readme => "readme",
            Self::Restarts => "restarts",
            Self::NoController => "no_controller",
        }
    }

    pub(super) fn has_controller(self) -> bool {
        self != Self::NoController
    }

    /// Returns the logins that are on.
    pub(super) fn logins(self) -> &'static [Login] {
        match self {
            Self::Readme => &[Login::AppRole],
            Self::Restarts => &[Login::AppRole, Login::ServiceAccount],
            Self::NoController => &[Login::ServiceAccount],
        }
    }

    /// Returns options for Helm. The variable `chart` names the chart.
    pub(super) fn values(self) -> String {
        let readme = r#"--set installation.name=kubernetes-vault --values "$chart/values/trial.yaml""#;
        let jwt = "--set serviceAccountLogin.mount=kubernetes-vault-jwt \
                   --set serviceAccountLogin.audience=kubernetes-vault-applications";

        match self {
            Self::Readme => readme.to_owned(),
            Self::Restarts => format!(
                "{readme} {jwt} --set serviceAccountLogin.enabled=true,serviceAccountLogin.rolesHaveAudience=true \
                 --set restarts.enabled=true,restarts.interval=5s,restarts.inFlight=100"
            ),
            Self::NoController => format!(r#"--values "$chart/values/no-controller.yaml" {jwt}"#),
        }
    }
}
