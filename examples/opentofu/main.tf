# Writes an inventory for machines that OpenTofu has created, and runs muster
# whenever it changes. It needs no provider. Before you destroy a machine, take it
# out of the cluster with `muster remove`.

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
  inventory = yamlencode(merge({
    apiVersion = "muster/v1"
    cluster    = var.cluster
    kubernetes = "1.37.3"
    prepare    = true
    ssh        = { firstContact = "accept-new" }
    hosts      = var.hosts
  }, var.settings))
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
