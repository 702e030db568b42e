#!/bin/sh
# Creates the namespace of a preview, in a pipeline with the group previews:TEAM: docs/many-teams.md.
# It can run again for each push, and needs no token for Vault.
#
#     start-preview.sh TEAM--pr-7 [ROLE_ID]
#
# ROLE_ID is that of the AppRole TEAM--previews. The service account login needs none.
# If the team has a groupPrefix, export it as GROUP_PREFIX.
set -eu
case ${1:-} in
  -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;;
  [a-z0-9]*--?*) ;;
  *) echo "$0 needs the name of a preview, such as red--pr-7. See $0 --help" >&2 && exit 2 ;;
esac

preview=$1
team=${preview%%--*}

# The pipeline may create a namespace, but not patch it. So neither `kubectl apply` nor Helm's --create-namespace works.
kubectl get namespace "$preview" >/dev/null 2>&1 || kubectl create -f - <<END
apiVersion: v1
kind: Namespace
metadata:
  name: $preview
  labels: {pod-security.kubernetes.io/enforce: baseline}
END

kubectl -n "$preview" auth can-i --quiet create pods ||
    kubectl -n "$preview" create rolebinding previews --clusterrole=edit --group="${GROUP_PREFIX:-}previews:$team"

if [ -n "${2:-}" ]; then
    kubectl create configmap kubernetes-vault-role-ids --from-literal="$team--previews=$2" --dry-run=client -o yaml |
        kubectl -n "$preview" apply -f -
fi
