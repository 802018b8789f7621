# Queues of the tenant `demo`. k8s/team and k8s/install patch names, weight and limits for each tenant.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [queues.yaml]
