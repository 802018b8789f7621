variable "name" {
  description = "Name of the bucket, unique in all of Google Cloud."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$", var.name))
    error_message = "Expected 3 to 63 lower case letters, digits and hyphens."
  }
}

variable "location" {
  description = "Region, or multi-region such as EU or US."
  type        = string
  nullable    = false
}

variable "versions" {
  description = "Highest number of earlier versions that are kept per object."
  type        = number
  nullable    = false
}

variable "expire_days" {
  description = "Days until live objects are deleted; null for never."
  type        = number
  default     = null
}

variable "encryption_key" {
  description = "Id of the key that encrypts the objects."
  type        = string
  nullable    = false
}

variable "access_log_bucket" {
  description = "Bucket for the access logs."
  type        = string
  nullable    = false
}

variable "readers" {
  description = "Members with read access, by any name."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "writers" {
  description = "Members with read and write access, by any name."
  type        = map(string)
  default     = {}
  nullable    = false
}

variable "labels" {
  description = "Labels of the bucket."
  type        = map(string)
  default     = {}
  nullable    = false
}
