  # The warning for a proxy of Istio that gets one of our variables: docs/service-mesh.md. It continues the validations
  # of no-effect.yaml, which selects the same objects.
  #
  # A pod has passed Istio's webhook, so it shows which container starts first. For a template, Istio's default counts.
  - expression: |-
      !variables.isNew || !variables.isOurs || !(variables.isPod
        ? [variables.pod.spec.?initContainers.orValue([])].exists(all, all.exists(c, c.name == 'istio-proxy' &&
            c.?env.orValue([]).exists(e, e.?valueFrom.?fileKeyRef.?volumeName.orValue('') == 'vault-env') &&
            all.filter(first, first.name == c.name || first.name == variables.marker)[0].name == c.name))
        : variables.annotations[?'sidecar.istio.io/nativeSidecar'].orValue('') != 'false' &&
          !('sidecar.istio.io/status' in variables.annotations) &&
          (variables.pod.spec.?initContainers.orValue([]) + variables.pod.spec.containers).exists(c, c.name == 'istio-proxy' && (
            c.?env.orValue([]).exists(e, e.?value.orValue('').matches(r'(^|\$\{)vault:[^:\s].*#')) ||
            [variables.annotations[?'pod.boostport.com/vault-secret-env'].orValue('')].exists(lines,
              lines.matches(r'(?m)^\s*istio-proxy/') || lines.matches(r'(?m)^\s*[\w.-]+=') &&
                variables.annotations[?'pod.boostport.com/vault-containers'].orValue('')
                  .matches(r'^\s*$|(^|,)\s*istio-proxy\s*(,|$)')))))
    messageExpression: |-
      variables.subject + ' gives istio-proxy a variable from Vault. If the proxy is a native sidecar, it starts before ' +
      'vault-init, so each waits for the other. Name the other containers in pod.boostport.com/vault-containers, and ' +
      'give the proxy no reference. See docs/service-mesh.md'
