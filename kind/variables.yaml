# The pod of variables.sh. Neither container runs as the init container's user.
apiVersion: v1
kind: Pod
metadata:
  name: values
  namespace: shop
  labels:
    pod.boostport.com/vault-approle: shop.values
  annotations:
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-refresh-interval: 1s
    pod.boostport.com/vault-secret-files: |
      password=secret/shop/values#PASSWORD
      directory/=secret/shop/values/files
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -c, 'trap exit TERM; sleep 3600 & wait']
      securityContext: {runAsUser: 4711}
      env:
        - {name: PASSWORD, value: "vault:secret/shop/values#PASSWORD"}
        - {name: URL, value: "postgres://app:$(PASSWORD)@db"}
        - {name: EMPTY, value: "vault:secret/shop/values#EMPTY"}
        - {name: ABSENT, value: "vault:secret/shop/values#ABSENT optional"}
        - {name: TEXT, value: "<${vault:secret/shop/values#EMPTY}${vault:secret/shop/values#ABSENT optional}>"}
        - {name: LINES, value: "vault:secret/shop/values#LINES"}
        - {name: DOLLARS, value: "vault:secret/shop/values#DOLLARS"}
        - {name: QUOTES, value: "vault:secret/shop/values#QUOTES"}
        - {name: NON_LATIN, value: "vault:secret/shop/values#NON_LATIN"}
        - {name: LONG, value: "vault:secret/shop/values#LONG"}
        - {name: LARGE, value: "vault:secret/shop/values#LARGE"}
        - {name: RETURNS, value: "vault:secret/shop/values#RETURNS"}
    - name: other
      image: busybox:1.37
      command: [sleep, "3600"]
      env:
        - {name: PASSWORD, value: "vault:secret/shop/values#OTHER"}
