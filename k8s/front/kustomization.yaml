# A proxy with one address for all services: for clusters without a gateway, and for the web page inside the cluster.
# Has the same routes as `../gateway`. Ballots can bypass it through the Service `votes`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [front.yaml, votes.yaml]
configMapGenerator:
  - name: front
    namespace: marea
    files: [nginx.conf]
