// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/computer"
)

// checkComputer returns the lab's driver, or all reasons why its machines cannot run here. d is empty for a new lab.
func checkComputer(d computer.Driver, machines []Machine, t *teller) (_ computer.Driver, err error) {
	if d == "" {
		d, err = chooseDriver(t)
	}
	tools := d.Tools()
	for _, m := range machines {
		if s, _ := systemNamed(m.System); s.qemu {
			tools = append(tools, computer.QEMU.Tools()...)
		}
	}
	err = errors.Join(err, computer.CheckLab(d, len(machines)*leastMemoryMiB), computer.NotInstalled(computer.Missing(tools)))
	var fs unix.Statfs_t
	if err == nil && d == computer.UML && unix.Statfs(umlMemory, &fs) == nil {
		if warning := overcommitted(machines, fs.Bavail*uint64(fs.Bsize)); warning != "" {
			t.say("memory", warning)
		}
	}
	return d, err
}

// chooseDriver returns the best driver, unless only the other one is installed.
func chooseDriver(t *teller) (computer.Driver, error) {
	d, err := computer.BestDriver()
	missing := computer.Missing(d.Tools())
	if len(missing) > 0 && os.Getenv(computer.DriverVariable) == "" && len(computer.Missing(computer.UML.Tools())) == 0 {
		t.say("lab", "for faster machines with KVM, "+computer.InstallAdvice(missing...))
		return computer.UML, nil
	}
	return d, err
}

// overcommitted warns when the machines could together want more memory than
// there is room for. They seldom do: a node of an idle cluster uses 0.5 GiB.
func overcommitted(machines []Machine, room uint64) string {
	var sum uint64
	for _, m := range machines {
		sum += uint64(m.MemoryMiB)
	}
	if sum <= room>>20 {
		return ""
	}
	return fmt.Sprintf("the machines may use %d MiB in total, but %s has only %d, so a machine may crash; lower --memory", sum, umlMemory, room>>20)
}
