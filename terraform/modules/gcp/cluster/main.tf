# A private regional cluster. Neither nodes nor control plane have public addresses. Node pools scale automatically, and
# GKE creates further pools for pods that fit on no node.

resource "google_container_cluster" "this" {
  #checkov:skip=CKV_GCP_12:ADVANCED_DATAPATH enforces network policies without this setting
  #checkov:skip=CKV_GCP_65:groups need a Workspace domain; var.security_group enables them
  name                = var.name
  location            = var.region
  network             = var.network
  subnetwork          = var.subnetwork
  networking_mode     = "VPC_NATIVE"
  deletion_protection = var.deletion_protection
  resource_labels     = var.labels

  # Node pools are separate resources, so that they can change without the cluster.
  remove_default_node_pool = true
  initial_node_count       = 1

  # Supports network policies without an add-on.
  datapath_provider           = "ADVANCED_DATAPATH"
  enable_intranode_visibility = true
  enable_l4_ilb_subsetting    = true
  enable_shielded_nodes       = true

  release_channel {
    channel = var.release_channel
  }

  ip_allocation_policy {
    cluster_secondary_range_name  = "pods"
    services_secondary_range_name = "services"
  }

  private_cluster_config {
    enable_private_nodes    = true
    enable_private_endpoint = true

    master_global_access_config {
      enabled = false
    }
  }

  # Access for people, Argo CD and pipelines: a DNS name with Google's access control instead of a public address.
  control_plane_endpoints_config {
    dns_endpoint_config {
      allow_external_traffic    = true
      enable_k8s_tokens_via_dns = var.accepts_tokens
    }
  }

  master_authorized_networks_config {
    dynamic "cidr_blocks" {
      for_each = var.authorized_networks
      content {
        display_name = cidr_blocks.key
        cidr_block   = cidr_blocks.value
      }
    }
  }

  master_auth {
    client_certificate_config {
      issue_client_certificate = false
    }
  }

  dynamic "authenticator_groups_config" {
    for_each = var.security_group == "" ? [] : [var.security_group]
    content {
      security_group = authenticator_groups_config.value
    }
  }

  workload_identity_config {
    workload_pool = "${var.project}.svc.id.goog"
  }

  database_encryption {
    state    = "ENCRYPTED"
    key_name = var.encryption_key
  }

  # Settings of the default pool, which exists only while the cluster is created. Three clusters in three zones have
  # nine such nodes at once. GKE's default of 100 GB on SSD each would exceed the quota of a new project.
  node_config {
    machine_type    = "e2-medium"
    disk_type       = "pd-standard"
    disk_size_gb    = 30
    service_account = google_service_account.nodes.email
    oauth_scopes    = ["https://www.googleapis.com/auth/cloud-platform"]
    image_type      = "COS_CONTAINERD"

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

  cluster_autoscaling {
    enabled             = true
    autoscaling_profile = "OPTIMIZE_UTILIZATION"

    resource_limits {
      resource_type = "cpu"
      minimum       = 0
      maximum       = var.auto_provisioning.cpu_max
    }

    resource_limits {
      resource_type = "memory"
      minimum       = 0
      maximum       = var.auto_provisioning.memory_gib_max
    }

    # With auto-provisioning, the limits also apply to the pools of this module.
    dynamic "resource_limits" {
      for_each = length(local.gpu_machines) > 0 ? [1] : []
      content {
        resource_type = local.gpu_type
        minimum       = 0
        maximum       = sum([for pool in values(var.pools) : pool.max if pool.gpu])
      }
    }

    auto_provisioning_defaults {
      service_account = google_service_account.nodes.email
      oauth_scopes    = ["https://www.googleapis.com/auth/cloud-platform"]
      image_type      = "COS_CONTAINERD"
      disk_type       = "pd-balanced"
      disk_size       = 50

      management {
        auto_repair  = true
        auto_upgrade = true
      }

      shielded_instance_config {
        enable_secure_boot          = true
        enable_integrity_monitoring = true
      }
    }
  }

  vertical_pod_autoscaling {
    enabled = true
  }

  addons_config {
    http_load_balancing {
      disabled = false
    }
    horizontal_pod_autoscaling {
      disabled = false
    }
    gce_persistent_disk_csi_driver_config {
      enabled = true
    }
    dns_cache_config {
      enabled = true
    }
  }

  # Envoy Gateway installs these definitions. With two owners, each would revert the other's changes.
  gateway_api_config {
    channel = "CHANNEL_DISABLED"
  }

  cost_management_config {
    enabled = true
  }

  binary_authorization {
    evaluation_mode = "PROJECT_SINGLETON_POLICY_ENFORCE"
  }

  security_posture_config {
    mode               = "BASIC"
    vulnerability_mode = "VULNERABILITY_BASIC"
  }

  logging_config {
    enable_components = ["SYSTEM_COMPONENTS", "APISERVER", "CONTROLLER_MANAGER", "SCHEDULER"]
  }

  # The clusters run their own Prometheus.
  monitoring_config {
    enable_components = ["SYSTEM_COMPONENTS"]

    managed_prometheus {
      enabled = false
    }
  }

  maintenance_policy {
    recurring_window {
      start_time = "2026-01-03T02:00:00Z"
      end_time   = "2026-01-03T08:00:00Z"
      recurrence = "FREQ=WEEKLY;BYDAY=SA,SU"
    }
  }

  depends_on = [google_project_iam_member.nodes]

  lifecycle {
    # Describes the default pool, which is deleted. Afterwards, GKE returns the settings of another pool. Without
    # this, a change of these settings could replace an existing cluster.
    ignore_changes = [node_config]
  }
}
