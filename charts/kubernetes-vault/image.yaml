# The controller's image, as `make images` has built and pushed it. Pass this file with --values. The image is then one
# of your release's own values, and stays until you pass another.
image:
  repository: localhost/kubernetes-vault/controller
  digest: ""
