  # Replaces injection/mutating/0-login.yaml for the label vault-role: docs/service-account-login.md.
  #
  # It has three more settings: isKubernetesAuth, loginAudience and vaultCaSources. `calls` says whether the pod may report.

  - name: role
    expression: variables.options.?role.orValue(object.metadata.labels['pod.boostport.com/vault-role'])
  - name: login
    expression: |-
      {'label': dyn('role'), 'marker': dyn('login-container'), 'volumeNames': dyn(['vault-login', 'vault-identity'])}
  # Only `keep` reports.
  - name: reports
    expression: variables.calls && variables.keep
  # OpenBao renews a token only while the service account token of its login is valid. Kubernetes auth refuses that
  # once the pod is deleted. JWT auth cannot, so it must not get a long one.
  - name: loginSeconds
    expression: "variables.isKubernetesAuth ? 365 * 86400 : variables.identitySeconds"
  # Each token has its own volume, so that neither is sent in place of the other. The pod starts without the
  # controller's CA, because its login needs no controller.
  - name: loginVolumes
    expression: |-
      [{'name': dyn('vault-login'), 'projected': dyn({'sources':
        [dyn({'serviceAccountToken': {
          ?'audience': optional.ofNonZeroValue(dyn(variables.loginAudience)),
          'expirationSeconds': dyn(variables.loginSeconds),
          'path': dyn('token')
        }})] + dyn(variables.vaultCaSources) + dyn(variables.refreshSources)
      })}] +
      (!variables.reports ? [] : [{'name': dyn('vault-identity'), 'projected': dyn({'sources': [
        {'serviceAccountToken': {
          'audience': dyn(variables.audience),
          'expirationSeconds': dyn(variables.identitySeconds),
          'path': dyn('token')
        }},
        {'configMap': {'name': dyn(variables.caConfigMap), 'optional': dyn(true)}}
      ]})}])
  - name: loginMounts
    expression: |-
      ([['vault-login', 'vault-login']] + (variables.reports ? [['vault-identity', 'kubernetes-vault']] : []))
        .map(pair, dyn({'name': dyn(pair[0]), 'mountPath': dyn('/var/run/secrets/' + pair[1]), 'readOnly': dyn(true)}))
  - name: loginEnv
    expression: "[{'name': dyn('VAULT_AUTH_ROLE'), 'value': dyn(variables.role)}]"
  - name: loginErrors
    expression: |-
      [
        size(variables.role) <= 253 && variables.role.matches(r'^\w([\w.-]*\w)?$') ? '' :
          'The ' + (has(variables.options.role) ? 'annotation' : 'label') + ' pod.boostport.com/vault-role must name a ' +
          'role in Vault, such as internal-app: up to 253 letters, digits and "_", with "-" and "." inside',
        !variables.options.?credentials.orValue('').endsWith('secret-id') ? '' :
          'Only an AppRole has a secret_id: set vault-credentials to token or none, or use the label vault-approle',
        variables.onChange != 'restart' || variables.calls ? '' :
          'With vault-on-change: restart, the pod reports to the controller: set restarts.enabled and ' +
          'serviceAccountLogin.rolesHaveAudience in the chart'
      ]
