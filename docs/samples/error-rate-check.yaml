# A check that judges a canary by its error rate in Prometheus. Add it to the files of a task with a canary, and adapt
# the variables. `marea logs` shows its verdict:
#
#   pass               the share of errors is at most MAX_ERROR_PERCENT
#   fail               it is higher, or Prometheus gives no answer; the revision is reverted
#   too few requests   the canary got fewer than MIN_REQUESTS, also after WAIT_SECONDS; IF_TOO_FEW decides
#
# The counters of new pods begin at zero, so the queries need no time window, and never see an earlier canary.
apiVersion: batch/v1
kind: Job
metadata:
  name: shop-error-rate
  annotations:
    marea.dev/role: check
spec:
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsUser: 65532}
      containers:
        - name: check
          image: python:3.15-slim
          env:
            # A tenant's pods reach other namespaces only if an operator allows it.
            - {name: PROMETHEUS, value: "http://prometheus.monitoring:9090"}
            - {name: REQUESTS, value: 'sum(http_requests_total{namespace="shop", pod=~"shop-trial-.*"})'}
            - {name: ERRORS, value: 'sum(http_requests_total{namespace="shop", pod=~"shop-trial-.*", code=~"5.."})'}
            - {name: MAX_ERROR_PERCENT, value: "1"}
            - {name: MIN_REQUESTS, value: "100"}
            - {name: WAIT_SECONDS, value: "120"}
            # `pass` lets a quiet service be released at night; `fail` releases nothing without evidence.
            - {name: IF_TOO_FEW, value: pass}
          command:
            - python3
            - -c
            - |
              import json, os, sys, time, urllib.parse, urllib.request

              setting = os.environ


              def count(query: str, at: float) -> float:
                  """Returns 0 for an empty result: a counter appears only with its first request."""
                  parameters = urllib.parse.urlencode({"query": query, "time": at})
                  with urllib.request.urlopen(f"{setting['PROMETHEUS']}/api/v1/query?{parameters}", timeout=10) as answer:
                      return sum(float(series["value"][1]) for series in json.load(answer)["data"]["result"])


              def judge() -> tuple[str, str]:
                  now = time.time()
                  try:
                      requests = count(setting["REQUESTS"], now)
                      errors = count(setting["ERRORS"], now)
                  except (OSError, ValueError, KeyError) as error:
                      return "no answer", str(error)
                  figures = f"{errors:.0f} errors in {requests:.0f} requests"
                  # So many errors are too many, however the missing requests would end.
                  if 100 * errors > float(setting["MAX_ERROR_PERCENT"]) * max(requests, float(setting["MIN_REQUESTS"])):
                      return "fail", figures
                  return ("pass" if requests >= float(setting["MIN_REQUESTS"]) else "too few requests"), figures


              if setting["MAREA_CHECK_STEP"] != "canary":
                  print("skipped: no canary has served yet")
                  sys.exit(0)
              deadline = time.monotonic() + float(setting["WAIT_SECONDS"])
              verdict, figures = judge()
              while verdict not in ("pass", "fail") and time.monotonic() < deadline:
                  time.sleep(5)
                  verdict, figures = judge()
              if verdict == "no answer":
                  verdict, figures = "fail", f"no answer from Prometheus: {figures}"
              print(f"{verdict}: {figures}")
              sys.exit({"pass": 0, "fail": 1, "too few requests": 0 if setting["IF_TOO_FEW"] == "pass" else 2}[verdict])
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 64Mi}
