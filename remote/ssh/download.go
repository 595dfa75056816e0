// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/muster-project/muster/remote"
)

// Origin is an HTTPS server from which a host downloads a file.
type Origin struct {
	URL   string
	Key   []byte     // SHA-256 of the server's public key (SubjectPublicKeyInfo); no CA is used
	Token string     // sent as a bearer token
	From  netip.Addr // the host's address from which it connects
	// Timeout is how long the server may take to answer, and to send less than MinRate bytes per second.
	Timeout time.Duration
	MinRate int64
}

// curlConfig returns the options of curl, which it reads from its input, so that the token is in no
// command line. curl compares a pinned key in spite of "insecure" (curl(1), --pinnedpubkey).
func (o Origin) curlConfig() string {
	return fmt.Sprintf(`url = %q
header = "Authorization: Bearer %s"
pinnedpubkey = "sha256//%s"
insecure
interface = "%s"
connect-timeout = %d
speed-time = %[5]d
speed-limit = %d
noproxy = "*"
globoff
fail
silent
show-error
`, o.URL, o.Token, base64.StdEncoding.EncodeToString(o.Key), o.From, max(1, o.Timeout/time.Second), o.MinRate)
}

// downloadScript passes a download to uploadScript. Arguments: that script, and its arguments.
const downloadScript = `command -v curl > /dev/null || exit 67
script=$1; shift
curl -q --config - | head -c "$4" | sh -c "$script" muster-download "$@"
`

// noCurl is an exit code of downloadScript.
const noCurl = 67

// ownFault matches errors of curl that no server causes: an unknown or missing feature, and an
// address that the host does not have (libcurl-errors(3)).
var ownFault = regexp.MustCompile(`(?m)^curl: (\((1|2|4|45|48)\)|try 'curl --help')`)

// OriginError reports that a download has failed because of the server, or of the network.
type OriginError struct{ Reason string }

func (e *OriginError) Error() string { return e.Reason }

// Download is Upload for a file that the host fetches itself, with curl.
func (c *Conn) Download(ctx context.Context, dest string, mode fs.FileMode, from Origin, size int64, sha256hex string) error {
	arguments, err := uploadArguments(dest, mode, size, sha256hex)
	if err != nil {
		return err
	}
	res, err := c.Run(ctx, remote.Cmd{
		Name: "the download", Argv: append([]string{"sh", "-c", downloadScript, "muster-download", uploadScript}, arguments...),
		Stdin: []byte(from.curlConfig()), Secrets: []string{from.Token},
	})
	var exit *remote.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	switch exit.Code {
	case noCurl:
		return errors.New("curl is not installed")
	case wrongSum:
		reason := lastLine(exit.Stderr, "the data differs from its SHA-256")
		if ownFault.MatchString(exit.Stderr) {
			return errors.New(reason)
		}
		return &OriginError{reason}
	case notWritten:
		return notWrittenError(exit.Stderr, strings.TrimSpace(string(res.Stdout)), size)
	}
	return err
}
