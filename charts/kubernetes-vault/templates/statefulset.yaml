{{- if include "kubernetes-vault.hasController" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "annotations" .Values.annotations) | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  # All replicas start at once: none is ready before they have found each other.
  podManagementPolicy: Parallel
  serviceName: {{ .Values.fullnameOverride }}
  selector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "kubernetes-vault.selector" . | fromYaml) .Values.podLabels .Values.commonLabels (include "kubernetes-vault.mesh.labels" . | fromYaml) | toYaml | nindent 8 }}
      annotations:
        {{- $checksum := dict "checksum/config" (print (include "kubernetes-vault.config" .) .Values.vault.caCert | sha256sum) }}
        {{- /* A new replica needs no old volume. With several replicas, the disruption budget protects the quorum. */}}
        {{- $evictable := dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "raft" }}
        {{- $ports := dict "root" . "inbound" "9090,45678,45679,45680" "outbound" "45678,45679,50000" "own" .Values.podAnnotations }}
        {{- merge $checksum (include "kubernetes-vault.mesh.annotations" $ports | fromJson) $evictable | toYaml | nindent 8 }}
    spec:
      # Time to finish pushes in progress (10 s) and to leave the cluster cleanly.
      terminationGracePeriodSeconds: 30
      {{- with include "kubernetes-vault.priorityClass" . }}
      priorityClassName: {{ quote . }}
      {{- end }}
      securityContext:
        {{- $context := deepCopy (.Values.podSecurityContext | default dict) }}
        {{- /* The proxy starts first, and one of its connections could get 45678 to 45680 as its source port.
        Fewer policies allow ip_local_reserved_ports. */}}
        {{- if and .Values.mesh (not (hasKey $context "sysctls")) }}
        {{- $_ := set $context "sysctls" (list (dict "name" "net.ipv4.ip_local_port_range" "value" "45681 60999")) }}
        {{- end }}
        {{- /* Most new volumes belong to root. OpenShift chooses the group itself. */}}
        {{- if and .Values.persistence.enabled (not (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
        {{- merge $context (dict "fsGroup" 65532) | toYaml | nindent 8 }}
        {{- else }}
        {{- toYaml $context | nindent 8 }}
        {{- end }}
      affinity:
        {{- include "kubernetes-vault.affinity" . | nindent 8 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | replace "{name}" $.Values.fullnameOverride | nindent 8 }}
      {{- end }}
      containers:
        - command: [kubernetes-vault]
          args: ["--config=/kubernetes-vault/kubernetes-vault.yml"]
          ports:
            - name: metrics
              containerPort: 9090
            - name: health
              containerPort: 8080
            - name: gossip
              containerPort: 45678
            - name: raft
              containerPort: 45679
          startupProbe:
            httpGet:
              path: /startupz
              port: 8080
            periodSeconds: 1
            # A first start may wait for the API server, and for Vault to issue a certificate.
            failureThreshold: 300
          livenessProbe:
            httpGet:
              path: /livez
              port: 8080
            periodSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: 8080
            periodSeconds: 5
          {{- include "kubernetes-vault.container" . | nindent 10 }}
            - name: raft
              mountPath: /var/lib/kubernetes-vault
      {{- include "kubernetes-vault.pod" . | nindent 6 }}
      {{- if not .Values.persistence.enabled }}
        - name: raft
          emptyDir: {}
      {{- else }}
  volumeClaimTemplates:
    # The API server adds apiVersion and kind. Without them here, Argo CD reports a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: raft
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.persistence.size }}
      {{- end }}
{{- end }}
