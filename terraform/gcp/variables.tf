variable "project" {
  description = "Id of the project, which scripts/init creates."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{4,28}[a-z0-9]$", var.project))
    error_message = "A project's id has 6 to 30 lower case letters, digits and hyphens, and begins with a letter."
  }
}

variable "region" {
  description = "Region of all resources."
  type        = string
  default     = "europe-west1"
  nullable    = false

  validation {
    condition     = can(regex("^[a-z]+-[a-z]+[0-9]+$", var.region))
    error_message = "Expected a region, not a zone, for example europe-west1."
  }
}

variable "environment" {
  description = "Environment: dev, pre or pro."
  type        = string
  nullable    = false
}

variable "domain" {
  description = "Domain of the public interface."
  type        = string
  nullable    = false
}

variable "supernet" {
  description = "Private address range of the three clusters. It must differ between environments, so that their networks can be connected."
  type        = string
  nullable    = false
}

variable "sizes" {
  description = "Numbers of nodes per cluster; see the module platform."
  type = map(object({
    steady_min     = number
    steady_max     = number
    spot_max       = number
    gpu_max        = optional(number, 0)
    cpu_max        = number
    memory_gib_max = number
  }))
  nullable = false
}

variable "release_channel" {
  description = "Release channel of GKE."
  type        = string
  default     = "REGULAR"
  nullable    = false
}

variable "deletion_protection" {
  description = "True if Terraform refuses to delete the clusters. scripts/destroy turns this off."
  type        = bool
  default     = true
  nullable    = false
}

variable "repository" {
  description = "GitHub repository (owner/name) whose workflows may create plans; empty for none."
  type        = string
  default     = ""
  nullable    = false
}

variable "repository_id" {
  description = "Numeric id of that repository, which excludes a later repository of the same name; empty to compare only the name."
  type        = string
  default     = ""
  nullable    = false
}

variable "state_bucket" {
  description = "Bucket with Terraform's state, which these workflows read."
  type        = string
  nullable    = false
}

variable "security_group" {
  description = "Google group (gke-security-groups@domain) whose member groups can be bound to Kubernetes roles; empty for none."
  type        = string
  default     = ""
  nullable    = false
}
