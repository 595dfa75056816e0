// SPDX-License-Identifier: Apache-2.0

// Package buildinfo reads what Go has recorded about the build of this program.
package buildinfo

import (
	"runtime/debug"
	"strings"
)

// Module is the path of muster's module.
const Module = "github.com/muster-project/muster"

func mainModule() debug.Module {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Path == Module {
		return info.Main
	}
	return debug.Module{}
}

// Installed reports whether `go install MODULE@VERSION` has built the program, rather than a build in a source tree.
func Installed() bool { return mainModule().Sum != "" }

// ModuleVersion returns the version by which Go finds the program's source, or "" if it is unknown or had local changes.
func ModuleVersion() string {
	if v := mainModule().Version; strings.HasPrefix(v, "v") && !strings.HasSuffix(v, "+dirty") {
		return v
	}
	return ""
}
