# Writes an inventory for machines that OpenTofu has created, and runs muster
# whenever it changes. It needs no provider. Before you destroy a machine, take it
# out of the cluster with `muster remove`.
#
# If sudo needs a password, export MUSTER_SUDO_PASSWORD. A terraform.tfvars:
#
#   cluster  = "demo"
#   settings = { ssh = { user = "ops" } }
#   hosts = [
#     { name = "cp-1", address = "10.0.0.11", roles = ["control-plane", "etcd"] },
#     { name = "w-1", address = "10.0.0.21", roles = ["worker"] },
#   ]

variable "cluster" {
  type = string
}

variable "hosts" {
  description = "Entries of the inventory's list hosts: name, address, roles, and so on"
  type        = any
}

variable "settings" {
  description = "Further keys of the inventory, such as ssh or addons"
  type        = any
  default     = {}
}

locals {
  file = abspath("${path.root}/${var.cluster}.yaml")
  ssh  = merge({ firstContact = "accept-new" }, try(var.settings.ssh, {}))
  inventory = yamlencode(merge({
    apiVersion = "muster/v1"
    cluster    = var.cluster
    kubernetes = "1.37.3"
    prepare    = true
    hosts      = var.hosts
  }, var.settings, { ssh = local.ssh }))
}

resource "terraform_data" "cluster" {
  triggers_replace = local.inventory

  provisioner "local-exec" {
    environment = { TEXT = local.inventory, MUSTER_INVENTORY = local.file }
    command     = <<-END
      set -e
      printf %s "$TEXT" >"$MUSTER_INVENTORY"
      muster apply
      muster kubeconfig
    END
  }
}

output "inventory" {
  value = local.file
}
