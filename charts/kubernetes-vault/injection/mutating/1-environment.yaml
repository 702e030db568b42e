  # The containers' variables, and the references in them. The init container has the grammar of a reference.

  # The lines of vault-secret-env. `value` is what the author of the pod could have written as the variable's value.
  # YAML's `>` joins lines. Then a further NAME= with a reference follows a reference, which a connection string rarely has.
  - name: envLines
    expression: |-
      variables.options[?'secret-env'].orValue('').replace('\ufeff', '').split('\n')
        .transformList(i, line, line.matches(r'^\s*[^\s#]'), {
          'number': dyn(string(i + 1)),
          'isValid': dyn(line.matches(r'^\s*([a-z0-9-]+/)?[A-Za-z_][\w.-]*=(\S+#|.*\$\{vault:[^}]*#)')),
          'seemsJoined': dyn(line.contains('${vault:') && line.matches(
            r'#\S.*\s([a-z0-9-]+/)?([A-Z_][A-Z0-9_]*=.*#|[\w.-]+=(vault:)?[\w~-]+/[^\s#]*#\w)|^[^=]*=(vault:)?[\w~-]+/[^\s#]*#\S+\s+[\w./-]+=')),
          'hasComment': dyn(line.contains('${vault:') && line.matches(r'\$\{vault:.*[ \t]#') &&
            !line.matches(r'^[^=]*=\s*(".*"|\x27.*\x27)\s*$')),
          'target': dyn(line.find('^[^=]*').trim()),
          'container': dyn(line.find('^[^=/]*/').trim().replace('/', '')),
          'name': dyn(line.find('^[^=]*').find(r'[^\s/]*$')),
          'value': dyn([line.substring(line.indexOf('=') + 1)]
            .map(text, (text.contains('${vault:') ? text : text.split(' #')[0]).trim())
            .map(text, text.matches('^(".*"|\'.*\')$') ? text.substring(1, size(text) - 1) : text)
            .map(text, text.matches(r'^(>>)?vault:|\$\{vault:') ? text : 'vault:' + text)[0])
        })
  # For each target, the index of its first line. The limit keeps this search within CEL's budget.
  - name: envTargets
    expression: |-
      [variables.envLines.map(line, line.target)].map(targets, targets.transformMapEntry(i, target,
        size(targets) <= 256 && targets.indexOf(target) == i, {string(target): i}))[0]
  # For each container, its lines. One that names the container wins over one that names none.
  - name: assignments
    expression: |-
      variables.ownContainers.map(c, variables.envLines.transformList(i, line,
        line.isValid && variables.envTargets[?line.target].orValue(-1) == i && (line.container != ''
          ? line.container == c.name
          : (size(variables.selectedNames) == 0 || c.name in variables.selectedNames) &&
              !(c.name + '/' + line.name in variables.envTargets)),
        dyn(line)))
  # For each container, the lines for variables that it does not define. They come first, so that $(NAME) finds them as it
  # finds those of envFrom.
  - name: addedEnv
    expression: |-
      variables.ownContainers.transformList(i, c, size(variables.assignments[i]) == 0 ? [] :
        [c.?env.orValue([]).map(e, e.name)].map(names, variables.assignments[i].filter(line, !(line.name in names)))[0])
  # `env` has the lines of vault-secret-env in it. `user` is -1 if the image decides.
  - name: containers
    expression: |-
      variables.ownContainers.transformList(i, c, {
        'name': dyn(c.?name.orValue('')),
        'path': dyn(i < size(variables.ownInitContainers)
          ? '/spec/initContainers/' + string(i)
          : '/spec/containers/' + string(i - size(variables.ownInitContainers))),
        'env': dyn(size(variables.assignments[i]) == 0 ? c.?env.orValue([]) : variables.addedEnv[i] +
          [variables.assignments[i].transformMapEntry(j, line, {string(line.name): line})].map(lines,
            c.?env.orValue([]).map(e, lines[?e.name].orValue(e)))[0]),
        'envFrom': dyn(c.?envFrom.orValue([])),
        'mounts': dyn(c.?volumeMounts.orValue([])),
        'user': dyn(c.?securityContext.?runAsUser.or(object.spec.?securityContext.?runAsUser).orValue(-1))
      })
  # For each container, the variables with "vault:" in them. A pod has few, so the longer patterns cost little.
  #
  # All that resembles a reference counts as one, so that a malformed one does not become a password: it has "#", or it
  # has "/" and is not an address. After "vault: ", more than a path, a key and options is a sentence. validating.yaml
  # and crates/references/src/variable.rs have the same rules. Only a line of vault-secret-env has a `number`.
  - name: candidates
    expression: |-
      variables.containers.map(c, c.env.transformList(j, e,
          has(e.value) && e.value.matches('(?i)vault:') && (!variables.hasLiteralEnv || has(e.number)), {
        'index': dyn(string(j)),
        'name': dyn(e.name),
        'value': dyn(e.value),
        'kind': dyn(
          !e.value.matches(r'(?i)^\s*(vault:|(["\x27]|>>)vault:.*#)') ? 'text'
          : e.value.matches(r'^[^:]*:\s') && !has(e.number) && !e.value.matches(
            r'^[^:]*:\s+([^\s#]\S*|[^\s#]*/[^\s#]*\s*#\s*[A-Za-z_]\S*((\s+(en|de)code=\S*)*\s+optional)?)(\s+(en|de)code=\S*)*\s*$') ? 'text'
          : e.value.matches(r'^[^:]*:([^:][^#]*)?#|^vault:login$') ? 'reference'
          : e.value.matches(r'^vault:v[0-9]+:[A-Za-z0-9+=]{20,}\s*$') ? 'ciphertext'
          : e.value.matches('^[^:]*::') ? 'escaped'
          : e.value.contains('/') && !e.value.matches(r'^[^:]*:([0-9]+[/,?]|//)') ? 'reference'
          : 'text')
      }))
  - name: references
    expression: variables.candidates.map(candidates, candidates.filter(e, e.kind == 'reference'))
  # For each container, the other variables whose value changes, in parts. A reference inside a value gets a variable of
  # its own, and the kubelet puts the value together. So $(NAME) and the escape $$ work as in any value.
  - name: texts
    expression: |-
      variables.candidates.map(candidates, candidates
        .filter(e, e.kind == 'escaped' || e.kind == 'text' && e.value.matches(r'\$\{(>>)?vault:'))
        .map(e, {'index': e.index, 'name': e.name, 'isEscaped': dyn(e.kind == 'escaped'), 'parts': dyn(
          (e.kind == 'escaped' ? e.value.replace('::', ':', 1) : string(e.value))
            .findAll(r'\$\$|\$\{(>>)?vault:(\$\{[^}]*\}|[^}])*\}?|[^$]+|\$')
            .transformList(k, part, !part.matches(r'(?s)^\$\{(>>|.*#|.*[^}]$)') ? {'text': part} :
              ['VAULT_REFERENCE_' + e.index + '_' + string(k)].map(name, {
                'text': '$(' + name + ')',
                'name': name,
                'variable': string(e.name),
                'value': part.endsWith('}') ? part.substring(2, size(part) - 1) : part
              })[0]))}))
  # For each container, the references of all its texts as one list, by way of their indexes as text.
  - name: innerReferences
    expression: |-
      variables.texts.map(texts, size(texts) == 0 ? [] :
        texts.transformList(j, e, e.parts.transformList(k, part, has(part.name), string(j) + ' ' + string(k)).join(','))
          .join(',').findAll('[^,]+').map(id, id.split(' ')).map(id, texts[int(id[0])].parts[int(id[1])]))
  - name: allReferences
    expression: variables.references.transformList(i, references, dyn(references) + dyn(variables.innerReferences[i]))
  - name: hasVariables
    expression: variables.allReferences.exists(references, size(references) > 0)
  - name: escaped
    expression: |-
      variables.candidates.transformList(i, candidates, candidates.exists(e, e.kind == 'escaped'),
        candidates.map(e, e.kind == 'escaped', variables.containers[i].name + '/' + e.name).join('\n')).join('\n')
  # "$" is percent-encoded, because the kubelet replaces "$$" in a value. The init container's errors name the variable
  # of the comment.
  - name: secretEnv
    expression: |-
      variables.allReferences.transformList(i, references, size(references) > 0,
        references.map(e, variables.containers[i].name + '/' + e.name + '=' + e.value.substring(size('vault:')) +
            (has(e.variable) ? ' # in ' + e.variable : ''))
          .join('\n')
      ).join('\n').replace('$', '%24')
