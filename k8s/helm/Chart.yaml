apiVersion: v2
name: marea
description: Runs computations and tasks of several teams on Kubernetes
type: application
version: 0.7.0
appVersion: v0.7.0
kubeVersion: ">=1.31.0-0"
