//! A sample application with an init container: it shows everything that an application's pod needs.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec};
use k8s_openapi::api::core::v1::{
    ConfigMapProjection, Container, ContainerPort, EmptyDirVolumeSource, PodSpec, PodTemplateSpec,
    ProjectedVolumeSource, ServiceAccountTokenProjection, Volume, VolumeMount, VolumeProjection,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::builders::{
    container_security, identity_env, labelled, labels, message_from_log, plain_env, pod_security, resources,
    secret_env, selector,
};
use super::case::{Image, Mode};
use super::document::Document;
use super::settings::{self, Settings};
use domain::permissions::ca_config_map;

/// The name of the application and of its AppRole.
const NAME: &str = "sample-app";
const INIT: &str = "install";
const CREDENTIALS: &str = "/var/run/secrets/boostport.com";
const IDENTITY: &str = "identity";
/// The least that Kubernetes allows.
const TOKEN_SECONDS: i64 = 600;
/// The application reads its secret within milliseconds.
const SECONDS_TO_READ: i32 = 2;
const PUSH_PORT: i32 = 50000;
const POD: &str = "/spec/template/spec";

pub(super) fn documents(settings: &Settings) -> Vec<Document> {
    let name = name(settings.mode);
    let deployment = Deployment {
        metadata: labelled(&settings.namespace, &name),
        spec: Some(DeploymentSpec {
            min_ready_seconds: Some(SECONDS_TO_READ),
            replicas: Some(1),
            selector: selector(labels(&name)),
            template: template(settings, &name),
            ..DeploymentSpec::default()
        }),
        ..Deployment::default()
    };
    let means = match settings.mode {
        Mode::Token => {
            "An application that gets a Vault token from the init container and reads a secret with it: see its log."
        }
        Mode::SecretId => {
            "An application that gets its secret_id from the init container, logs in with it, and reads a secret: see its log."
        }
        Mode::WrappedSecretId => {
            "An application that gets a wrapping token from the init container, unwraps its secret_id, logs in with \
             it, and reads a secret: see its log. If another client has unwrapped it first, the application's login \
             fails, so the theft is noticed."
        }
    };
    let document = Document::new("deployment.yaml", &deployment).head(means);
    let document = document.note("/spec/minReadySeconds", "Once the rollout is complete, the log shows the secret.");
    vec![with_comments(document, settings)]
}

fn name(mode: Mode) -> String {
    match mode {
        Mode::Token => NAME.to_owned(),
        mode => format!("{NAME}-{}", mode.name()),
    }
}

fn template(settings: &Settings, name: &str) -> PodTemplateSpec {
    let annotation = |key: &str, value: &str| (format!("pod.boostport.com/{key}"), value.to_owned());
    let metadata = ObjectMeta {
        labels: Some(labels(name)),
        annotations: Some(BTreeMap::from([
            annotation("vault-approle", NAME),
            annotation("vault-init-container", INIT),
        ])),
        ..ObjectMeta::default()
    };
    let credentials =
        EmptyDirVolumeSource { medium: Some("Memory".to_owned()), size_limit: Some(Quantity("2Mi".to_owned())) };
    let credentials = Volume { name: "credentials".to_owned(), empty_dir: Some(credentials), ..Volume::default() };
    let spec = PodSpec {
        automount_service_account_token: Some(false),
        security_context: Some(pod_security()),
        init_containers: Some(vec![init(settings)]),
        containers: vec![application(settings)],
        volumes: Some(
            [credentials].into_iter().chain(settings.controller_namespace.as_deref().map(identity)).collect(),
        ),
        ..PodSpec::default()
    };
    PodTemplateSpec { metadata: Some(metadata), spec: Some(spec) }
}

fn identity(controller_namespace: &str) -> Volume {
    let token = ServiceAccountTokenProjection {
        audience: Some(wire::proof::audience(controller_namespace, settings::NAME)),
        expiration_seconds: Some(TOKEN_SECONDS),
        path: "token".to_owned(),
    };
    let ca = ConfigMapProjection { name: ca_config_map(settings::NAME), ..ConfigMapProjection::default() };
    let sources = vec![
        VolumeProjection { service_account_token: Some(token), ..VolumeProjection::default() },
        VolumeProjection { config_map: Some(ca), ..VolumeProjection::default() },
    ];
    let projected = ProjectedVolumeSource { sources: Some(sources), ..ProjectedVolumeSource::default() };
    Volume { name: IDENTITY.to_owned(), projected: Some(projected), ..Volume::default() }
}

fn init(settings: &Settings) -> Container {
    let mut env = vec![secret_env("VAULT_ROLE_ID", &settings.secret, "role-id")];
    env.extend(identity_env());
    env.extend(settings.vault_addr.as_deref().map(|addr| plain_env("VAULT_ADDR", addr)));
    let left_out: &[&str] = match settings.mode {
        Mode::Token => &[],
        Mode::SecretId => &["RETRIEVE_TOKEN"],
        Mode::WrappedSecretId => &["RETRIEVE_TOKEN", "UNWRAP_SECRET"],
    };
    env.extend(left_out.iter().map(|name| plain_env(name, "false")));
    let identity = settings.controller_namespace.as_ref().map(|_| VolumeMount {
        name: IDENTITY.to_owned(),
        mount_path: wire::proof::IDENTITY_PATH.to_owned(),
        ..mount(true)
    });
    let port = ContainerPort { container_port: PUSH_PORT, ..ContainerPort::default() };
    Container {
        name: INIT.to_owned(),
        image: Some(settings.image(Image::Init)),
        image_pull_policy: Some("IfNotPresent".to_owned()),
        env: Some(env),
        ports: Some(vec![port]),
        security_context: Some(container_security()),
        resources: Some(resources("10m", "8Mi", "64Mi")),
        volume_mounts: Some([mount(false)].into_iter().chain(identity).collect()),
        ..Container::default()
    }
}

fn application(settings: &Settings) -> Container {
    Container {
        name: NAME.to_owned(),
        image: Some(settings.image(Image::SampleApp)),
        image_pull_policy: Some("IfNotPresent".to_owned()),
        termination_message_policy: message_from_log(),
        security_context: Some(container_security()),
        resources: Some(resources("10m", "16Mi", "64Mi")),
        volume_mounts: Some(vec![mount(true)]),
        ..Container::default()
    }
}

fn mount(read_only: bool) -> VolumeMount {
    VolumeMount {
        name: "credentials".to_owned(),
        mount_path: CREDENTIALS.to_owned(),
        read_only: read_only.then_some(true),
        ..VolumeMount::default()
    }
}

fn with_comments(document: Document, settings: &Settings) -> Document {
    let init = format!("{POD}/initContainers/0");
    let document = document
        .note(
            "/spec/template/metadata/annotations",
            "Which AppRole, and which of the init containers below waits for its secret_id.",
        )
        .note(format!("{POD}/automountServiceAccountToken"), "Neither container talks to the Kubernetes API.")
        .note(format!("{POD}/volumes/0"), "In memory, so that its content never reaches a disk.")
        .notes(
            &init,
            &[
                ("/env/0", "An identifier, not a secret: a login also needs a secret_id."),
                ("/env/1", "With these three, a push for another pod is refused."),
                ("/ports/0", "The controller connects to this port. Block all other clients."),
                (
                    "/resources/limits",
                    "Any client that reaches the port can send 32 messages of 1 MiB. The container must not run out \
                     of memory.",
                ),
            ],
        );
    let document = match settings.controller_namespace {
        Some(_) => document.note(
            format!("{POD}/volumes/1"),
            "With this, the pod and the controller authenticate each other. The audience names the controller's \
             namespace and service. The controller writes the ConfigMap.",
        ),
        None => document,
    };
    // After the role_id and the variables that name the pod.
    let next = 1 + identity_env().len();
    let document = if settings.vault_addr.is_some() {
        document.note(
            format!("{init}/env/{next}"),
            "Overrides the address in a push, so that no other client of the port above can direct this pod to \
             another Vault.",
        )
    } else {
        document
    };
    let next = next + usize::from(settings.vault_addr.is_some());
    match settings.mode {
        Mode::Token => document,
        Mode::SecretId => document.note(format!("{init}/env/{next}"), "The application logs in by itself."),
        Mode::WrappedSecretId => document
            .note(format!("{init}/env/{next}"), "The application unwraps its secret_id, and logs in, by itself."),
    }
}
