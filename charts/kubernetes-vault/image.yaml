# The images of the controller and the init container, as `make images` has built and pushed them. They are the defaults in
# values.yaml. A template cannot read that file, so it compares the images of your values with these.
image:
  repository: localhost/kubernetes-vault/controller
  digest: ""
injection:
  image:
    repository: localhost/kubernetes-vault/init
    digest: ""
