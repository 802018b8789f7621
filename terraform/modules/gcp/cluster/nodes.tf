# Service account of the nodes. It can only write logs and metrics, and pull images.
resource "google_service_account" "nodes" {
  account_id   = trimsuffix(substr("${var.name}-n", 0, 30), "-")
  display_name = "Nodes of ${var.name}"
}

resource "google_project_iam_member" "nodes" {
  for_each = toset(["roles/container.defaultNodeServiceAccount", "roles/artifactregistry.reader"])

  project = var.project
  role    = each.value
  member  = google_service_account.nodes.member
}

locals {
  # Machines of this series come with NVIDIA's L4, and have 4 GiB of memory per core.
  gpu_type     = "nvidia-l4"
  gpu_machines = { for name, pool in var.pools : name => "g2-standard-${pool.cpu}" if pool.gpu }
}

resource "google_container_node_pool" "this" {
  for_each = var.pools

  name     = each.key
  cluster  = google_container_cluster.this.id
  location = var.region

  node_locations = each.value.gpu ? var.gpu_zones : null

  autoscaling {
    total_min_node_count = each.value.min
    total_max_node_count = each.value.max
    # Spot nodes and GPUs run in the zone with free capacity; steady nodes are distributed over all zones.
    location_policy = each.value.spot || each.value.gpu ? "ANY" : "BALANCED"
  }

  management {
    auto_repair  = true
    auto_upgrade = true
  }

  upgrade_settings {
    strategy        = "SURGE"
    max_surge       = 1
    max_unavailable = 0
  }

  node_config {
    machine_type    = lookup(local.gpu_machines, each.key, "n2d-custom-${each.value.cpu}-${each.value.memory * 1024}")
    image_type      = "COS_CONTAINERD"
    disk_type       = "pd-balanced"
    disk_size_gb    = each.value.gpu ? 100 : 50
    spot            = each.value.spot
    service_account = google_service_account.nodes.email
    oauth_scopes    = ["https://www.googleapis.com/auth/cloud-platform"]
    resource_labels = var.labels
    labels          = merge({ "marea.dev/pool" = each.key }, each.value.spot ? { "marea.dev/spot" = "true" } : {})

    # GKE installs the driver, and adds the taint `nvidia.com/gpu`.
    dynamic "guest_accelerator" {
      for_each = each.value.gpu ? [1] : []
      content {
        type  = local.gpu_type
        count = 1

        gpu_driver_installation_config {
          gpu_driver_version = "DEFAULT"
        }
      }
    }

    # Only pods that tolerate interruptions run on spot nodes.
    dynamic "taint" {
      for_each = each.value.spot ? [1] : []
      content {
        key    = "marea.dev/spot"
        value  = "true"
        effect = "NO_SCHEDULE"
      }
    }

    metadata = {
      disable-legacy-endpoints = "true"
    }

    shielded_instance_config {
      enable_secure_boot          = true
      enable_integrity_monitoring = true
    }

    workload_metadata_config {
      mode = "GKE_METADATA"
    }
  }

  lifecycle {
    # The autoscaler changes this number.
    ignore_changes = [initial_node_count]

    precondition {
      condition     = !each.value.gpu || length(var.gpu_zones) > 0
      error_message = "No zone of this region has NVIDIA L4 GPUs. Set gpu_max to 0, or choose another region."
    }
  }
}
