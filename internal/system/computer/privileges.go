// SPDX-License-Identifier: Apache-2.0

package computer

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"syscall"
)

// CheckPrivileges returns an error unless this process may create namespaces and network devices.
func CheckPrivileges() error {
	if os.Geteuid() != 0 {
		return fmt.Errorf("a lab needs root, to make network namespaces and devices: %w: run it with sudo, and keep Go in the path: sudo env PATH=\"$PATH\" COMMAND", syscall.EPERM)
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return fmt.Errorf("read the capabilities: %w: mount /proc", err)
	}
	return checkCapabilities(string(status))
}

// checkCapabilities reads the text of /proc/self/status.
func checkCapabilities(status string) error {
	const needed = 1<<12 | 1<<21 // CAP_NET_ADMIN and CAP_SYS_ADMIN in linux/capability.h
	if m := regexp.MustCompile(`CapEff:\s*(\w+)`).FindStringSubmatch(status); m != nil {
		if effective, err := strconv.ParseUint(m[1], 16, 64); err == nil && effective&needed == needed {
			return nil
		}
	}
	return errors.New("root lacks CAP_SYS_ADMIN or CAP_NET_ADMIN, which the lab's network needs: start the container with --privileged")
}
