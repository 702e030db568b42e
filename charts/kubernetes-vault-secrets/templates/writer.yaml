{{- $plan := include "kubernetes-vault-secrets.plan" . | fromJson -}}
{{- if $plan.definitions -}}
{{- $name := include "kubernetes-vault-secrets.name" . -}}
{{- $account := include "kubernetes-vault-secrets.account" . -}}
{{- if eq (empty .Values.approle) (empty .Values.role) -}}
  {{- fail "Name one login: `approle: NAMESPACE.NAME` for an AppRole, or `role: NAME` for the service account login" -}}
{{- end -}}
{{- if eq $account "default" -}}
  {{- fail "With serviceAccount.name: default, most pods of the namespace could change the Secrets. Choose another name" -}}
{{- end -}}

{{- /* Linux starts no program with a variable of 128 KiB. */ -}}
{{- $definitions := toJson $plan.definitions | replace "$" "\\u0024" | replace "\u0085" "\\u0085" -}}
{{- if gt (max (len $definitions) (join "\n" $plan.lines | len)) 120000 -}}
  {{- fail "The names, labels and annotations of all entries, or their paths, have more than 120 kB. Move some entries to another release" -}}
{{- end -}}

{{- /* The admission policy describes each mounted key in a line of one variable. */ -}}
{{- if or (gt (len $plan.items) 1024) (gt (add (toJson $plan.items | len) (mul (len $plan.items) (add 20 (len $name)))) 98000) -}}
  {{- fail "The entries have too many keys in `data` for one pod. Use `from` for whole secrets, or move some entries to another release" -}}
{{- end -}}

{{- $login := print "pod.boostport.com/vault-" (empty .Values.role | ternary "approle" "role") -}}
{{- $role := .Values.role | default .Values.approle -}}
{{- $labels := include "kubernetes-vault-secrets.labels" . | fromYaml -}}
{{- $_ := set $labels $login (gt (len $role) 63 | ternary "see-annotation" $role) -}}

{{- /* The labels and annotations of the Secrets are in a variable, and must stay text. */ -}}
{{- $annotations := dict "pod.boostport.com/vault-keep" "true" "pod.boostport.com/vault-literal-env" "true" -}}
{{- $_ := set $annotations "kubectl.kubernetes.io/default-container" "writer" -}}
{{- if gt (len $role) 63 -}}
  {{- $_ := set $annotations $login $role -}}
{{- end -}}
{{- with $plan.lines -}}
  {{- $_ := set $annotations "pod.boostport.com/vault-secret-files" (join "\n" .) -}}
{{- end -}}
{{- with $plan.texts -}}
  {{- $_ := set $annotations "pod.boostport.com/vault-resolve" (print "configmap/" $name) -}}
  {{- $_ := set $annotations "checksum/texts" (toJson . | sha256sum) -}}
{{- end -}}
{{- with .Values.refreshInterval -}}
  {{- $_ := set $annotations "pod.boostport.com/vault-refresh-interval" . -}}
{{- end -}}

{{- if .Values.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "kubernetes-vault-secrets.metadata" (list . $account) }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
{{ include "kubernetes-vault-secrets.metadata" (list . "") }}
spec:
  replicas: 1
  # One bad entry keeps a new pod unready. Beside it, the old pod would go on writing the earlier entries.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "kubernetes-vault-secrets.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge $labels (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations: {{- merge $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $account | quote }}
      automountServiceAccountToken: true
      {{- range $field, $value := pick .Values "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with $value }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      containers:
        - name: writer
          {{- with .Values.image }}
          image: {{ .repository }}{{ empty .digest | ternary (.tag | default $.Chart.AppVersion | print ":") (print "@" .digest) }}
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          args: [write-secrets]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
            {{- /* Neither the kubelet nor the admission policy then finds a $ to expand. */}}
            - name: SECRETS_TO_WRITE
              value: {{ toJson $definitions }}
          readinessProbe:
            exec: {command: [/kubernetes-vault-init, ready, --written]}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts:
            # It is writable, because the writer leaves its results there for the sidecar.
            - {name: vault-secrets, mountPath: /vault/secrets}
            {{- if $plan.texts }}
            - {name: texts, mountPath: /vault/texts}
            {{- end }}
      volumes:
        - {name: vault-secrets, emptyDir: {medium: Memory}}
        {{- if $plan.texts }}
        - name: texts
          configMap:
            name: {{ $name | quote }}
            items: {{- toYaml $plan.items | nindent 14 }}
        {{- end }}
{{- end }}
