{{/* A value as a CEL literal. Strings stay text, because CEL has the escapes of Go. toJson would leave U+0085
unescaped, which YAML reads as a line break. */}}
{{- define "kubernetes-vault.cel" -}}
{{- $items := list -}}
{{- if kindIs "map" . -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $items = append $items (printf "%+q: dyn(%s)" $key (include "kubernetes-vault.cel" $value)) -}}
{{- end -}}
{{- end -}}
{{- printf "{%s}" (join ", " $items) -}}
{{- else if kindIs "slice" . -}}
{{- range . -}}
{{- $items = append $items (include "kubernetes-vault.cel" .) -}}
{{- end -}}
{{- printf "[%s]" (join ", " $items) -}}
{{- else if kindIs "string" . -}}
{{- printf "%+q" . -}}
{{- else -}}
{{- toJson . -}}
{{- end -}}
{{- end }}

{{/* Like the controller, it ignores letter case. The API server refuses a policy with an invalid pattern. */}}
{{- define "kubernetes-vault.watchedInCel" -}}
{{- if hasPrefix "~" (include "kubernetes-vault.watchNamespace" .) -}}
request.namespace.matches({{ print "(?i)" (trimPrefix "~" (include "kubernetes-vault.watchNamespace" .)) | printf "%+q" }})
{{- else -}}
request.namespace == {{ lower (include "kubernetes-vault.watchNamespace" .) | printf "%+q" }}
{{- end -}}
{{- end }}

{{/* The version of MutatingAdmissionPolicy. Helm knows kinds, such as v1/Pod, only if it has asked a cluster. */}}
{{- define "kubernetes-vault.injectionVersion" -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- $given := .Values.injection.apiVersion | default "" | trimPrefix "admissionregistration.k8s.io/" -}}
{{- $found := "" -}}
{{- range $given | empty | ternary (list "v1beta1" "v1") (list $given) -}}
{{- if $apis.Has (printf "admissionregistration.k8s.io/%s/MutatingAdmissionPolicy" .) }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- if or $found (and $given (not ($apis.Has "v1/Pod"))) -}}
{{- $found | default $given -}}
{{- else if $apis.Has "v1/Pod" -}}
{{- $value := include "kubernetes-vault.injects" . | empty | ternary "serviceAccountLogin.injection" "injection.enabled" -}}
{{- fail (printf "%[1]s: this cluster has no MutatingAdmissionPolicy %[2]s. v1 needs Kubernetes 1.36, and v1beta1 needs 1.34 with its feature gate. Correct injection.apiVersion, or set %[1]s=false and use the Kustomize component: docs/other-installations.md#older-clusters" $value ($given | default "API")) -}}
{{- else if semverCompare ">=1.36.0-0" .Capabilities.KubeVersion.Version -}}
v1
{{- else -}}
{{- fail "injection.apiVersion is missing, and Helm has no cluster to ask: set it to v1 for Kubernetes 1.36, or to v1beta1 for 1.34 and 1.35 with the feature gate" -}}
{{- end -}}
{{- end }}

{{/* Copies variables into another policy, as a JSON list: those in `names`, and all that they need. From `root`, `files`,
`names`, `prefix`, `replaced` with other expressions by their names, and `object`, which takes the place of that word. */}}
{{- define "kubernetes-vault.copiedVariables" -}}
{{- $text := "" -}}
{{- range .files }}{{ $text = print $text ($.root.Files.Get .) }}{{ end -}}
{{- $all := (fromYaml $text).variables -}}
{{- $own := list -}}
{{- range $all }}{{ $own = append $own .name }}{{ end -}}
{{- $pattern := printf `variables\.(%s)\b` (join "|" $own) -}}

{{- $needed := dict -}}
{{- range .names }}{{ $_ := set $needed (print "variables." .) true }}{{ end -}}
{{- $copies := list -}}
{{- range reverse $all -}}
{{- if hasKey $needed (print "variables." .name) -}}
{{- $expression := get ($.replaced | default dict) .name | default .expression -}}
{{- range regexFindAll $pattern $expression -1 }}{{ $_ := set $needed . true }}{{ end -}}
{{- $expression = regexReplaceAll $pattern $expression (print "variables." ($.prefix | default "") "${1}") -}}
{{- $expression = regexReplaceAll `(^|[^\w.'])object\.` $expression (print "${1}" ($.object | default "object") ".") -}}
{{- $copies = prepend $copies (dict "name" (print ($.prefix | default "") .name) "expression" $expression) -}}
{{- end -}}
{{- end -}}
{{- toJson $copies -}}
{{- end }}

{{/* A policy and its binding. From `root`, `kind`, `version`, `name`, `files`, `settings`, `overrides`, `binding`,
`moreBindings` by the ends of their names, `annotations`, and `copies` for the template above. The files together are the spec, and `overrides` replaces keys
of it. */}}
{{- define "kubernetes-vault.policy" -}}
{{- $apiVersion := printf "admissionregistration.k8s.io/%s" .version -}}
{{- $name := printf "%s-%s-%s" .root.Release.Namespace .root.Values.fullnameOverride .name -}}
{{- include "kubernetes-vault.owner" (list .root $apiVersion .kind "" $name "use the name of that release, or delete the policy and its binding: docs/annotations.md") -}}
{{- $expressions := dict "watched" (include "kubernetes-vault.watchedInCel" .root) -}}
{{- range $key, $value := .settings -}}
{{- $_ := set $expressions $key (include "kubernetes-vault.cel" $value) -}}
{{- end -}}
{{- $variables := list -}}
{{- range $key, $expression := $expressions -}}
{{- $variables = append $variables (dict "name" $key "expression" $expression) -}}
{{- end -}}
{{- range .copies -}}
{{- $variables = concat $variables (include "kubernetes-vault.copiedVariables" (set . "root" $.root) | fromJsonArray) -}}
{{- end -}}
{{- $text := "" -}}
{{- range .files }}{{ $text = print $text ($.root.Files.Get .) }}{{ end -}}
{{- $spec := mergeOverwrite (fromYaml $text) (.overrides | default dict) -}}
{{- $_ := set $spec "variables" (concat $variables $spec.variables) -}}
{{- $objects := list (dict "kind" .kind "name" $name "spec" $spec) -}}
{{- range $end, $binding := merge (dict "" .binding) (.moreBindings | default dict) -}}
{{- $objects = append $objects (dict "kind" (print $.kind "Binding") "name" (print $name $end) "spec" (merge (dict "policyName" $name) $binding)) -}}
{{- end -}}
{{- range $objects }}
---
apiVersion: {{ $apiVersion }}
kind: {{ .kind }}
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" $.root "name" .name "namespace" "") | nindent 2 }}
  {{- with $.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- toYaml .spec | nindent 2 }}
{{- end }}
{{- end }}

{{- define "kubernetes-vault.audience" -}}
kubernetes-vault://{{ .Release.Namespace }}/{{ .Values.fullnameOverride }}
{{- end }}

{{/* The mutating policy of a label. From `root`, `name`, `login` (a file), `overrides`, more `settings`, and `templates` with
the `name`, `label` and `marker` of the policy that applies the same rules to workloads. */}}
{{- define "kubernetes-vault.mutatingPolicy" -}}
{{- $values := .root.Values.injection -}}
{{- $settings := dict
  "audience" (include "kubernetes-vault.audience" .root)
  "caConfigMap" (printf "%s-ca" .root.Values.fullnameOverride)
  "image" (include "kubernetes-vault.image" (dict "root" .root "image" $values.image))
  "imagePullPolicy" $values.image.pullPolicy
  "imagePullSecrets" ($values.imagePullSecrets | default list)
  "resources" $values.resources
  "securityContext" ($values.securityContext | default dict)
  "inPlace" (and .root.Values.restarts.enabled .root.Values.restarts.inPlace | default false)
  "unresolvedReferences" $values.unresolvedReferences -}}
{{- range $key, $value := .settings }}{{ $_ := set $settings $key $value }}{{ end -}}
{{- with include "kubernetes-vault.keyExchange" .root -}}
{{- /* First, because the last definition counts. */ -}}
{{- $_ := set $settings "env" (prepend $settings.env (dict "name" "VAULT_TLS_KEY_EXCHANGE" "value" .)) -}}
{{- end -}}
{{- with (.root.Values.installation).store -}}
{{- if regexMatch "^(sys|auth)(/|$)|(^|/)[.][.]?(/|$)" . -}}
{{- fail "installation.store must be the mount of a KV store, such as secret: not sys or auth, and without a part . or .." -}}
{{- end -}}
{{- /* The schema allows no $, which the kubelet would expand. */ -}}
{{- $_ := set $settings "env" (prepend $settings.env (dict "name" "SECRET_STORE" "value" .)) -}}
{{- end -}}
{{- $files := list "injection/mutating.yaml" .login -}}
{{- range $path, $_ := .root.Files.Glob "injection/mutating/[1-9]*.yaml" }}{{ $files = append $files $path }}{{ end -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .root
  "kind" "MutatingAdmissionPolicy"
  "version" (include "kubernetes-vault.injectionVersion" .root)
  "name" .name
  "files" $files
  "overrides" .overrides
  "binding" dict
  "settings" $settings) -}}

{{- with .templates -}}
{{- $copies := list (dict "files" (list "injection/workloads.yaml") "names" (list "subject" "labels" "containers" "isUsersOwn")) -}}
{{- range $index, $prefix := list "new_" "old_" -}}
{{- $template := printf "variables.templates[%d]" $index -}}
{{- $copies = append $copies (dict "files" $files "names" (list "error") "prefix" (print $prefix "pod_") "object" $template) -}}
{{- $names := list "labelError" "annotationError" "hasInitContainer" -}}
{{- $copies = append $copies (dict "files" (list "injection/validating.yaml") "names" $names "prefix" $prefix "object" $template) -}}
{{- end -}}
{{- include "kubernetes-vault.policy" (dict
  "root" $.root
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" .name
  "files" (list "policies/templates.yaml")
  "copies" $copies
  "binding" (dict "validationActions" (list "Deny"))
  "settings" (merge (dict "label" .label "marker" .marker "refuses" true) (pick $settings "calls" "env" "unresolvedReferences"))) -}}
{{- end -}}
{{- end }}

{{/* Fails if the cluster cannot have a validating policy. From the root, and the value that asks for one. */}}
{{- define "kubernetes-vault.needsValidatingPolicies" -}}
{{- $apis := (first .).Capabilities.APIVersions -}}
{{- if and ($apis.Has "v1/Pod") (not ($apis.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")) -}}
{{- fail (printf "%s: this cluster has no ValidatingAdmissionPolicy, which needs Kubernetes 1.30; set this value to false" (last .)) -}}
{{- end -}}
{{- end }}

{{/* The validating policy of a label. From `root`, `name`, `label`, `marker` and `overrides`.
It stays after `helm uninstall`: otherwise labelled pods would then start with "vault:..." as their password. */}}
{{- define "kubernetes-vault.validatingPolicy" -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .root
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" .name
  "files" (list "injection/validating.yaml")
  "overrides" .overrides
  "annotations" (dict
    "helm.sh/resource-policy" "keep"
    "argocd.argoproj.io/sync-options" "Prune=false"
    "argocd.argoproj.io/compare-options" "IgnoreExtraneous")
  "binding" (dict "validationActions" (list "Deny"))
  "settings" (dict "audience" (include "kubernetes-vault.audience" .root) "label" .label "marker" .marker)) -}}
{{- end }}

{{/* A policy of injection/workloads.yaml. From `root`, `name`, `files`, `settings` and `action`. At the operation
`skipsPodsAt`, other pods cost the API server nothing. At `seesLabelledPodsAt`, it sees those with one of `labels`. */}}
{{- define "kubernetes-vault.workloadPolicy" -}}
{{- $pods := dict "apiGroups" (list "") "apiVersions" (list "v1") "resources" (list "pods") "scope" "*" -}}
{{- $all := dict "matchPolicy" "Equivalent" "namespaceSelector" dict "objectSelector" dict -}}

{{- /* A selector has no "or", so each label has its own binding. */ -}}
{{- $bindings := dict -}}
{{- range .labels -}}
{{- $match := set (deepCopy $all) "resourceRules" (list (set (deepCopy $pods) "operations" (list $.seesLabelledPodsAt))) -}}
{{- $_ := set $match.objectSelector "matchExpressions" (list (dict "key" (print "pod.boostport.com/" .) "operator" "Exists")) -}}
{{- $_ := set $bindings (print "-" .) (dict "validationActions" (list $.action) "matchResources" $match) -}}
{{- end -}}
{{- $_ := set $all "excludeResourceRules" (list (set $pods "operations" (list .skipsPodsAt))) -}}

{{- include "kubernetes-vault.policy" (dict
  "root" .root
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" .name
  "files" .files
  "binding" (dict "validationActions" (list .action) "matchResources" $all)
  "moreBindings" $bindings
  "settings" .settings) -}}
{{- end }}
