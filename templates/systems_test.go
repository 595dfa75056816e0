// SPDX-License-Identifier: Apache-2.0

package templates_test

import (
	"slices"
	"strings"
	"testing"
)

// oldDirectives are those of services that are known to work from systemd 247 on. The scenario
// TestSystems tries a new one on the oldest and the strictest system.
const oldDirectives = `After AmbientCapabilities Before BindPaths BindReadOnlyPaths CPUWeight CapabilityBoundingSet Delegate Description Documentation
	Environment ExecReload ExecStart ExecStartPost ExecStartPre ExecStop ExecStopPost FileDescriptorStoreMax Group IOSchedulingClass IOSchedulingPriority
	InaccessiblePaths KeyringMode KillMode KillSignal LimitCORE LimitNOFILE LimitNPROC LoadCredential LockPersonality LogsDirectory LogsDirectoryMode
	MemoryAccounting MemoryDenyWriteExecute MemoryHigh MemoryMax MemoryMin Nice NoNewPrivileges OOMPolicy OOMScoreAdjust PartOf PrivateDevices
	PrivateTmp ProtectClock ProtectControlGroups ProtectHome ProtectHostname ProtectKernelLogs ProtectKernelModules ProtectKernelTunables
	ProtectProc ProtectSystem ReadOnlyPaths ReadWritePaths RefuseManualStop RemainAfterExit RemoveIPC RequiresMountsFor Restart RestartKillSignal RestartSec
	RestrictAddressFamilies RestrictNamespaces RestrictRealtime RestrictSUIDSGID RuntimeDirectory RuntimeDirectoryMode RuntimeDirectoryPreserve
	StartLimitIntervalSec StateDirectory StateDirectoryMode SuccessExitStatus SystemCallArchitectures SystemCallErrorNumber SystemCallFilter TasksMax
	TemporaryFileSystem TimeoutStartSec TimeoutStopSec Type UMask UnsetEnvironment User WantedBy Wants WatchdogSec`

func TestUnitsWorkOnAllSystems(t *testing.T) {
	for name := range outputs() {
		if !strings.HasSuffix(name, ".service") {
			continue
		}
		unit := rendered(t, name)
		has := func(key, value string) bool { return slices.Contains(settings(unit, key), value) }
		for line := range strings.Lines(string(unit)) {
			key, _, is := strings.Cut(line, "=")
			if is && line[0] >= 'A' && line[0] <= 'Z' && !slices.Contains(strings.Fields(oldDirectives), key) {
				t.Errorf("%s: %s is not known to work with systemd 247", name, key)
			}
		}
		// ProtectClock denies all other devices, too, before systemd 251.14.
		if has("ProtectClock", "yes") && !has("PrivateDevices", "yes") {
			t.Errorf("%s: ProtectClock without PrivateDevices", name)
		}
		if limit := settings(unit, "TasksMax"); len(limit) > 0 && limit[0] != "infinity" && !has("Environment", "GOMAXPROCS=8") {
			t.Errorf("%s: TasksMax=%s may be fewer than the host's cores", name, limit[0])
		}
		for path := range strings.FieldsSeq(strings.Join(settings(unit, "InaccessiblePaths"), " ")) {
			if strings.Contains(path, "shadow") || strings.HasSuffix(path, ".sock") || strings.HasSuffix(path, "/private") {
				t.Errorf("%s: Red Hat's SELinux policy allows no mount over %s", name, path)
			}
		}
		for _, path := range settings(unit, "TemporaryFileSystem") {
			if path != "/run/systemd:ro" { // which gets systemd's own type, init_var_run_t
				t.Errorf("%s: Red Hat's SELinux policy may not let systemd create mount points in %s", name, path)
			}
		}
		if hasEmptyEtc(unit) && has("ProtectSystem", "full") {
			t.Errorf("%s: ProtectSystem=full replaces the file system over /etc", name)
		}
		if strings.Contains(string(unit), "=/bin/kill") {
			t.Errorf("%s: /bin/kill needs procps", name)
		}
	}
}

// Once a unit of a slice has a CPUWeight, the kernel divides the CPU among all its
// units by weight, and Nice only ranks the processes within each of them.
func TestUnitsWithNiceHaveCPUWeight(t *testing.T) {
	for name := range outputs() {
		if !strings.HasSuffix(name, ".service") {
			continue
		}
		unit := rendered(t, name)
		if len(settings(unit, "Nice")) > 0 && len(settings(unit, "CPUWeight")) == 0 {
			t.Errorf("%s: Nice has no effect on other units without CPUWeight", name)
		}
	}
}
