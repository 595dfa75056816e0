// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/remote"
)

// roomScript prints the free KiB, the free inodes and the mount point of each file
// system that an upload writes to: that of the file and, unless the user is root, that
// of the home directory, from which root moves the file.
const roomScript = `for d in "$1" ${SUDO_USER:+.}; do
	while [ ! -d "$d" ]; do d=${d%/*}; d=${d:-/}; done
	echo $(df -Pk -- "$d" | tail -n 1 | awk '{print $4}') $(df -Pi -- "$d" | tail -n 1 | awk '{print $4, $6}')
done`

// room replaces the error of an upload by a NoSpaceError if the disk is full, as SFTP
// has no error code for that.
func (c *Conn) room(ctx context.Context, size int64, failed error) error {
	if ctx.Err() != nil {
		return failed
	}
	found, err := c.ssh.Run(ctx, remote.Cmd{Argv: []string{"sh", "-c", roomScript, "muster-room", nodePath}})
	if err != nil {
		return failed // err probably has the same reason
	}
	if full := lacking(string(found.Stdout), size, failed); full != nil {
		return full
	}
	return failed
}

func lacking(found string, size int64, failed error) error {
	for line := range strings.Lines(found) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		kib, err := strconv.ParseInt(fields[0], 10, 64)
		if err != nil {
			continue
		}
		if noInodes := fields[1] == "0"; noInodes || kib<<10 < size {
			return &atomicfile.NoSpaceError{Mount: strings.Join(fields[2:], " "), Need: size, Free: kib << 10, NoInodes: noInodes, Err: failed}
		}
	}
	return nil
}
