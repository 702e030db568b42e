//! Which templates each profile has, and how they become one YAML stream or directories for Kustomize.
//!
//! Overlays only add objects and never patch the base, so that the files show what is applied.

use minijinja::context;

use super::error::Error;
use super::files::{File, GENERATED_HEADER};
use super::image::Images;
use super::policies::Policies;
use super::profile::{Mode, Profile};
use super::settings::{NAME, Settings};
use super::templates::{DASHBOARD, render};

const BASE: [&str; 2] = ["base/rbac.yaml", "base/service.yaml"];
const SERVICE_MONITOR: &str = "monitoring/service-monitor.yaml";

/// The templates of a profile apart from the base, in the order in which they can be applied.
fn templates(settings: &Settings) -> Vec<&'static str> {
    let profile = settings.profile;
    match profile {
        Profile::GoVersion => {
            vec![
                "reference/rbac.yaml",
                "reference/service.yaml",
                "reference/configmap.yaml",
                "reference/deployment.yaml",
            ]
        }
        Profile::Monitoring => vec![SERVICE_MONITOR, "monitoring/prometheus-rule.yaml"],
        Profile::SampleApp => vec!["sample-app/deployment.yaml"],
        _ => [
            // A namespace with its own controller belongs to a team: it exists, and must not be changed.
            ("namespace.yaml", settings.watch_namespace != settings.namespace),
            ("rbac.yaml", true),
            ("configmap.yaml", true),
            ("bindings.yaml", settings.bindings),
            ("priority-class.yaml", profile.has_tls()),
            ("network-policy.yaml", profile.has_tls()),
            ("disruption-budget.yaml", !profile.has_one_replica()),
            ("statefulset.yaml", !profile.has_one_replica()),
            ("deployment.yaml", profile.has_one_replica()),
            ("injection.yaml", settings.policies.api_version().is_some()),
            ("validation.yaml", settings.policies != Policies::None),
        ]
        .into_iter()
        .filter_map(|(template, is_used)| is_used.then_some(template))
        .collect(),
    }
}

/// All objects of a profile, for `kubectl apply -f`.
pub(super) fn printed(settings: &Settings) -> Result<String, Error> {
    let mut templates = templates(settings);
    if settings.profile.has_base() {
        let after_namespace = usize::from(templates.starts_with(&["namespace.yaml"]));
        templates.splice(after_namespace..after_namespace, BASE);
    }
    if settings.profile == Profile::Monitoring {
        templates.push("monitoring/dashboard.yaml");
    }

    let documents: Vec<String> =
        templates.iter().map(|template| render(template, settings, context! {})).collect::<Result<_, _>>()?;
    Ok(format!("{GENERATED_HEADER}\n{}", documents.join("---\n")))
}

/// The directory of a profile, and the base if it needs one.
pub(super) fn one_profile(settings: &Settings) -> Result<Vec<File>, Error> {
    let mut files = overlay(settings, &settings.namespace)?;
    if settings.profile.has_base() {
        files.extend(base(settings)?);
    }
    Ok(files)
}

/// All profiles with their default settings, as in `deploy/`.
pub(super) fn all_profiles(images: &Images) -> Result<Vec<File>, Error> {
    let defaults = |profile, mode| Settings::defaults(profile, mode, images.clone());
    let mut files = base(&defaults(Profile::QuickStart, Mode::default()))?;
    for (_, profile) in Profile::ALL {
        let modes: &[_] = if profile == Profile::SampleApp { &Mode::ALL } else { &Mode::ALL[..1] };
        for &(_, mode) in modes {
            files.extend(overlay(&defaults(profile, mode), NAME)?);
        }
    }

    let tls_secret = Some("kubernetes-vault-scraper".to_owned());
    let https = Settings { tls_secret, ..defaults(Profile::Monitoring, Mode::default()) };
    files.extend(directory("monitoring-tls", &[SERVICE_MONITOR], "monitoring-tls/kustomization.yaml", &https, NAME)?);
    Ok(files)
}

fn base(settings: &Settings) -> Result<Vec<File>, Error> {
    directory("base", &BASE, "base/kustomization.yaml", settings, &settings.namespace)
}

fn overlay(settings: &Settings, base_namespace: &str) -> Result<Vec<File>, Error> {
    let profile = settings.profile;
    let name = match profile {
        Profile::SampleApp => format!("{}/{}", profile.name(), settings.mode.name()),
        _ => profile.name().to_owned(),
    };

    let kustomization = if profile.has_base() {
        "kustomization.yaml".to_owned()
    } else {
        format!("{}/kustomization.yaml", profile.name())
    };

    let mut files = directory(&name, &templates(settings), &kustomization, settings, base_namespace)?;
    if profile == Profile::Monitoring {
        let before_kustomization = files.len() - 1;
        files.insert(before_kustomization, File { path: format!("{name}/dashboard.json"), text: DASHBOARD.to_owned() });
    }

    Ok(files)
}

/// A file for each of `resources` and for `kustomization`, with the file name of its template.
fn directory(
    name: &str,
    resources: &[&'static str],
    kustomization: &str,
    settings: &Settings,
    base_namespace: &str,
) -> Result<Vec<File>, Error> {
    let variables = context! { resources => resources.to_vec(), base_namespace };
    let file = |template: &&str| {
        let file_name = template.rsplit_once('/').map_or(*template, |(_, file_name)| file_name);
        let text = render(template, settings, variables.clone())?;
        Ok(File { path: format!("{name}/{file_name}"), text: format!("{GENERATED_HEADER}\n{text}") })
    };
    resources.iter().chain([&kustomization]).map(file).collect()
}
