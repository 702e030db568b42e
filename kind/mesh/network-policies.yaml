# kube-router enforces NetworkPolicies, which the routes of kind/up do not. installation.sh names its image.
apiVersion: v1
kind: Pod
metadata:
  name: kube-router
  namespace: kube-system
spec:
  hostNetwork: true
  containers:
    - name: kube-router
      image: IMAGE
      imagePullPolicy: Never
      args:
        - --kubeconfig=/kubeconfig
        - --run-firewall=true
        - --run-router=false
        - --run-service-proxy=false
        - --enable-cni=false
        # This would ask a cloud's metadata service.
        - --disable-source-dest-check=false
      securityContext: {privileged: true}
      readinessProbe: {httpGet: {path: /healthz, port: 20244}, periodSeconds: 2}
      volumeMounts: [{name: kubeconfig, mountPath: /kubeconfig, readOnly: true}]
  volumes:
    - {name: kubeconfig, hostPath: {path: /etc/kubernetes/admin.conf}}
