apiVersion: v1
kind: Pod
metadata:
  name: queue-0
  labels: {pod.boostport.com/vault-approle: shop.queue}
  annotations: {pod.boostport.com/vault-on-change: restart, pod.boostport.com/vault-readiness: "true"}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: queue, uid: "1", controller: true}]
spec:
  containers:
    - name: app
      image: app:1
      env: [{name: USER, value: "vault:database/creds/queue#username"}]
