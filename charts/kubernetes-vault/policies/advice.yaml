  # The warnings that are never a refusal. They continue the validations of injection/workloads.yaml.
  - expression: "!variables.isChecked || variables.isRunningPod || variables.isOurs[0] || variables.shortNames[0] == ''"
    messageExpression: "!variables.isChecked ? '' : variables.subject + ' ' + variables.shortNames[0] + '. See docs/annotations.md'"
  - expression: |-
      !variables.isRunningPod || !variables.isChecked ||
        variables.logins.all(key, dyn(oldObject).metadata.?labels[?key].orValue('') == variables.labels[0][?key].orValue('')) &&
        variables.options.filter(name, !(name in ['vault-refresh', 'vault-unresolved-references'])).map(name, 'pod.boostport.com/' + name)
          .all(key, dyn(oldObject).metadata.?annotations[?key].orValue('') == variables.annotations[0][?key].orValue(''))
    messageExpression: |-
      variables.subject + ' already exists, so a change of our labels and annotations has no effect. Change the pod template, ' +
      'or create the pod again. See docs/annotations.md'
  # A proxy of Istio that gets one of our variables: docs/service-mesh.md. A pod has passed Istio's webhook, so it shows which
  # container starts first. For a template, Istio's default counts.
  - expression: |-
      !variables.isChecked || variables.isRunningPod || !variables.isOurs[0] || !(variables.isPod
        ? [variables.templates[0].spec.?initContainers.orValue([])].exists(all, all.exists(c, c.name == 'istio-proxy' &&
            c.?env.orValue([]).exists(e, e.?valueFrom.?fileKeyRef.?volumeName.orValue('') == 'vault-env') &&
            all.filter(first, first.name == c.name || first.name == variables.markers[0])[0].name == c.name))
        : variables.annotations[0][?'sidecar.istio.io/nativeSidecar'].orValue('') != 'false' &&
          !('sidecar.istio.io/status' in variables.annotations[0]) &&
          variables.containers[0].exists(c, c.name == 'istio-proxy' && (
            c.?env.orValue([]).exists(e, e.?value.orValue('').matches(r'(^|\$\{)vault:[^:\s].*#')) ||
            [variables.annotations[0][?'pod.boostport.com/vault-secret-env'].orValue('')].exists(lines,
              lines.matches(r'(?m)^\s*istio-proxy/') || lines.matches(r'(?m)^\s*[\w.-]+=') &&
                variables.annotations[0][?'pod.boostport.com/vault-containers'].orValue('')
                  .matches(r'^\s*$|(^|,)\s*istio-proxy\s*(,|$)')))))
    messageExpression: |-
      variables.subject + ' gives istio-proxy a variable from Vault. If the proxy is a native sidecar, it starts before ' +
      'vault-init, so each waits for the other. Name the other containers in pod.boostport.com/vault-containers, and ' +
      'give the proxy no reference. See docs/service-mesh.md'
