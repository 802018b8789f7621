variable "environment" {
  description = "Name of the environment, which is part of all names."
  type        = string
  nullable    = false

  validation {
    condition     = contains(["dev", "pre", "pro"], var.environment)
    error_message = "Expected dev, pre or pro."
  }
}

variable "supernet" {
  description = "Private address range of all clusters: at least a /12, which gives each cluster a /14."
  type        = string
  default     = "10.0.0.0/12"
  nullable    = false

  validation {
    condition     = can(cidrsubnet(var.supernet, 2, 3)) && tonumber(split("/", var.supernet)[1]) <= 12
    error_message = "Expected a range in CIDR notation of /12 or larger, for example 10.0.0.0/12."
  }
}

variable "sizes" {
  description = "Nodes per cluster: minimum and maximum of the steady pool, and maximum of the spot pool, whose nodes may be reclaimed at any time."
  type = map(object({
    steady_min = number
    steady_max = number
    spot_max   = number
    # Maximum number of nodes with one GPU each. They exist only while pods ask for them.
    gpu_max = optional(number, 0)
    # Limits of node auto-provisioning for the whole cluster.
    cpu_max        = number
    memory_gib_max = number
  }))
  nullable = false

  validation {
    condition     = toset(keys(var.sizes)) == toset(["management", "resources", "deployments"])
    error_message = "Expected sizes for management, resources and deployments."
  }

  validation {
    condition     = alltrue([for size in values(var.sizes) : 1 <= size.steady_min && size.steady_min <= size.steady_max && size.spot_max >= 0])
    error_message = "Expected at least one steady node, no more than steady_max, and no negative number of spot nodes."
  }

  validation {
    condition     = alltrue([for name, size in var.sizes : size.gpu_max == 0 || (size.gpu_max > 0 && name == "deployments")])
    error_message = "Expected no negative gpu_max, and GPUs only in the cluster deployments, which runs the tasks."
  }
}

variable "domain" {
  description = "Domain of the public interface, for example marea.example.org."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\\.)+[a-z]{2,}$", var.domain))
    error_message = "Expected a DNS name in lower case without a dot at the end."
  }
}
