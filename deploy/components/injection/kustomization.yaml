# Adds the init container, the volumes and the mounts to each workload with the label pod.boostport.com/vault-approle or
# vault-role, as the admission policies do from Kubernetes 1.36. See "The Kustomize component" in docs/other-installations.md. Needs
# Kustomize 5.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [mounts.yaml]

patches:
  # A selector has no "or", so each workload with one of the labels gets a third, until step 2.
  - target: {group: "|apps|batch", kind: &kinds Pod|Deployment|StatefulSet|DaemonSet|Job|CronJob, labelSelector: pod.boostport.com/vault-approle}
    patch: &select |
      - {op: add, path: /metadata/labels/vault-selected, value: a}
  - target: {group: "|apps|batch", kind: *kinds, labelSelector: pod.boostport.com/vault-role}
    patch: *select

  # 1. A JSON patch cannot add to a list or map that is missing, so a placeholder creates each of them.
  - target: &pods {version: v1, kind: Pod, labelSelector: vault-selected}
    patch: |
      kind: Pod
      metadata: {name: any, labels: {vault-placeholder: a}, annotations: {vault-placeholder: a}}
      spec: {initContainers: [{name: vault-placeholder}], volumes: [{name: vault-placeholder}]}
  - target: &workloads
      group: apps|batch
      kind: Deployment|StatefulSet|DaemonSet|Job
      labelSelector: vault-selected
    patch: |
      kind: Deployment
      metadata: {name: any}
      spec:
        template:
          metadata: {labels: {vault-placeholder: a}, annotations: {vault-placeholder: a}}
          spec: {initContainers: [{name: vault-placeholder}], volumes: [{name: vault-placeholder}]}
  - target: &cronJobs {group: batch, kind: CronJob, labelSelector: vault-selected}
    patch: |
      kind: CronJob
      metadata: {name: any}
      spec:
        jobTemplate:
          spec:
            template:
              metadata: {labels: {vault-placeholder: a}, annotations: {vault-placeholder: a}}
              spec: {initContainers: [{name: vault-placeholder}], volumes: [{name: vault-placeholder}]}

  # 2. Move the pod to /pod, so that the next steps work for all kinds. Selectors see only /metadata, so it gets the
  # pod's labels and annotations. finish.yaml undoes both.
  - target: *pods
    patch: |
      - {op: remove, path: /metadata/labels/vault-selected}
      - {op: add, path: /pod, value: {}}
      - {op: copy, from: /metadata, path: /pod/metadata}
      - {op: move, from: /spec, path: /pod/spec}
  - target: *workloads
    patch: |
      - {op: move, from: /spec/template, path: /pod}
      - {op: remove, path: /metadata/labels/vault-selected}
      - {op: copy, from: /metadata, path: /workloadMetadata}
      - {op: copy, from: /pod/metadata/labels, path: /metadata/labels}
      - {op: copy, from: /pod/metadata/annotations, path: /metadata/annotations}
  - target: *cronJobs
    patch: |
      - {op: move, from: /spec/jobTemplate/spec/template, path: /pod}
      - {op: remove, path: /metadata/labels/vault-selected}
      - {op: copy, from: /metadata, path: /workloadMetadata}
      - {op: copy, from: /pod/metadata/labels, path: /metadata/labels}
      - {op: copy, from: /pod/metadata/annotations, path: /metadata/annotations}
  # A pod that names an init container is complete.
  - target:
      annotationSelector: vault-placeholder, !pod.boostport.com/vault-init-container, !pod.boostport.com/vault-login-container
    patch: |
      - {op: add, path: /metadata/annotations/vault-pending, value: a}

  # 3. Refuse what cannot work. Kustomize prints the path of a test that fails.
  - target: {annotationSelector: vault-pending, labelSelector: "!pod.boostport.com/vault-approle, !pod.boostport.com/vault-role"}
    patch: |
      - {op: test, value: a, path: "/a pod template lacks the label vault-approle or vault-role of its workload: add it"}
  - target: {annotationSelector: vault-pending, labelSelector: "pod.boostport.com/vault-approle, pod.boostport.com/vault-role"}
    patch: |
      - {op: test, value: a, path: "/a pod has the labels vault-approle and vault-role: remove one"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change=restart", labelSelector: pod.boostport.com/vault-role}
    patch: |
      - {op: test, value: a, path: "/the component does not support restarts with vault-role: write the pod out"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change=restart-containers"}
    patch: |
      - {op: test, value: a, path: "/the component does not support restart-containers: use the chart"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change, !pod.boostport.com/vault-secret-files"}
    patch: |
      - {op: test, value: a, path: "/vault-on-change has no effect without vault-secret-files: remove it"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change, pod.boostport.com/vault-keep=false"}
    patch: |
      - {op: test, value: a, path: "/vault-on-change needs vault-keep: remove one of these annotations"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-containers"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-containers: write the pod out"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-readiness"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-readiness: patch the container vault-keep"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-run-as-user"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-run-as-user: patch the container vault-init"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-resolve"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-resolve: use vault-secret-files"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-secret-env"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-secret-env: use vault-secret-files"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-secrets-path"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-secrets-path: write the pod out"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-all-keys"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-all-keys: remove it"}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-unresolved-references"}
    patch: |
      - {op: test, value: a, path: "/the component does not support vault-unresolved-references: remove it"}
  # The component resolves no variable, so this annotation only allows text that resembles a reference.
  - target:
      annotationSelector: vault-pending, pod.boostport.com/vault-literal-env, pod.boostport.com/vault-literal-env notin (true, false)
    patch: |
      - {op: test, value: a, path: "/vault-literal-env must be true or false"}
  - target:
      annotationSelector: vault-pending, pod.boostport.com/vault-may-expire, pod.boostport.com/vault-may-expire notin (true, false)
    patch: |
      - {op: test, value: a, path: "/vault-may-expire must be true or false"}
  - target:
      annotationSelector: vault-pending, pod.boostport.com/vault-keep, pod.boostport.com/vault-keep notin (true, false)
    patch: |
      - {op: test, value: a, path: "/vault-keep must be true or false"}
  - target:
      annotationSelector: >-
        vault-pending, pod.boostport.com/vault-discard-token, pod.boostport.com/vault-discard-token notin (true, false)
    patch: |
      - {op: test, value: a, path: "/vault-discard-token must be true or false"}
  - target:
      annotationSelector: >-
        vault-pending, pod.boostport.com/vault-credentials,
        pod.boostport.com/vault-credentials notin (token, secret-id, wrapped-secret-id, none)
    patch: |
      - {op: test, value: a, path: "/vault-credentials must be token, secret-id, wrapped-secret-id or none"}

  # 4. Build the init container at /init, and add the volumes.
  - target: {annotationSelector: "vault-pending, !pod.boostport.com/vault-approle", labelSelector: pod.boostport.com/vault-approle}
    patch: |
      - op: copy
        from: /pod/metadata/labels/pod.boostport.com~1vault-approle
        path: /pod/metadata/annotations/pod.boostport.com~1vault-approle
  - target: {annotationSelector: "vault-pending, !pod.boostport.com/vault-role", labelSelector: pod.boostport.com/vault-role}
    patch: |
      - op: copy
        from: /pod/metadata/labels/pod.boostport.com~1vault-role
        path: /pod/metadata/annotations/pod.boostport.com~1vault-role
  - target: {annotationSelector: vault-pending}
    path: init-container.yaml
  - target: {annotationSelector: vault-pending, labelSelector: pod.boostport.com/vault-approle}
    patch: |
      - op: copy
        from: /pod/metadata/annotations/pod.boostport.com~1vault-approle
        path: /init/env/0/valueFrom/configMapKeyRef/key
      - {op: add, path: /pod/metadata/annotations/pod.boostport.com~1vault-init-container, value: vault-init}
  - target: {annotationSelector: vault-pending, labelSelector: pod.boostport.com/vault-role}
    path: service-account.yaml
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change"}
    patch: |
      - {op: add, path: /metadata/annotations/pod.boostport.com~1vault-keep, value: "true"}
  # The last volume is that of the login.
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-keep=true"}
    patch: |
      - op: add
        path: /pod/spec/volumes/-1/projected/sources/-
        value:
          downwardAPI:
            items: [{path: refresh, fieldRef: {fieldPath: "metadata.annotations['pod.boostport.com/vault-refresh']"}}]
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-secret-files"}
    patch: |
      - op: add
        path: /init/env/-
        value:
          name: SECRET_FILES
          valueFrom: {fieldRef: {fieldPath: "metadata.annotations['pod.boostport.com/vault-secret-files']"}}
      - {op: add, path: /init/env/-, value: {name: SETTINGS_FROM_LABEL, value: "true"}}
      - {op: add, path: /init/volumeMounts/-, value: {name: vault-secrets, mountPath: /vault/secrets}}
      - {op: add, path: /pod/spec/volumes/-, value: {name: vault-secrets, emptyDir: {medium: Memory, sizeLimit: 32Mi}}}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-credentials in (secret-id, wrapped-secret-id)"}
    patch: |
      - {op: add, path: /init/env/-, value: {name: RETRIEVE_TOKEN, value: "false"}}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-credentials=wrapped-secret-id"}
    patch: |
      - {op: add, path: /init/env/-, value: {name: UNWRAP_SECRET, value: "false"}}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-discard-token=true"}
    patch: |
      - {op: add, path: /init/env/-, value: {name: DISCARD_TOKEN, value: "true"}}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-credentials=token"}
    patch: &bareToken |
      - {op: add, path: /init/env/-, value: {name: BARE_TOKEN, value: "true"}}
  - target: {annotationSelector: "vault-pending, !pod.boostport.com/vault-credentials, !pod.boostport.com/vault-secret-files"}
    patch: *bareToken
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-refresh-interval"}
    patch: |
      - {op: add, path: /variable, value: {name: SECRET_REFRESH_INTERVAL}}
      - {op: copy, from: /pod/metadata/annotations/pod.boostport.com~1vault-refresh-interval, path: /variable/value}
      - {op: move, from: /variable, path: /init/env/-}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-on-change"}
    patch: |
      - {op: add, path: /variable, value: {name: ON_CHANGE}}
      - {op: copy, from: /pod/metadata/annotations/pod.boostport.com~1vault-on-change, path: /variable/value}
      - {op: move, from: /variable, path: /init/env/-}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-cpu"}
    patch: |
      - {op: copy, from: /pod/metadata/annotations/pod.boostport.com~1vault-cpu, path: /init/resources/requests/cpu}
      - {op: copy, from: /init/resources/requests/cpu, path: /init/resources/limits/cpu}
  - target: {annotationSelector: "vault-pending, pod.boostport.com/vault-memory"}
    patch: |
      - {op: copy, from: /pod/metadata/annotations/pod.boostport.com~1vault-memory, path: /init/resources/requests/memory}
      - {op: copy, from: /init/resources/requests/memory, path: /init/resources/limits/memory}

# 5. Refuse a reference in a variable. 6. Add the mounts to the pod's own containers. 7. Insert our containers, and undo steps 1 and 2.
transformers: [refuse-references.yaml, add-mounts.yaml, finish.yaml]
