# Plans a whole environment without a cloud. `terraform/check` runs this once per file in `environments`.
mock_provider "google" {
  mock_data "google_compute_zones" {
    defaults = { names = ["europe-west1-b"] }
  }

  mock_data "google_compute_machine_types" {
    defaults = {
      machine_types = [{
        name                             = "g2-standard-8"
        guest_cpus                       = 8
        memory_mb                        = 32768
        description                      = ""
        self_link                        = ""
        is_shared_cpus                   = false
        maximum_persistent_disks         = 128
        maximum_persistent_disks_size_gb = 1
        accelerators                     = []
        deprecated                       = []
        bundled_local_ssds               = []
      }]
    }
  }

  # The provider checks the format of these values where other resources use them.
  mock_resource "google_service_account" {
    defaults = {
      name   = "projects/marea-test/serviceAccounts/account@marea-test.iam.gserviceaccount.com"
      email  = "account@marea-test.iam.gserviceaccount.com"
      member = "serviceAccount:account@marea-test.iam.gserviceaccount.com"
    }
  }

  mock_resource "google_compute_network" {
    defaults = {
      self_link = "https://www.googleapis.com/compute/v1/projects/marea-test/global/networks/mock"
    }
  }
}

# The settings that scripts/init writes.
variables {
  project      = "marea-test"
  domain       = "marea.example.org"
  state_bucket = "marea-test-marea-terraform"
}

run "an_environment_has_three_clusters" {
  command = plan

  assert {
    condition = { for role, cluster in output.clusters : role => cluster.name } == {
      for role in ["management", "resources", "deployments"] : role => "marea-${var.environment}-${role}"
    }
    error_message = "The scripts and the kubectl contexts depend on these names."
  }

  assert {
    condition     = output.forge == null
    error_message = "Without a repository, no workflow may log in."
  }
}

run "a_repository_gets_an_account_for_plans" {
  command = plan
  variables {
    repository    = "octo/marea"
    repository_id = "456"
  }

  assert {
    condition     = length(module.forge) == 1
    error_message = "Pull requests need an account for their plans."
  }
}
