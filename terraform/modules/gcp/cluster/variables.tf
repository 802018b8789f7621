variable "name" {
  description = "Name of the cluster, with at most 40 characters."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$", var.name))
    error_message = "Expected at most 40 lower case letters, digits and hyphens, beginning with a letter."
  }
}

variable "project" {
  description = "Id of the project."
  type        = string
  nullable    = false
}

variable "region" {
  description = "Region. The control plane and all node pools use all of its zones."
  type        = string
  nullable    = false
}

variable "network" {
  description = "Id of the network."
  type        = string
  nullable    = false
}

variable "subnetwork" {
  description = "Id of the subnetwork, which has ranges named `pods` and `services`."
  type        = string
  nullable    = false
}

variable "pools" {
  description = "Node pools by name: true for spot nodes, minimum and maximum number of nodes in all zones, and cores and GiB of memory per node, and true for one GPU per node."
  type        = map(object({ spot = bool, min = number, max = number, cpu = number, memory = number, gpu = optional(bool, false) }))
  nullable    = false
}

variable "gpu_zones" {
  description = "Zones of the region that have machines with GPUs."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "auto_provisioning" {
  description = "Maximum number of cores and GiB of memory of all nodes, up to which GKE creates further pools."
  type        = object({ cpu_max = number, memory_gib_max = number })
  nullable    = false
}

variable "encryption_key" {
  description = "Id of the key that encrypts the data of the API server."
  type        = string
  nullable    = false
}

variable "release_channel" {
  description = "Release channel of GKE."
  type        = string
  default     = "REGULAR"
  nullable    = false

  validation {
    condition     = contains(["RAPID", "REGULAR", "STABLE", "EXTENDED"], var.release_channel)
    error_message = "Expected RAPID, REGULAR, STABLE or EXTENDED."
  }
}

variable "authorized_networks" {
  description = "Additional private ranges that can reach the control plane, by name. Without any, it is reachable only by its DNS name, with Google's access control."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "accepts_tokens" {
  description = "True if tokens of ServiceAccounts are accepted at the DNS name, in addition to Google identities."
  type        = bool
  default     = false
  nullable    = false
}

variable "deletion_protection" {
  description = "True if Terraform refuses to delete the cluster."
  type        = bool
  default     = true
  nullable    = false
}

variable "labels" {
  description = "Labels of the cluster and its nodes."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "security_group" {
  description = "Google group (gke-security-groups@domain) whose member groups can be bound to Kubernetes roles; empty for none."
  type        = string
  default     = ""
  nullable    = false
}
