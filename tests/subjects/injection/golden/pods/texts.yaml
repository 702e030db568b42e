# The init container gets the texts that it must look at, and no others.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      command: [/bin/sh, -ec, "run $(PASSWORD)"]
      args: ["--url=redis://:$(PASSWORD)@cache", "--key=vault:secret/shop/db#key", "--address=https://vault:8200/v1"]
      env:
        - {name: PASSWORD, value: "vault:secret/shop/db#password"}
        - {name: URL, value: "postgres://app:${vault:secret/shop/db#password}@db/shop"}
        - {name: NO_KEY, value: "a ${vault:secret/shop/db}"}
        - {name: NO_BRACES, value: "app:vault:secret/shop/db#password@db"}
        - {name: ESCAPED, value: "vault::secret/shop/db#password"}
        - {name: IMAGE, value: "hashicorp/vault:1.19"}
