# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kubernetes-vault
  namespace: default
spec:
  replicas: 3
  selector:
    matchLabels:
      run: kubernetes-vault
  template:
    metadata:
      labels:
        run: kubernetes-vault
    spec:
      serviceAccountName: kubernetes-vault
      containers:
        # No command and no arguments: the image's entry point reads /kubernetes-vault/kubernetes-vault.yml.
        - name: kubernetes-vault
          image: localhost/kubernetes-vault/controller:0.11.0
          imagePullPolicy: IfNotPresent
          env:
            - name: KUBERNETES_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: VAULT_TOKEN
              valueFrom:
                secretKeyRef:
                  name: kubernetes-vault
                  key: token
          volumeMounts:
            - name: config
              mountPath: /kubernetes-vault
      volumes:
        - name: config
          configMap:
            name: kubernetes-vault
