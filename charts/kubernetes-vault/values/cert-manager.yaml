# For an installation of `kubernetes-vault init`: a ServiceMonitor, whose client certificate cert-manager gets from Vault's PKI and renews.
# docs/operations.md#the-certificate-of-prometheus has the commands for Vault. Needs cert-manager 1.12, in the namespace cert-manager.
serviceMonitor:
  enabled: true
  certManager:
    enabled: true
    issuerRef: {kind: Issuer, name: kubernetes-vault-scraper}
extraObjects:
  scraper-issuer: |
    apiVersion: cert-manager.io/v1
    kind: Issuer
    metadata: {name: kubernetes-vault-scraper, namespace: "{{ .Release.Namespace }}"}
    spec:
      vault:
        server: {{ required "values/cert-manager.yaml needs vault.addr" .Values.vault.addr | quote }}
        {{- with .Values.vault.caCert }}
        caBundle: {{ b64enc . }}
        {{- end }}
        {{- with (.Values.config.vault).namespace }}
        namespace: {{ quote . }}
        {{- end }}
        path: {{ printf "%s/sign/prometheus" (include "kubernetes-vault.pkiMount" .) | quote }}
        auth:
          kubernetes:
            mountPath: {{ include "kubernetes-vault.loginMount" . | required "values/cert-manager.yaml needs installation.name" | print "/v1/auth/" | quote }}
            role: kubernetes-vault-scraper
            serviceAccountRef: {name: kubernetes-vault-scraper}
  # cert-manager logs in to Vault with a token of this service account.
  scraper-account:
    apiVersion: v1
    kind: ServiceAccount
    metadata: {name: kubernetes-vault-scraper, namespace: "{{ .Release.Namespace }}"}
  scraper-role:
    apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata: {name: kubernetes-vault-scraper, namespace: "{{ .Release.Namespace }}"}
    rules:
      - {apiGroups: [""], resources: [serviceaccounts/token], resourceNames: [kubernetes-vault-scraper], verbs: [create]}
  scraper-role-binding:
    apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: kubernetes-vault-scraper, namespace: "{{ .Release.Namespace }}"}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kubernetes-vault-scraper}
    subjects:
      - {kind: ServiceAccount, name: cert-manager, namespace: cert-manager}
