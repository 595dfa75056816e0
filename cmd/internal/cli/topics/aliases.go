// SPDX-License-Identifier: Apache-2.0

package topics

// moved returns the place of each topic that is no page of its own, but that messages, alerts or the manual of an
// earlier release name. A name may include a section. Entries are never removed.
func moved() map[string]string {
	return map[string]string{
		"addons-guide deleted-volumes":                 "volumes.md#deleted-volumes",
		"adopt-guide":                                  "import.md#adopting-a-kubeadm-cluster",
		"adopt-guide the-way-back":                     "import.md#return-to-kubeadm",
		"backup-guide":                                 "backup-and-restore.md",
		"balancer":                                     "components.md#the-local-api-balancer",
		"bundle-guide":                                 "install.md#the-bundle",
		"certificates after-a-long-time-without-power": "certificates.md#renew-expired-certificates",
		"compatibility":                                "versions.md#compatibility",
		"customizing":                                  "node-settings.md",
		"dead-host":                                    "maintenance.md#a-host-that-does-not-answer",
		"exit-codes":                                   "commands.md#exit-codes",
		"grow-and-shrink":                              "high-availability.md",
		"health":                                       "monitoring.md#what-muster-status-tests",
		"integrations":                                 "node-settings.md#other-software-on-the-nodes",
		"limits":                                       "large-clusters.md#limits",
		"logins":                                       "security.md#logins-and-kubeconfigs",
		"lost-control-planes":                          "disaster-recovery.md#when-control-planes-are-lost",
		"pool-drivers":                                 "pools.md#drivers",
		"proxier":                                      "components.md#the-service-proxy",
		"proxier-configuration":                        "components.md#the-proxiers-configuration",
		"proxier-kubeadm":                              "components.md#replacing-kube-proxy-in-another-cluster",
		"releases":                                     "install.md#the-files-of-a-release",
		"replace-host":                                 "maintenance.md#replacing-a-host",
		"resilience":                                   "high-availability.md#what-the-cluster-does-by-itself",
		"rotate-ca":                                    "certificates.md#replacing-the-cas",
		"second-site":                                  "disaster-recovery.md#a-standby-site",
		"second-site the-first-site-is-lost":           "disaster-recovery.md#the-primary-site-is-lost",
		"second-site the-way-back":                     "disaster-recovery.md#fail-back-to-the-primary-site",
		"shim":                                         "components.md#the-shim",
		"slips":                                        "changes.md",
		"slips local-volumes":                          "volumes.md#removing-a-host-with-local-volumes",
		"ssh":                                          "requirements.md#ssh",
		"systems":                                      "requirements.md",
		"ui-guide":                                     "fleet.md#the-web-ui",
		"upgrade-guide the-way-back":                   "upgrade.md#roll-back-an-upgrade",
		"upgrade-guide the-way-back-for-etcd":          "upgrade.md#roll-back-etcd",
		"upgrade-notes":                                "upgrade.md#updating-muster",
	}
}
