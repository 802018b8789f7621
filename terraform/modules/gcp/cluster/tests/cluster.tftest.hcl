mock_provider "google" {
  mock_resource "google_service_account" {
    defaults = {
      email  = "account@marea-test.iam.gserviceaccount.com"
      member = "serviceAccount:account@marea-test.iam.gserviceaccount.com"
    }
  }
}

variables {
  name              = "marea-dev-management"
  project           = "marea-test"
  region            = "europe-west1"
  network           = "network"
  subnetwork        = "subnetwork"
  encryption_key    = "key"
  pools             = { steady = { spot = false, min = 1, max = 3, cpu = 2, memory = 8 } }
  auto_provisioning = { cpu_max = 32, memory_gib_max = 128 }
}

run "the_temporary_pool_fits_the_quota_of_a_new_project" {
  command = plan

  assert {
    condition     = google_container_cluster.this.node_config[0].disk_type == "pd-standard"
    error_message = "Other disk types count against the quota for SSDs, which the real pools need."
  }

  # GKE's node image needs 12 GB.
  assert {
    condition     = google_container_cluster.this.node_config[0].disk_size_gb >= 20 && google_container_cluster.this.node_config[0].disk_size_gb <= 30
    error_message = "Expected 20 to 30 GB per node; the deployment guide lists a quota for nine such disks."
  }

  assert {
    condition     = google_container_cluster.this.initial_node_count == 1 && google_container_cluster.this.remove_default_node_pool
    error_message = "Expected one temporary node per zone. Another number would also replace existing clusters."
  }
}

run "a_pool_with_gpus_has_a_driver_a_limit_and_only_zones_that_offer_them" {
  command = plan

  variables {
    gpu_zones = ["europe-west1-b"]
    pools     = { gpu = { spot = false, min = 0, max = 2, cpu = 8, memory = 32, gpu = true } }
  }

  assert {
    condition     = google_container_node_pool.this["gpu"].node_locations == toset(["europe-west1-b"]) && google_container_node_pool.this["gpu"].node_config[0].machine_type == "g2-standard-8"
    error_message = "Expected machines with GPUs, in the zones that have them."
  }

  assert {
    condition     = google_container_node_pool.this["gpu"].node_config[0].guest_accelerator[0].gpu_driver_installation_config[0].gpu_driver_version == "DEFAULT"
    error_message = "Without a driver, the node offers no GPU."
  }

  assert {
    condition     = [for limit in google_container_cluster.this.cluster_autoscaling[0].resource_limits : limit.maximum if limit.resource_type == "nvidia-l4"] == [2]
    error_message = "The autoscaler adds no node with a GPU beyond the limit of the cluster."
  }
}
