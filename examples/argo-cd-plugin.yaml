# A config management plugin for Argo CD, which renders a Helm chart and runs `lint --fix` at each sync:
# docs/helm-charts.md#flux-and-argo-cd. Its container needs bash, awk, xargs, helm and kubernetes-vault.
apiVersion: argoproj.io/v1alpha1
kind: ConfigManagementPlugin
metadata: {name: kubernetes-vault}
spec:
  init:
    command: [bash, -euo, pipefail, -c]
    args:
      - |
        helm dependency list --max-col-width 999 | awk '$3 ~ /^https?:/ {print $1, $3}' | xargs -rn2 helm repo add --force-update
        helm dependency build
  generate:
    command: [bash, -euo, pipefail, -c]    # without pipefail, a failure of Helm gives an empty application
    args:
      - |
        values=(${ARGOCD_ENV_VALUES:+"--values=$ARGOCD_ENV_VALUES"})
        [[ ! -e values.yaml ]] || values=(--values=values.yaml "${values[@]}")    # Helm reads it in any case
        helm template "${ARGOCD_APP_NAME#*_}" . --namespace="$ARGOCD_APP_NAMESPACE" "${values[@]}" --include-crds \
          --kube-version="$KUBE_VERSION" --api-versions="$KUBE_API_VERSIONS" |
          kubernetes-vault lint --fix --approle="$ARGOCD_ENV_APPROLE" "${values[@]:---no-values}"
