# Changes for `helm upgrade`: other images, the stores in an existing Secret, a second tenant, and settings.
image: {tag: next}
stores: {existingSecret: own-stores, amqp: "", redis: "", mongo: "", blobs-options: ""}
tenants:
  biology: {}
defaults:
  settings: {drain_seconds: 15}
services:
  entrypoint:
    minReplicas: 2
    settings:
      sweep_seconds: 10000000
      cors_origin: [https://a.example, https://b.example]
      prices: {cpu: 0.03, memory: 0.000004}
    secretSettings: {currency: {name: own-settings, key: currency}}
  console:
    settings: {secure_cookie: false}
