// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/templates"
)

// NewCertsCommand returns the command certs.
func NewCertsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "certs", Short: "Show and revoke certificates, and replace the CAs"}
	console.AddGroup(cmd, console.Changing, newRevokeCommand(), newRotateCACommand())
	console.AddGroup(cmd, console.Reading, newLoginsCommand(), newCertsStatusCommand())
	return cmd
}

// CertsReport is what `muster certs status -o json` prints.
type CertsReport struct {
	Schema  string                     `json:"schema"`
	Cluster string                     `json:"cluster"`
	Hosts   []inspect.HostCertificates `json:"hosts"`
	// Rotation is how far a replacement of the CAs is; it is missing without one, and if only
	// some hosts were asked.
	Rotation *cluster.RotationStatus `json:"rotation,omitempty"`
}

type certsStatusOptions struct{ session.Flags }

func newCertsStatusCommand() *cobra.Command {
	var o certsStatusOptions
	cmd := &cobra.Command{
		Use: "status [HOST...]", Short: "Show all certificates, and whether they are renewed",
		Example: "muster certs status",
		Long: "Show every certificate on each host, with its issuing CA, its names and its remaining validity.\n\n" +
			"Hosts renew their own certificates. A ! marks a certificate whose renewal is overdue, or a CA that must be " +
			"replaced within a year. The exit code is 1 if anything is marked, and 0 otherwise.\n\n" +
			"During a CA rotation, the last lines show its progress.",
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *certsStatusOptions) run(ctx context.Context, c *session.Session, args []string) error {
	hosts, err := c.Hosts(args)
	if err != nil {
		return err
	}
	all := c.Inspect().Certificates(ctx, hosts)
	var rotation *cluster.RotationStatus
	if len(args) == 0 {
		rotation = cluster.RotationOf(all)
	}
	now := time.Now()
	if o.Output.Structured() {
		err = console.Encode(c.Out, o.Output, CertsReport{"muster/certificates/v1", c.Inventory.Cluster, all, rotation})
	} else {
		err = errors.Join(printCertificates(c.Out, all, now), printRotation(c.Out, rotation))
	}
	if err != nil {
		return err
	}
	return NotRenewed(all, now)
}

func printRotation(out io.Writer, r *cluster.RotationStatus) error {
	if r == nil {
		return nil
	}
	_, err := io.WriteString(out, "\n"+prose.Wrap("", r.String()))
	return err
}

// NotRenewed returns an error if a host has certificates that are late, or did not list
// them.
func NotRenewed(all []inspect.HostCertificates, now time.Time) error {
	var late, unknown []string
	for _, h := range all {
		if h.Problem != "" {
			unknown = append(unknown, h.Host)
		}
		if len(h.Late(now)) > 0 {
			late = append(late, h.Host)
		}
	}
	switch {
	case len(late) > 0:
		return fmt.Errorf("certificates on %s were not renewed: `muster status` shows why", strings.Join(late, ", "))
	case len(unknown) > 0:
		return fmt.Errorf("the certificates on %s are not known", strings.Join(unknown, ", "))
	}
	return nil
}

// printCertificates prints two lines for each certificate, the second with its names.
func printCertificates(out io.Writer, all []inspect.HostCertificates, now time.Time) error {
	rows, names := [][4]string{{"HOST", "CERTIFICATE", "CA", "LEFT"}}, []string{""}
	var below strings.Builder
	for _, h := range all {
		for _, c := range h.Certificates {
			left := LeftText(c.Until.Sub(now))
			if c.Late(now) {
				left += " !"
			}
			rows, names = append(rows, [4]string{h.Host, CertificateName(c), c.CA, left}), append(names, strings.Join(c.Names, " "))
		}
		below.WriteString(certificateProblems(h))
	}
	var widths [4]int
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	for i, row := range rows {
		line := fmt.Sprintf("%-*s   %-*s   %-*s   %s\n", widths[0], row[0], widths[1], row[1], widths[2], row[2], row[3])
		if names[i] != "" {
			line += prose.Wrap(strings.Repeat(" ", widths[0]+5), names[i])
		}
		if _, err := io.WriteString(out, line); err != nil {
			return err
		}
	}
	_, err := io.WriteString(out, below.String())
	return err
}

// certificateProblems returns why certificates of a host are not known or not renewed.
func certificateProblems(h inspect.HostCertificates) string {
	text := ""
	if h.Problem != "" {
		text = "\n" + prose.Wrap("", h.Host+": "+h.Problem)
	}
	if h.Last == nil || len(h.Last.Errors) == 0 {
		return text
	}
	text += "\n" + prose.Wrap("", fmt.Sprintf("%s: errors of the last renewal, at %s UTC:", h.Host, h.Last.Time.UTC().Format(time.DateTime)))
	for _, line := range h.Last.Errors {
		text += prose.Wrap("    ", line)
	}
	return text
}

// CertificateName is the path of a certificate below the PKI directory, or what the
// kubelet uses it for.
func CertificateName(c renewal.Certificate) string {
	if c.Keeper == renewal.Kubelet {
		return strings.TrimSuffix(path.Base(c.Path), "-current.pem")
	}
	return strings.TrimSuffix(strings.TrimPrefix(c.Path, templates.PKIDir+"/"), ".crt")
}

// LeftText is a time in days, or in less for the last two.
func LeftText(left time.Duration) string {
	switch {
	case left <= 0:
		return "EXPIRED"
	case left < 2*time.Hour:
		return prose.Plural(int(left.Minutes()), "minute")
	case left < 48*time.Hour:
		return prose.Plural(int(left.Hours()), "hour")
	}
	return prose.Plural(int(left.Hours()/24), "day")
}
