apiVersion: v2
name: marea
description: Runs computations and tasks of several teams on Kubernetes
type: application
version: 0.6.0
appVersion: v0.6.0
kubeVersion: ">=1.31.0-0"
