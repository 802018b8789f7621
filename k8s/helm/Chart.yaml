apiVersion: v2
name: marea
description: Runs computations and tasks of several teams on Kubernetes
type: application
version: 0.8.0
appVersion: v0.8.0
kubeVersion: ">=1.31.0-0"
