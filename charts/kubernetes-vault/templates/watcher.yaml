{{- if .Values.watcher.enabled }}
{{- $values := .Values.watcher }}
{{- $namespaces := include "kubernetes-vault.watcher.namespaces" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" .) | nindent 2 }}
spec:
  # During a rollout, two watchers set the same values, so the second patch changes nothing.
  replicas: 1
  selector:
    matchLabels:
      {{- include "kubernetes-vault.watcher.selector" . | nindent 6 }}
  template:
    metadata:
      # Without podLabels and podAnnotations, with which a webhook may give the controller credentials.
      labels:
        {{- merge (include "kubernetes-vault.watcher.selector" . | fromYaml) .Values.commonLabels (include "kubernetes-vault.mesh.labels" . | fromYaml) | toYaml | nindent 8 }}
      {{- with include "kubernetes-vault.mesh.annotations" (dict "root" . "inbound" "9090" "own" $values.podAnnotations) | fromJson }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "kubernetes-vault.watcher.name" . }}
      {{- with include "kubernetes-vault.placement" . | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: watcher
          image: {{ include "kubernetes-vault.image" (dict "root" . "image" .Values.image) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [kubernetes-vault, watch]
          args:
            - --listen=:9090
            - {{ eq $namespaces "*" | ternary "--all-namespaces" (print "--namespaces=" $namespaces) }}
            - --vault-auth-mount={{ include "kubernetes-vault.watcher.mount" . }}
            - {{ print "--vault-role=" $values.vault.role | quote }}
            - --vault-requests-per-second={{ $values.vault.requestsPerSecond | int }}
            {{- if $values.refresh }}
            - --refresh
            - --refresh-interval-seconds={{ toString $values.refreshIntervalSeconds }}
            {{- with $values.refreshSelector }}
            - {{ print "--refresh-selector=" . | quote }}
            {{- end }}
            {{- end }}
          env:
            {{- include "kubernetes-vault.watcher.env" . | nindent 12 }}
          ports:
            - name: metrics
              containerPort: 9090
          livenessProbe:
            httpGet:
              path: /livez
              port: 9090
            periodSeconds: 10
            # Its one thread also parses the list of all pods.
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: 9090
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- $values.resources | toYaml | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: vault-login
              mountPath: /var/run/secrets/vault-login
              readOnly: true
      volumes:
        - name: vault-login
          projected:
            sources:
              - serviceAccountToken:
                  audience: {{ $values.vault.audience | quote }}
                  expirationSeconds: 600
                  path: token
              {{- with include "kubernetes-vault.watcher.caConfigMap" . }}
              - configMap:
                  name: {{ quote . }}
                  items:
                    - key: {{ $.Values.serviceAccountLogin.caConfigMap.key | quote }}
                      path: vault-ca.crt
              {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" .) | nindent 2 }}
spec:
  clusterIP: None
  # The metrics of a blind watcher say that it is blind.
  publishNotReadyAddresses: true
  selector:
    {{- include "kubernetes-vault.watcher.selector" . | nindent 4 }}
  ports:
    - name: metrics
      port: 9090
      protocol: TCP
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kubernetes-vault.watcher.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 9090
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote .Values.networkPolicy.prometheusNamespace }}
    {{- include "kubernetes-vault.mesh.probes" (list . 9090) }}
{{- end }}
{{- end }}
