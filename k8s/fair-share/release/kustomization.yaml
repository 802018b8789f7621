# Kueue's official release with Marea's settings, for Argo CD and k8s/install. `../../crds.lock` has the same version.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - https://github.com/kubernetes-sigs/kueue/releases/download/v0.17.8/manifests.yaml
components: [../kueue]
