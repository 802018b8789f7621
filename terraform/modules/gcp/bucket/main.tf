# A private bucket with its readers and writers, which keeps earlier versions of objects for at most 30 days.

locals {
  # Days for which an administrator can still restore what a lifecycle rule has deleted.
  soft_delete_days = 7
  # Days until a rule deletes an earlier version. Leaves one day, because Google applies rules with a delay.
  version_days = 30 - local.soft_delete_days - 1
}

resource "google_storage_bucket" "this" {
  name                        = var.name
  location                    = var.location
  labels                      = var.labels
  uniform_bucket_level_access = true
  public_access_prevention    = "enforced"
  force_destroy               = false

  versioning {
    enabled = true
  }

  encryption {
    default_kms_key_name = var.encryption_key
  }

  logging {
    log_bucket        = var.access_log_bucket
    log_object_prefix = var.name
  }

  soft_delete_policy {
    retention_duration_seconds = local.soft_delete_days * 24 * 60 * 60
  }

  lifecycle_rule {
    action {
      type = "Delete"
    }
    condition {
      num_newer_versions = var.versions
      with_state         = "ARCHIVED"
    }
  }

  # The rule above never deletes the last versions of a deleted object, because they get no newer ones.
  lifecycle_rule {
    action {
      type = "Delete"
    }
    condition {
      days_since_noncurrent_time = local.version_days
      with_state                 = "ARCHIVED"
    }
  }

  # Last lines of crashed containers can contain secrets, so their earlier versions are not kept. `tasks` is the folder
  # in MAREA_BLOBS.
  lifecycle_rule {
    action {
      type = "Delete"
    }
    condition {
      matches_prefix             = ["tasks/_logs/"]
      days_since_noncurrent_time = 1
      with_state                 = "ARCHIVED"
    }
  }

  # Deletes incomplete uploads.
  lifecycle_rule {
    action {
      type = "AbortIncompleteMultipartUpload"
    }
    condition {
      age = 1
    }
  }

  dynamic "lifecycle_rule" {
    for_each = var.expire_days == null ? [] : [var.expire_days]
    content {
      action {
        type = "Delete"
      }
      condition {
        age = lifecycle_rule.value
      }
    }
  }
}

resource "google_storage_bucket_iam_member" "reader" {
  for_each = var.readers

  bucket = google_storage_bucket.this.name
  role   = "roles/storage.objectViewer"
  member = each.value
}

resource "google_storage_bucket_iam_member" "writer" {
  for_each = var.writers

  bucket = google_storage_bucket.this.name
  role   = "roles/storage.objectUser"
  member = each.value
}
