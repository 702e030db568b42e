refused: |-
  kubernetes-vault did not add its init container, or will not serve this pod: this installation does not serve the namespace unwatched. Add it to watchNamespace, or enable injection in the installation that serves it. See docs/annotations.md
