  # What cannot work. No message repeats the value of a variable, which may be a password.

  - name: valueErrors
    expression: |-
      variables.options.transformList(name, value,
        name in ['keep', 'discard-token', 'literal-env', 'may-expire', 'readiness'] && !(value in ['true', 'false'])
          ? name + ' must be "true" or "false"'
        : name == 'credentials' && !(value in ['token', 'secret-id', 'wrapped-secret-id', 'none'])
          ? name + ' must be token, secret-id, wrapped-secret-id or none'
        : name == 'containers' && size(variables.selectedNames) == 0
          ? name + ' must list containers, such as "app,worker"'
        : name == 'refresh-interval' &&
            !(value != '' && value.matches('^([0-9]{1,5}h)?([0-9]{1,6}m)?([0-9]{1,7}s)?$') && value.matches('[1-9]'))
          ? name + ' must be 1s or more, such as 30s, 5m or 1h30m'
        : name == 'run-as-user' && !(value.matches('^(0|[1-9][0-9]{0,9})$') && int(value) <= 2147483647)
          ? name + ' must be a user ID, such as "1000"'
        : name == 'cpu' && !(isQuantity(value) && !quantity(value).isLessThan(quantity('1m')))
          ? name + ' must be 1m or more, such as 100m'
        : name == 'memory' && !(isQuantity(value) && !quantity(value).isLessThan(quantity('8Mi')))
          ? name + ' must be 8Mi or more, such as 64Mi'
        : name == 'resolve' && !variables.resolved.all(item, item.matches('^(secret|configmap)/[a-z0-9.-]+$'))
          ? name + ' must list objects as secret/NAME or configmap/NAME, such as "secret/db,configmap/web"'
        : name == 'unresolved-references' && !(value in ['refuse', 'ignore'])
          ? name + ' must be refuse or ignore'
        : name == 'secrets-path' && !(value.matches(r'^(/[^/:\pC]+)+/?$') && !value.matches(r'/\.\.?(/|$)'))
          ? name + ' must be an absolute path without "." or "..", such as /etc/secrets'
        : name == 'secrets-path' && value.matches(r'["\x27]|\pZ(/|$)|/\pZ')
          ? name + ' has a quote, or a space at the start or the end of a name: remove it'
        : name == 'secrets-path' && !variables.hasFiles
          ? name + ' has no effect without vault-secret-files: add that annotation, or remove this one'
        : name == 'on-change' && !value.matches(
            r'^(restart|restart-containers|http://(127\.0\.0\.[0-9]{1,2}|localhost|\[::1\])(:[1-9][0-9]{0,4})?(/[\w./?=&%~+:@,$-]*)?)$')
          ? name + ' must be restart, restart-containers, or a URL on loopback such as http://127.0.0.1:9090/-/reload'
        : (name == 'on-change' || name == 'readiness' && value == 'true') && variables.options.?keep.orValue('') == 'false'
          ? name + ' needs the container that vault-keep: "false" leaves out: remove one of these annotations'
        : name == 'on-change' && !variables.hasSecrets
          ? name + ' has no effect without a secret: add one, or remove this annotation'
        : name == 'on-change' && value.startsWith('http') && !variables.hasFiles && size(variables.copies) == 0
          ? name + ' has a URL, but only files can be reloaded: write restart'
        : name == 'on-change' && value == 'restart-containers' && object.spec.?restartPolicy.orValue('Always') != 'Always'
          ? name + ' would run containers again that have finished: remove it, or set restartPolicy: Always'
        : name == variables.login.marker && value != 'vault-init'
          ? name + ' names no init container of this pod: correct it, or remove it'
        : ''
      ).filter(error, error != '').map(error, 'The annotation pod.boostport.com/vault-' + error)
  - name: optionErrors
    expression: |-
      (variables.loginErrors + [
        variables.logsIn || !(variables.hasSecrets || variables.keep) ? '' :
          'With vault-credentials: ' + variables.credentials + ', the init container has no token for secrets or for ' +
          'vault-keep: remove that annotation, or remove the secrets and vault-keep',
        variables.credentials != 'none' || variables.hasSecrets ? '' :
          'With vault-credentials: none and no secret, the pod gets nothing: add a secret, or remove that annotation',
        !(variables.discardToken && variables.keep) ? '' :
          (variables.onChange != '' ? 'vault-on-change' : variables.hasReadiness ? 'vault-readiness' : 'vault-keep') + ' needs the token that vault-discard-token ' +
          'revokes: remove one of these annotations',
        !variables.discardToken || variables.credentials == 'none' ? '' :
          'vault-discard-token is for a pod that has secrets and does not see the token: remove that annotation, or ' +
          'add a secret and remove vault-credentials',
        object.spec.?os.?name.orValue('') != 'windows' &&
            object.spec.?nodeSelector[?'kubernetes.io/os'].orValue('') != 'windows' ? '' :
          'The init container of kubernetes-vault needs Linux: remove the label from this Windows pod',
        !variables.hasPrivateFile || 'run-as-user' in variables.options || variables.hasOneReader ||
            size(variables.readers) == 0 || variables.readers.exists(user,
              user <= 0 || user == object.spec.?securityContext.?runAsUser.orValue(65532)) ? '' :
          'Only its owner can read a file with such a mode, and the containers have different users: name the owner ' +
          'in vault-run-as-user, or its container in vault-containers',
        variables.env.exists(e, e.name == 'SECRET_STORE') || !(variables.secretEnv + '\n' + variables.options[?'secret-files'].orValue(''))
            .matches(r'(?m)^\s*[^\s#=]+=["\x27]?(vault:)?~/') ? '' :
          'A reference starts with ~, but this installation has no store: set installation.store in the chart, or name the mount',
        variables.keep || !('refresh-interval' in variables.options) ? '' :
          'vault-refresh-interval has no effect without vault-keep: "true": add that annotation, or remove this one',
        !variables.onChange.startsWith('http') || !object.spec.?hostNetwork.orValue(false) ? '' :
          'With hostNetwork, the URL in vault-on-change would reach the node: write restart',
        !variables.hasFiles ||
            !object.metadata.annotations[?'vault.hashicorp.com/agent-inject'].orValue('').matches('^(?i:1|t|true)$') ? '' :
          'The Vault Agent Injector would also add the volume vault-secrets: remove the annotation ' +
          'vault.hashicorp.com/agent-inject'
      ]).filter(error, error != '') +
      variables.selectedNames.filter(name, !variables.containers.exists(c, c.name == name)).map(name,
        'vault-containers names "' + name + '", but the pod has no such container: choose from ' +
        variables.containers.map(c, c.name).join(', '))
  - name: collisionErrors
    expression: |-
      variables.containers.filter(c, c.name in ['vault-init', 'vault-keep']).map(c,
        'kubernetes-vault needs the container name ' + c.name + ': rename your container. If it is the init ' +
        'container of kubernetes-vault, name it in the annotation pod.boostport.com/vault-' + variables.login.marker) +
      variables.ownVolumes.filter(v, v.name in variables.volumeNames && !(v.name in variables.placeholders) ||
          v.name.matches('^vault-object-[0-9]+$'))
        .map(v, 'kubernetes-vault needs the volume name ' + v.name + ': rename your volume') +
      variables.containers.filter(c, c.mounts.exists(m, m.name in variables.login.volumeNames || m.name == 'vault-env')).map(c,
        'The container ' + c.name + ' mounts ' + dyn(variables.login.volumeNames).join(', ') + ' or vault-env, which ' +
        'only kubernetes-vault may read: remove that mount') +
      variables.containers.filter(c, !variables.hasFiles && c.mounts.exists(m, m.name == 'vault-secrets')).map(c,
        'The container ' + c.name + ' mounts vault-secrets, but the pod has no secret files: add vault-secret-files, ' +
        'or remove that mount') +
      variables.containers.transformList(i, c, variables.newMounts[i]
        .filter(new, c.mounts.exists(own, (own.mountPath + '/').startsWith(new.mountPath + '/')))
        .map(new, 'The container ' + c.name + ' has a mount at or below ' + new.mountPath + ': move that mount, ' +
          'mount the volume ' + new.name + ' at another path yourself, or leave the container out of vault-containers')
        .join('. ')).filter(error, error != '')
  - name: envLineErrors
    expression: |-
      size(variables.envLines) > 256 ? ['vault-secret-env has more than 256 lines: use vault-secret-files'] :
        variables.envLines.transformList(i, line, [line.number, dyn(
          !line.isValid
            ? 'is not valid: write [CONTAINER/]VARIABLE=PATH#KEY, such as PASSWORD=secret/shop/db#password'
          : line.container != '' && !variables.containers.exists(c, c.name == line.container)
            ? 'names no container of the pod: choose from ' + variables.containers.map(c, c.name).join(', ')
          : variables.envTargets[line.target] != i
            ? 'repeats the variable of an earlier line: keep one'
          : line.hasComment && !variables.ignoresReferences
            ? 'has a comment, which would become a part of the value: move it to a line of its own, or put the value in quotes'
          : line.seemsJoined && !variables.ignoresReferences
            ? 'seems to contain the next line: in YAML, start the annotation with | in place of >. If the line is right, ' +
              'set vault-unresolved-references: ignore'
          : '')]).filter(pair, pair[1] != '').map(pair, 'Line ' + pair[0] + ' of vault-secret-env ' + pair[1])
  - name: objectErrors
    expression: |-
      variables.hasTooManyObjects
        ? ['The pod has too many variables and volumes from Secrets and ConfigMaps: use vault-secret-env instead of ' +
            'vault-resolve, and set vault-unresolved-references: ignore']
        : variables.resolved.filter(name, !(name in variables.objects)).map(name,
            'vault-resolve names ' + name + ', which the pod does not read: remove it' + (size(variables.objects) == 0
              ? '' : ', or choose from ' + variables.objects.join(', '))) +
          variables.ownVolumes.transformList(i, v,
            v.name in variables.copies && variables.volumeSources[i].exists(s, !(s.object in variables.resolved)),
            'The projected volume ' + v.name + ' has a source of vault-resolve, so its other sources would get no ' +
            'updates: ' + (variables.volumeSources[i].exists(s, s.object == '') ? '' : 'add ' +
              variables.volumeSources[i].map(s, !(s.object in variables.resolved), s.object).join(', ') +
              ' to vault-resolve, or ') + 'move them to a volume of their own')
  # For each container, a set. A search in the list of all variables for each reference would exceed CEL's budget.
  - name: referenceNames
    expression: |-
      variables.references.map(references, [references.map(e, e.name)].map(names,
        names.transformMapEntry(j, name, names.indexOf(name) == j, {string(name): true}))[0])
  # The limit keeps these searches within CEL's budget.
  - name: referenceErrors
    expression: |-
      variables.allReferences.map(references, size(references)).sum() > 256
        ? ['The pod has more than 256 references in variables: use vault-secret-files, with a directory for a whole secret']
        : variables.containers.transformList(i, c, size(variables.allReferences[i]) > 0,
          [c.env.map(e, e.name in variables.referenceNames[i], e.name)].map(names, variables.allReferences[i].map(e, [
            dyn(e.?variable.orValue(e.name)), dyn(
            !e.name.matches(r'^[A-Za-z_][\w.-]*$')
              ? 'needs another name: use letters, digits, "_", "." and "-", and start with a letter or "_"'
            : size(names) > size(variables.referenceNames[i]) && names.indexOf(e.name) != names.lastIndexOf(e.name) &&
                !variables.assignments[i].exists(line, line.name == e.name)
              ? 'is defined more than once: keep one definition, or replace all with the annotation vault-secret-env'
            : has(e.index) && has(c.env[int(e.index)].valueFrom)
              ? 'has both value and valueFrom: remove one'
            : e.value.matches(r'[\r\n]|^[^?]*\$\(|#.*\$\(') ||
                e.value.findAll(r'\$\([^)]*').exists(name, !(name in ['$(POD_NAME', '$(POD_NAMESPACE', '$(POD_IP']))
              ? 'has a line break or "$(" in its reference: write the reference on one line. Only the parameters of a ' +
                'certificate can have variables: $(POD_NAME), $(POD_NAMESPACE) and $(POD_IP)'
            : has(e.variable) && e.value.contains('${')
              ? 'has a reference without its "}", or with another "${" inside: write ${vault:PATH#KEY}, or "$${vault:" for text'
            : e.value.matches(r'^\s*>>|^vault:login$')
              ? 'has a form of bank-vaults: write vault:PATH#KEY, such as vault:pki/issue/ROLE?common_name=NAME#certificate. ' +
                'For the token, set vault-credentials: token'
            : e.value.matches('^vault:v[0-9]+:[^#]*$')
              ? 'has a ciphertext of the transit engine, which is not decrypted: store the value in a KV secret. If the ' +
                'application decrypts it, write "vault::" in place of "vault:"'
            : e.value.matches('#.*vault:.*#')
              ? 'has several references: inside a text, write each as ${vault:PATH#KEY}'
            : !e.value.matches(
                r'^vault:[^\pZ\pC#?/]+/[^\pZ\pC#?]+(\?[^\pZ\pC#]+)?#[^\pZ\pC#]+([ \t]+(optional|decode=base64|encode=\w+)){0,3}[ \t]*$')
              ? 'is not a valid reference: write vault:PATH#KEY, such as vault:secret/shop/db#password. For text ' +
                'that starts with "vault:", write "vault::"'
            : e.value.matches(r'\sencode=') && !e.value.matches(r'\sencode=(url|json|yaml|toml|xml|properties|ini|dotenv|shell|mysql|php|base64|none)\b')
              ? 'has an unknown encoding: write encode=url, json, yaml, toml, xml, properties, ini, dotenv, shell, mysql, php, base64 or none'
            : e.value.matches(r'^vault:(sys|auth)/')
              ? 'names sys/ or auth/, which contain no secrets: use the path of a secrets engine'
            : e.value.matches(r'^vault:([^#?]*/)?\.{0,2}[/?#]')
              ? 'has an empty part, "." or ".." in its path: remove it'
            : e.value.matches(r'^[^#]*[?&]version=') && !e.value.matches(r'^[^#]*[?&]version=0*[1-9][0-9]*[&#]')
              ? 'has a version that is not a number from 1: remove it to get the latest version'
            : '')]).filter(pair, pair[1] != '')
            .map(pair, 'The variable ' + pair[0] + ' of the container ' + c.name + ' ' + pair[1]).join('. '))[0]
        ).filter(error, error != '')
  # Tekton, Argo Workflows and GitLab's runner put text from outside into variables, such as the title of a pull request.
  - name: isPipeline
    expression: |-
      ['tekton.dev/taskRun', 'workflows.argoproj.io/workflow', 'job.runner.gitlab.com/pod'].exists(key, key in object.metadata.labels) ||
        object.metadata.?annotations[?'job.runner.gitlab.com/id'].hasValue()
  # A line of vault-secret-env is always the author's own text.
  - name: leakErrors
    expression: |-
      variables.containers.transformList(i, c, size(variables.allReferences[i]) > 0,
        [size(variables.selectedNames) == 0 || c.name in variables.selectedNames].map(isSelected,
          [isSelected && !variables.isPipeline ? [] : variables.allReferences[i].map(e, string(e.?variable.orValue(e.name))).filter(name,
            !(c.name + '/' + name in variables.envTargets) && !(isSelected && name in variables.envTargets))].map(names,
          size(names) == 0 ? ''
          : 'ARGO_TEMPLATE' in names
            ? 'Argo Workflows would write a secret to disk, with the variable ARGO_TEMPLATE: set vault-literal-env: "true", ' +
              'and name the secret in vault-secret-env'
          : !isSelected
            ? 'The variable ' + names[0] + ' of the container ' + c.name + ' has a reference, but vault-containers leaves ' +
              'that container out: add it there, or give vault-secret-env the line ' + c.name + '/' + names[0] + '=PATH#KEY. ' +
              'If the text is from outside, set vault-literal-env: "true"'
          : !('literal-env' in variables.options)
            ? 'The variable ' + names[0] + ' of the container ' + c.name + ' has a reference, and a pipeline may put text ' +
              'from outside there: set vault-literal-env: "true" and use vault-secret-env, or "false" if all text is your own'
          : '')[0])[0]).filter(error, error != '')
  # One line, and well below the 5 KiB that a validating policy can report.
  - name: error
    expression: |-
      [(variables.valueErrors + variables.optionErrors + variables.collisionErrors + variables.envLineErrors +
        variables.objectErrors + variables.referenceErrors + variables.leakErrors).join('. ')].map(text, (size(text) > 1000 ? text.substring(0, 1000) + '...' : text).replace('\n', ' '))[0]
  - name: annotations
    expression: |-
      variables.error != '' ? {'error': string(variables.error)} : {
        string(variables.login.label): string(variables.role),
        string(variables.login.marker): 'vault-init',
        ?'escaped': optional.ofNonZeroValue(string(variables.escaped))
      }
