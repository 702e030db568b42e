# For secrets.sh.
role: applications
secrets:
  web-tls:
    type: kubernetes.io/tls
    from: pki/issue/web?common_name=shop.example format=tls
  registry:
    type: kubernetes.io/dockerconfigjson
    data:
      .dockerconfigjson: |
        {"auths": {"localhost:5000": {
          "username": "${vault:~/written/secrets-writer/registry#username}",
          "password": "${vault:~/written/secrets-writer/registry#password}"}}}
  web: {from: ~/written/secrets-writer/web}
