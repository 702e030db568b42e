apiVersion: apps/v1
kind: Deployment
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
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
          image: {{ controller_image }}
          imagePullPolicy: IfNotPresent
          env:
            - name: KUBERNETES_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: VAULT_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ secret }}
                  key: token
          volumeMounts:
            - name: config
              mountPath: /kubernetes-vault
      volumes:
        - name: config
          configMap:
            name: kubernetes-vault
