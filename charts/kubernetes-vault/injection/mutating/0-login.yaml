  # What depends on the login: here, the AppRole's secret_id from the controller.

  - name: role
    expression: variables.options.?approle.orValue(object.metadata.labels['pod.boostport.com/vault-approle'])
  # `label` and `marker` lack their prefix. The marker is the annotation that names the init container.
  - name: login
    expression: |-
      {'label': dyn('approle'), 'marker': dyn('init-container'), 'volumeNames': dyn(['vault-identity'])}
  - name: loginVolumes
    expression: |-
      [{'name': dyn('vault-identity'), 'projected': dyn({'sources': [
        {'serviceAccountToken': {
          'audience': dyn(variables.audience),
          'expirationSeconds': dyn(variables.identitySeconds),
          'path': dyn('token')
        }},
        {'configMap': {'name': dyn(variables.caConfigMap)}}
      ] + dyn(variables.refreshSources)})}]
  - name: loginMounts
    expression: |-
      [dyn({'name': dyn('vault-identity'), 'mountPath': dyn('/var/run/secrets/kubernetes-vault'), 'readOnly': dyn(true)})]
  # A NetworkPolicy of the application may block the push. With hostNetwork, another pod may have port 50000, and the
  # controller's name resolves only with this dnsPolicy.
  - name: callsForPush
    expression: |-
      variables.calls && !variables.env.exists(e, e.name == 'CALL_AFTER') &&
        (!object.spec.?hostNetwork.orValue(false) || object.spec.dnsPolicy == 'ClusterFirstWithHostNet')
  - name: loginEnv
    expression: |-
      [{'name': dyn('VAULT_ROLE_ID'), 'valueFrom': dyn({
        'configMapKeyRef': {'name': string(variables.roleIdConfigMap), 'key': string(variables.role)}
      })}] +
      (variables.callsForPush ? [{'name': dyn('CALL_AFTER'), 'value': dyn('2s')}] : [])
  # The name is also a key of a ConfigMap, which has at most 253 characters.
  - name: loginErrors
    expression: |-
      [
        size(variables.role) <= 253 && variables.role.matches(r'^\w([\w.-]*\w)?$') ? '' :
          'The ' + (has(variables.options.approle) ? 'annotation' : 'label') + ' pod.boostport.com/vault-approle ' +
          'must name an AppRole, such as team-shop.db: up to 253 letters, digits and "_", with "-" and "." inside',
        variables.onChange != 'restart' || variables.calls ? '' :
          'With vault-on-change: restart, the pod calls the controller: set calls.enabled and restarts.enabled in the chart'
      ]
