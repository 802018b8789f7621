image: busybox:1
# Shown on the shop's page. The migration runs once for each version.
version: 1
# Status of every response. With 500, the check fails, and the old pods keep serving.
status: 200
# A time such as 5m, or `manual` to wait for `marea approve`.
canaryFor: manual
