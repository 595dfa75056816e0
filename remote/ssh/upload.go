// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/muster-project/muster/remote"
)

// uploadScript writes its input to a file: it is checked, and has its owner and
// mode, before it is renamed, and is on disk before and after. It is an ordinary
// command, so it works as root through sudo, without an SFTP server, and with
// login shells that print text.
//
// Several operators may upload the same file at once, so each writes a temporary
// file of its own. One that a power cut leaves behind is deleted by an upload an
// hour later.
//
// Arguments: path for the temporary file, destination, mode, size, sum.
const uploadScript = `set -eu
part=$1.$$ dest=$2 mode=$3 size=$4 want=$5
dir=${dest%/*}; dir=${dir:-/}
export LC_ALL=C
[ -d "$dir" ] || (umask 022; mkdir -p -- "$dir")
umask 077
trap 'rm -f -- "$part"' EXIT
trap 'exit 1' HUP INT PIPE TERM
find "$dir" -maxdepth 1 -type f -name ".${dest##*/}.*.part*" -mmin +60 -exec rm -f -- {} + 2> /dev/null || true
if ! cat > "$part"; then
	rm -f -- "$part" # which has taken what df counts
	df -P -B 1 -- "$dir" | { read -r _; read -r _ _ _ free _ at; echo "$free $at"; }
	exit 66
fi
got=$(sha256sum < "$part"); got=${got%% *}
if [ "$got" != "$want" ] || [ "$(stat -c %s -- "$part")" != "$size" ]; then echo "$got"; exit 65; fi
[ "$(id -u)" != 0 ] || chown 0:0 -- "$part"
chmod -- "$mode" "$part"
sync "$part"
mv -f -T -- "$part" "$dest"
sync "$dir"
`

// Exit codes of the script.
const (
	wrongSum   = 65 // the actual sum is on standard output
	notWritten = 66 // the free bytes and the file system are on standard output
)

// Upload writes size bytes of r to an absolute path on the host, owned by root,
// with the mode. The old file stays until the new one is complete and has the
// SHA-256 sum (in hex). Missing directories above it are created with mode 0755.
func (c *Conn) Upload(ctx context.Context, dest string, mode fs.FileMode, r io.Reader, size int64, sha256hex string) error {
	wrap := func(err error) error { return fmt.Errorf("upload %s to %s: %w", dest, c.Address(), err) }
	arguments, err := uploadArguments(dest, mode, size, sha256hex)
	if err != nil {
		return wrap(err)
	}
	cmd := remote.Cmd{Name: "the upload", Argv: append([]string{"sh", "-c", uploadScript, "muster-upload"}, arguments...)}
	s, err := c.Start(ctx, cmd)
	if err != nil {
		return wrap(err)
	}
	source := &exactly{r: r, left: size, failed: make(chan error, 1)}
	res, err := s.collect(cmd, source)
	var exit *remote.ExitError
	if !errors.As(err, &exit) {
		if err != nil {
			return wrap(err)
		}
		return nil
	}
	output := strings.TrimSpace(string(res.Stdout))
	switch exit.Code {
	case wrongSum:
		select {
		case err := <-source.failed:
			return wrap(err)
		default:
		}
		return wrap(fmt.Errorf("its SHA-256 sum there is %s, not %s: the data was damaged at the source or on the way; nothing was replaced", output, sha256hex))
	case notWritten:
		return wrap(notWrittenError(exit.Stderr, output, size))
	}
	return wrap(fmt.Errorf("%s (exit code %d)", strings.TrimSpace(exit.Stderr), exit.Code))
}

// uploadArguments returns the arguments of uploadScript.
func uploadArguments(dest string, mode fs.FileMode, size int64, sha256hex string) ([]string, error) {
	if !path.IsAbs(dest) || path.Clean(dest) != dest || dest == "/" {
		return nil, errors.New("not an absolute, clean path of a file")
	}
	if len(sha256hex) != 64 {
		return nil, fmt.Errorf("%q is not a SHA-256 sum in hex", sha256hex)
	}
	part := fmt.Sprintf("%s/.%s.%s.part", strings.TrimSuffix(path.Dir(dest), "/"), path.Base(dest), sha256hex[:16])
	return []string{part, dest, fmt.Sprintf("%04o", mode.Perm()), strconv.FormatInt(size, 10), strings.ToLower(sha256hex)}, nil
}

// notWrittenError returns why a file was not written, with numbers for a full
// disk.
func notWrittenError(stderr, output string, size int64) error {
	var free uint64
	var at string
	if _, err := fmt.Sscan(output, &free, &at); err != nil || !strings.Contains(stderr, "No space left") {
		return errors.New(lastLine(stderr, output))
	}
	return fmt.Errorf("no space left in %s: %s needed, %s free", at, humanize.Bytes(uint64(max(size, 0))), humanize.Bytes(free))
}

// exactly reads r and returns an error if its length is not as announced. The
// error is also sent to failed: the host only sees that its input has ended.
type exactly struct {
	r      io.Reader
	left   int64
	failed chan error
}

func (e *exactly) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.left -= int64(n)
	switch {
	case e.left < 0:
		err = errors.New("the source is longer than announced")
	case errors.Is(err, io.EOF) && e.left > 0:
		err = fmt.Errorf("the source is %d bytes shorter than announced", e.left)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		select {
		case e.failed <- err:
		default: // there is an error already
		}
	}
	return n, err
}
