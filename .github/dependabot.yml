version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: {interval: weekly}
    open-pull-requests-limit: 10
    groups:
      # One pull request for all patches, and one for each larger update, which may break something.
      patches: {update-types: [patch]}
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
    groups:
      actions: {patterns: ["*"]}
  - package-ecosystem: docker
    directories: [/docker, /docs/samples/primes/python]
    schedule: {interval: weekly}
  - package-ecosystem: docker-compose
    directory: /docker
    schedule: {interval: weekly}
  - package-ecosystem: terraform
    directories: [/terraform/gcp, "/terraform/modules/gcp/*"]
    schedule: {interval: weekly}
    groups:
      # All modules must use the same version of the provider.
      providers: {patterns: ["*"]}
  - package-ecosystem: pip
    directories: [/docs/samples/embed, /docs/samples/primes/python, /loadtest/locust]
    schedule: {interval: weekly}
  - package-ecosystem: npm
    directory: /loadtest/peers/fastify
    schedule: {interval: weekly}
  - package-ecosystem: gomod
    directory: /loadtest/peers/go
    schedule: {interval: weekly}
  - package-ecosystem: gomod
    directory: /libs/testing/testkit/servers/kubernetes
    schedule: {interval: monthly}
    groups:
      # The modules of Kubernetes must have the same version.
      kubernetes: {patterns: ["*"]}
