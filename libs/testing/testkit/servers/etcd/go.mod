// etcd, in a module of its own, because `go install` refuses a module with replacements.
module marea.dev/servers/etcd

go 1.25.0

require go.etcd.io/etcd/server/v3 v3.6.5
