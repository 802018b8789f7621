module marea/dashboard-queries

go 1.27

// The versions in the Infinity plugin that k8s/grafana/grafana.ini installs.
require (
	github.com/tidwall/gjson v1.19.0
	github.com/xiatechs/jsonata-go v1.8.8
)

require (
	github.com/goccy/go-json v0.10.2 // indirect
	github.com/ncruces/go-strftime v0.1.9 // indirect
	github.com/shopspring/decimal v1.3.1 // indirect
	github.com/tidwall/match v1.1.1 // indirect
	github.com/tidwall/pretty v1.2.0 // indirect
)
