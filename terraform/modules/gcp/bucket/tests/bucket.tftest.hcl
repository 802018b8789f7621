mock_provider "google" {}

variables {
  name              = "marea-test-records"
  location          = "europe-west1"
  versions          = 10
  encryption_key    = "key"
  access_log_bucket = "logs"
}

run "deleted_objects_are_gone_within_30_days" {
  command = plan

  # All conditions of a rule must hold, so a further one would spare some objects.
  assert {
    condition = anytrue([
      for rule in google_storage_bucket.this.lifecycle_rule :
      one(rule.condition).days_since_noncurrent_time + google_storage_bucket.this.soft_delete_policy[0].retention_duration_seconds / 86400 < 30
      if one(rule.action).type == "Delete" && toset([
        for name, value in one(rule.condition) : name if try(length(value) > 0, value != null && value != false)
      ]) == toset(["days_since_noncurrent_time", "with_state"])
    ])
    error_message = "A rule must delete all earlier versions by their age alone, and soft delete must end within the same 30 days."
  }
}

run "live_objects_never_expire" {
  command = plan

  assert {
    condition = alltrue([
      for rule in google_storage_bucket.this.lifecycle_rule :
      one(rule.condition).with_state == "ARCHIVED" if one(rule.action).type == "Delete"
    ])
    error_message = "Without expire_days, rules may delete only earlier versions."
  }
}
