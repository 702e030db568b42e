{{- /* Refuses an entry that cannot work, so that Helm fails before it changes anything. */ -}}
{{- define "kubernetes-vault-secrets.check" -}}
{{- $name := index . 0 -}}
{{- $secret := index . 1 -}}
{{- $place := print "secrets." $name -}}
{{- $from := $secret.from | default "" | trim -}}
{{- $data := $secret.data | default dict -}}
{{- $type := $secret.type | default "Opaque" -}}

{{- if or (gt (len $name) 200) (not (regexMatch `^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$` $name)) -}}
  {{- fail (print $place " is not the name of a Secret. Use at most 200 lower-case letters and digits, with - and . inside") -}}
{{- end -}}
{{- if not (or $from $data) -}}
  {{- fail (print $place " has no values. Add `from: PATH` for a whole secret, or `data` for single keys") -}}
{{- end -}}
{{- if eq $type "kubernetes.io/service-account-token" -}}
  {{- fail (print $place " cannot have the type " $type ", because Kubernetes would add the token of a service account. Use Opaque") -}}
{{- end -}}
{{- if and $from (not (regexMatch `^[^\s#]+/[^\s#]+( +(optional|format=tls|(en|de)code=\w+))*$` $from)) -}}
  {{- fail (print $place ".from must name one whole secret, such as ~/shop/web. Only format=tls, optional, decode= and encode= can follow. For one key, write `data: {NAME: \"vault:PATH#KEY\"}`") -}}
{{- end -}}

{{- range $key, $value := $secret.labels -}}
  {{- if not (regexMatch `^([A-Za-z0-9]([-.\w]{0,61}[A-Za-z0-9])?)?$` $value) -}}
    {{- fail (print $place ".labels." $key " is not the value of a label. Use at most 63 letters and digits, with -, _ and . inside") -}}
  {{- end -}}
{{- end -}}
{{- range $key, $value := $secret.annotations -}}
  {{- if regexMatch `(^|\$\{)vault:\S+#` $value -}}
    {{- fail (print $place ".annotations." $key " has a reference, which would stay text. Only `data` can have one") -}}
  {{- end -}}
{{- end -}}

{{- $references := list $from -}}
{{- range $key, $value := $data -}}
  {{- if not (regexMatch `^\.?[-\w][-.\w]*$` $key) -}}
    {{- fail (print $place ".data has the key " (quote $key) ". Use only letters, digits, -, _ and .") -}}
  {{- end -}}
  {{- $unescaped := replace "$${vault:" "-" $value -}}
  {{- if or (regexMatch `\$\{vault:[\w~][^#:$}\s]*/[^#:$}\s]*[ }]` $unescaped) (regexMatch `^\s*vault:[A-Za-z~][^#\s]*/[^#\s]*\s*$` $value) -}}
    {{- fail (print $place ".data." $key " has a reference without a key. Write vault:PATH#KEY, or ${vault:PATH#KEY} inside a text") -}}
  {{- end -}}
  {{- if regexMatch `\$\{vault:[^}]*$` $unescaped -}}
    {{- fail (print $place ".data." $key " has a reference without its closing }. Write ${vault:PATH#KEY}, or $${vault: for text") -}}
  {{- end -}}
  {{- range regexFindAll `^\s*vault:[\w~][^\s#]*/[^\s#]+#[^\n]+\s*$|\$\{vault:[^\s#}]+#[^}]+` $unescaped -1 -}}
    {{- if not (regexMatch `(?i)^[^#]*#\S+(\s+(optional|(en|de)code=\w+))*\s*$` .) -}}
      {{- fail (print $place ".data." $key " has an unknown option. Only optional, decode= and encode= can follow a key. Write a space in a reference as %20") -}}
    {{- end -}}
  {{- end -}}
  {{- $references = concat $references (regexFindAll `(^\s*|\$\{)vault:[^\s#}]+` $unescaped -1) -}}
{{- end -}}

{{- range $references -}}
  {{- $path := regexReplaceAll `^\s*(\$\{)?(vault:)?([^\s?]*).*` . "${3}" -}}
  {{- if regexMatch `^/[^/:][^:]*$` $path -}}
    {{- fail (print $place " reads " $path ". A path in Vault starts with its mount, so remove the first /") -}}
  {{- end -}}
  {{- /* The writer finds each other lease when it reads the secret. */ -}}
  {{- if and (regexMatch `/(creds|sts)/[\w.-]+$` $path) (not (regexMatch `^(~|secret|kv)/|/data/` $path)) -}}
    {{- fail (print $place " reads " $path ", which has a lease. The lease would end with the writer's pod, while others still use the Secret. Give each pod that needs it our label and its own reference, or use a static role. If this is a KV secret, start its path with ~/ or MOUNT/data/") -}}
  {{- end -}}
{{- end -}}

{{- /* Only Vault knows the keys of a KV secret. */ -}}
{{- $isTls := contains "format=tls" $from -}}
{{- if or (not $from) $isTls (regexMatch `/issue/[^/]+\?` $from) -}}
  {{- $keys := concat (keys $data) (ternary (list "tls.crt" "tls.key") list $isTls) -}}
  {{- $needed := dict
    "kubernetes.io/tls" (list "tls.crt" "tls.key")
    "kubernetes.io/dockerconfigjson" (list ".dockerconfigjson")
    "kubernetes.io/dockercfg" (list ".dockercfg")
    "kubernetes.io/ssh-auth" (list "ssh-privatekey")
    "kubernetes.io/basic-auth" (list (ternary "username" "password" (has "username" $keys))) -}}
  {{- range get $needed $type | default list -}}
    {{- if not (has . $keys) -}}
      {{- fail (print $place " has the type " $type ", which needs the key " . ". Add it to `data`" (ternary ", or write format=tls after the path in `from`" "" (hasPrefix "tls." .))) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
