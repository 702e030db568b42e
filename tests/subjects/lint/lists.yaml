apiVersion: v1
kind: Secret
metadata: {name: db}
stringData:
  URL: db://app:${vault:secret/shop/blog#database encode=url}@db
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: blog-ports, namespace: shop}
spec:
  template:
    spec:
      initContainers:
        - {name: first, image: app}
        - {name: second, image: app, envFrom: [{secretRef: {name: db}}], env: [{name: COPY, value: $(URL)}]}
      containers:
        - name: app
          image: app
          ports: [{name: http, containerPort: 80}, {name: metrics, containerPort: 80}]
---
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: blog-rollout}
spec:
  template:
    metadata: {labels: {app: blog}, annotations: null}
    spec:
      containers:
        - {name: proxy, image: proxy}
        - {name: app, image: app, envFrom: [{secretRef: {name: db}}]}
---
apiVersion: other.example/v2
kind: Cluster
metadata: {name: blog-cluster}
spec:
  groups:
    - size: 1
    - template:
        metadata: {labels: {app: blog}}
        spec:
          containers: [{name: app, image: app, envFrom: [{secretRef: {name: db}}]}]
