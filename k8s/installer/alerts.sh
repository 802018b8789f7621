# shellcheck shell=bash disable=SC2034,SC2154 # k8s/install shares the variables
# Part of k8s/install: adds and removes Alertmanager. The URL of a webhook is often a secret, so no message and no
# argument of another program contains it.

# A scheme, an optional login, a host, an optional port, and a path or a query.
WEBHOOK_PATTERN='^https?://([A-Za-z0-9._~%!$&*+,;=:-]+@)?([A-Za-z0-9][A-Za-z0-9._-]*|\[[0-9A-Fa-f:]+\])(:([1-9][0-9]{0,4}))?([/?][[:graph:]]*)?$'

# Checks the value of --alerts, after reading it from standard input if it is `-`.
read_webhook() {
  [[ -n $alerts && $alerts != off ]] || return 0
  if [[ $alerts == - ]]; then
    [[ ! -t 0 ]] || say 'Enter the URL of the webhook:'
    # Fails if the line has no end.
    read -rs alerts || true
    alerts=${alerts%$'\r'}
  fi
  [[ $alerts =~ $WEBHOOK_PATTERN && ${BASH_REMATCH[4]:-0} -le 65535 && ! $alerts =~ %([^0-9A-Fa-f]|.[^0-9A-Fa-f]|.?$) ]] ||
    fail '--alerts is not a valid URL; expected one such as https://alerts.example/hook, or - to read it from standard input, or off' 2
}

# Stores the webhook of this run, or removes Alertmanager. Sets `has_alerts`.
update_alerts() {
  if [[ $alerts == off ]]; then
    # The Secret is last, so that an interrupted run leaves no Alertmanager without it.
    in_marea delete deployments,services,networkpolicies,configmaps \
      --selector app.kubernetes.io/name=alertmanager,app.kubernetes.io/part-of=marea >/dev/null
    in_marea delete secret marea-alerts --ignore-not-found >/dev/null
  elif [[ -n $alerts ]]; then
    has_secret marea-alerts || create_secret marea-alerts "url=$alerts"
    write_secret marea-alerts url "$alerts"
  fi
  has_alerts=false
  has_secret marea-alerts || return 0
  has_alerts=true
  # Without Prometheus, no alert fires.
  OPTIONAL_WORKLOADS=${OPTIONAL_WORKLOADS/'|prometheus|'/|}
}
