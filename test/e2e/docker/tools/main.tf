# Resources that leave out as much as possible, and resources that state the defaults.
terraform {
  required_providers {
    docker = { source = "registry.terraform.io/hashicorp/docker" }
  }
}

provider "docker" {
  host = "unix:///run/skein/skein.sock"
}

variable "changed" {
  default = false
}

resource "docker_network" "plain" {
  name = "tf-plain"
}

resource "docker_network" "overlay" {
  name    = "tf-overlay"
  driver  = "overlay"
  options = { "com.docker.network.driver.mtu" = "1300" }
  ipam_config {
    subnet = "10.99.0.0/24"
  }
}

resource "docker_network" "encrypted" {
  name    = "tf-encrypted"
  driver  = "overlay"
  options = { encrypted = "true" }
}

resource "docker_secret" "password" {
  name = "tf-password"
  data = base64encode("secret")
}

resource "docker_config" "settings" {
  name = "tf-settings"
  data = base64encode("settings")
}

resource "docker_volume" "data" {
  name = "tf-data"
}

resource "docker_service" "bare" {
  name = "tf-bare"
  task_spec {
    container_spec {
      image       = var.changed ? "skein/tools:2" : "skein/tools:1"
      args        = ["sleep", "1000"]
      stop_signal = "SIGKILL"
    }
  }
}

resource "docker_service" "full" {
  name = "tf-full"
  task_spec {
    container_spec {
      image       = "skein/tools:1"
      args        = ["sleep", "1000"]
      stop_signal = "SIGKILL"
      env         = { CHANGED = var.changed }
      healthcheck {
        test = ["CMD", "true"]
      }
      mounts {
        type   = "volume"
        source = docker_volume.data.name
        target = "/data"
      }
      mounts {
        type   = "tmpfs"
        target = "/scratch"
      }
      secrets {
        secret_id   = docker_secret.password.id
        secret_name = docker_secret.password.name
        file_name   = "password"
      }
      configs {
        config_id   = docker_config.settings.id
        config_name = docker_config.settings.name
        file_name   = "/settings"
      }
    }
    restart_policy {
      condition = "on-failure"
      # The provider sends 0s for a missing duration, and then reports it as a change.
      delay  = "5s"
      window = "0s"
    }
    networks_advanced {
      id = docker_network.overlay.id
    }
  }
  mode {
    replicated {
      replicas = 0
    }
  }
  endpoint_spec {
    ports {
      target_port = 80
    }
  }
  # The change removes one block of defaults and adds the other.
  dynamic "update_config" {
    for_each = var.changed ? [] : [1]
    content {}
  }
  dynamic "rollback_config" {
    for_each = var.changed ? [1] : []
    content {}
  }
}
