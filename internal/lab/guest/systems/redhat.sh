#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Debian's policy, changed where Red Hat's differs in what a cluster needs.
set -eu
mkdir /tmp/policy
cd /tmp/policy
cat >lab.te <<'END'
policy_module(lab, 1.0)
gen_require(`
	type dockerd_t, firewalld_t, NetworkManager_t, chronyc_t, semanage_t;
	type init_t, systemd_transient_unit_t;
	class service reload;
	class system reload;
')
# As in container-selinux, which confines containers and not what starts them.
unconfined_domain(dockerd_t)
# runc resets a scope that has not started in time, which Red Hat allows (selinux-policy:
# domain.te). A scope has its own type only after a reload of systemd.
allow dockerd_t init_t:system reload;
allow dockerd_t systemd_transient_unit_t:service reload;
# Debian's policy breaks these programs of Debian.
permissive firewalld_t;
permissive NetworkManager_t;
permissive chronyc_t;
permissive semanage_t;
END
cat >stricter.cil <<'END'
; container-selinux has this name for the programs of a runtime.
(typealias container_runtime_exec_t)
(typealiasactual container_runtime_exec_t dockerd_exec_t)
; Red Hat's systemd may mount over directories and files, except those with
; secrets (selinux-policy: init.te, files_mounton_non_security).
(deny init_t security_file_type (file (mounton)))
(deny init_t file_type (sock_file (mounton)))
; In a directory of etc_t, such as a TemporaryFileSystem over /etc, some names get
; types of which Red Hat's systemd may create no file (selinux-policy: domain.te,
; named_filetrans_domain; container-selinux: container_filetrans_named_content).
(type kubernetes_file_t)
(roletype object_r kubernetes_file_t)
(typeattributeset file_type (kubernetes_file_t))
(typeattributeset non_security_file_type (kubernetes_file_t))
(typetransition init_t etc_t dir "kubernetes" kubernetes_file_t)
(typetransition init_t etc_t file "hosts" net_conf_t)
(typetransition init_t etc_t file "resolv.conf" net_conf_t)
(typetransition init_t etc_t file "ld.so.cache" ld_so_cache_t)
(deny init_t kubernetes_file_t (file (create)))
(deny init_t net_conf_t (file (create)))
(deny init_t ld_so_cache_t (file (create)))
; Go programs listen with MPTCP, which the lab's kernel does not have.
(dontaudit container_t kernel_t (system (module_request)))
END
make -f /usr/share/selinux/devel/Makefile lab.pp
semodule --noreload --install lab.pp --install stricter.cil
cd /
rm -r /tmp/policy
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
systemctl enable firewalld NetworkManager chrony auditd
