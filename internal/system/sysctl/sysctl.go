// SPDX-License-Identifier: Apache-2.0

// Package sysctl knows the kernel parameters that come in pairs (Documentation/admin-guide/sysctl/vm.rst).
package sysctl

var pairs = [][2]string{
	{"vm.dirty_bytes", "vm.dirty_ratio"},
	{"vm.dirty_background_bytes", "vm.dirty_background_ratio"},
	{"vm.overcommit_kbytes", "vm.overcommit_ratio"},
}

// Counterpart returns the parameter that the kernel sets to 0 when key is written, or "" if there is none.
func Counterpart(key string) string {
	for _, pair := range pairs {
		switch key {
		case pair[0]:
			return pair[1]
		case pair[1]:
			return pair[0]
		}
	}
	return ""
}

// Unused reports whether a value only shows that the counterpart applies. The kernel refuses such a value, or takes it as a limit
// of zero, so it is restored by writing the counterpart.
func Unused(key, value string) bool { return value == "0" && Counterpart(key) != "" }
