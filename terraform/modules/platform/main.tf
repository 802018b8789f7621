# Describes an installation independently of the cloud: clusters, address ranges, permitted connections, stores and
# identities. The root module of a cloud creates it.

locals {
  names = ["management", "resources", "deployments"]

  # Each cluster gets a quarter of the supernet, and the fourth quarter is reserved. Pods use half of a cluster's range,
  # services and nodes parts of the rest.
  ranges = { for index, name in local.names : name => cidrsubnet(var.supernet, 2, index) }

  clusters = {
    for name in local.names : name => {
      name     = "marea-${var.environment}-${name}"
      pods     = cidrsubnet(local.ranges[name], 1, 0)
      services = cidrsubnet(local.ranges[name], 6, 32)
      nodes    = cidrsubnet(local.ranges[name], 6, 33)
      pools = merge(
        {
          steady = {
            spot = false
            min  = var.sizes[name].steady_min
            max  = var.sizes[name].steady_max
            # Stores and brokers need more memory than services.
            cpu    = name == "resources" ? 4 : 2
            memory = name == "resources" ? 32 : 8
          }
        },
        # No spot nodes in the cluster that stores data.
        name == "resources" || var.sizes[name].spot_max == 0 ? {} : {
          spot = { spot = true, min = 0, max = var.sizes[name].spot_max, cpu = 4, memory = 16 }
        },
        var.sizes[name].gpu_max == 0 ? {} : {
          gpu = { spot = false, min = 0, max = var.sizes[name].gpu_max, cpu = 8, memory = 32, gpu = true }
        },
      )
      auto_provisioning = {
        cpu_max        = var.sizes[name].cpu_max
        memory_gib_max = var.sizes[name].memory_gib_max
      }
    }
  }

  # Fixed addresses of load balancers: one per member of MongoDB, because clients connect to each member by its name,
  # and one for the servers for tasks, because the network policies of tenants contain it. `k8s/resources`,
  # `k8s/remote-stores`, `k8s/deployments` and `k8s/overlays` contain the same addresses. They are near the end of the
  # nodes' range, because nodes get addresses from its start.
  addresses = {
    for index, name in ["mongodb-0", "mongodb-1", "mongodb-2", "task-servers"] :
    name => cidrhost(local.clusters.resources.nodes, index - 32)
  }

  # Permitted connections between clusters, from the one that opens them. All others are refused, except those to load
  # balancers: GKE opens their ports to the source ranges of the Service.
  flows = {
    services-to-stores = {
      from  = "management"
      to    = "resources"
      why   = "Services use the broker and the stores."
      ports = ["5672", "6379", "27017"]
    }
    observation-of-stores = {
      from  = "management"
      to    = "resources"
      why   = "The Prometheus of the services reads queue metrics from that of the broker, for scaling."
      ports = ["9090"]
    }
    logs-of-services = {
      from  = "management"
      to    = "resources"
      why   = "Fluent Bit sends logs to Logstash."
      ports = ["8080"]
    }
    logs-of-tasks = {
      from  = "deployments"
      to    = "resources"
      why   = "Fluent Bit sends logs to Logstash."
      ports = ["8080"]
    }
  }

  # A peering connects two networks in both directions.
  pairs = distinct([for flow in values(local.flows) : join(":", sort([flow.from, flow.to]))])

  buckets = {
    # The source of truth. Earlier versions allow recovery from mistakes.
    records = { versions = 10, expire_days = null, readers = [], writers = local.services }
  }

  # Services that access the records.
  services = ["entrypoint", "yaml-manager", "cluster-applier", "status-worker", "ingest", "tally", "autoscaler", "versions"]

  # Identities of pods in the cloud: clusters, namespace, ServiceAccounts and purpose.
  identities = merge(
    {
      for name in local.services : name => {
        clusters = ["management"], namespace = "marea", accounts = [name], purpose = "Reads and writes records."
      }
    },
    {
      external-dns = {
        clusters  = ["management", "resources"]
        namespace = "external-dns"
        accounts  = ["external-dns"]
        purpose   = "Writes DNS records of load balancers."
      }
      argocd = {
        clusters  = ["management"]
        namespace = "argocd"
        accounts  = ["argocd-application-controller", "argocd-server", "argocd-applicationset-controller"]
        purpose   = "Applies the manifests of the repository to all three clusters."
      }
    },
  )
}
