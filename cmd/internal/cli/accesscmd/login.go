// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/remote"
)

// loginFlags describe the login of a person.
type loginFlags struct {
	user     string
	groups   []string
	validity time.Duration
	csrFile  string
	oidc     bool

	request pki.Request // set by check
	csr     []byte      // PEM; set by check, empty without csrFile
}

// defaultValidity of a login is a working day.
const defaultValidity = 8 * time.Hour

func (l *loginFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.user, "user", "", "name of the user to issue a kubeconfig for")
	cmd.Flags().StringArrayVar(&l.groups, "group", nil, "group that the user belongs to; can be repeated")
	cmd.Flags().DurationVar(&l.validity, "for", defaultValidity, "how long the user's certificate is valid, in hours or minutes: 8h, 720h; at most a year")
	cmd.Flags().StringVar(&l.csrFile, "csr", "", "file with the user's certificate signing request, so that the private key stays with the user")
	cmd.Flags().BoolVar(&l.oidc, "oidc", false, "issue a kubeconfig without personal credentials, for all users of the inventory's identity provider (api.oidc)")
}

// check returns all errors that can be known before a host is contacted.
func (l *loginFlags) check(cmd *cobra.Command, k cluster.Kubeconfig) error {
	named := cmd.Flags().Changed("user")
	if named && l.oidc {
		return errors.New("--oidc cannot be combined with --user: the provider knows the people's names and groups")
	}
	if !named {
		for _, name := range []string{"group", "for", "csr"} {
			if cmd.Flags().Changed(name) {
				return fmt.Errorf("--%s is about a person: add --user NAME", name)
			}
		}
		return nil
	}
	var err error
	if l.request, err = pki.Person(l.user, l.groups, l.validity); err != nil {
		return err
	}
	if l.csrFile == "" {
		return nil
	}
	if k.Path != "" {
		return errors.New("--csr cannot be combined with --kubeconfig: the printed file is for the person, who has the key")
	}
	if l.csr, err = os.ReadFile(l.csrFile); err != nil {
		return fmt.Errorf("read the certificate request: %w", err)
	}
	if err := pki.CheckCSR(l.csr, l.request); err != nil {
		return fmt.Errorf("%s: %w: create it with `openssl req -new -key KEY -subj '/CN=%s'`", l.csrFile, err, l.user)
	}
	return nil
}

// logInPerson prints a kubeconfig for a person, or adds the login to a file that is named.
func logInPerson(ctx context.Context, c *session.Session, k cluster.Kubeconfig, l loginFlags) error {
	name := cmp.Or(k.Context, l.user+"@"+c.Inventory.Cluster)
	entry, err := c.Access().Login(ctx, name, l.request, l.csr)
	if err != nil {
		return err
	}
	if err := deliver(c, entry, k); err != nil {
		return err
	}
	return explainLogin(c, l, name)
}

// logInByOIDC prints a kubeconfig for all people of the provider, or adds it to a file that
// is named.
func logInByOIDC(ctx context.Context, c *session.Session, k cluster.Kubeconfig) error {
	entry, err := c.Access().OIDC(ctx, cmp.Or(k.Context, "oidc@"+c.Inventory.Cluster))
	if err != nil {
		return err
	}
	if err := deliver(c, entry, k); err != nil {
		return err
	}
	c.Warn(c.Inventory.API.OIDC.Warning())
	if err := advise(c, "Each person needs kubectl's plugin oidc-login (https://github.com/int128/kubelogin):", []string{"kubectl", "krew", "install", "oidc-login"}); err != nil {
		return err
	}
	return advise(c, "People have the rights that RoleBindings give to their names and groups. Without a RoleBinding there are none. To allow work in a namespace:",
		bindingFor(loginFlags{groups: []string{"GROUP"}}))
}

// errNoProvider is the error of --oidc without api.oidc.
var errNoProvider = errors.New("the inventory has no provider: add `api: {oidc: {issuer: URL, clientID: ID}}`, and run `muster apply`")

// deliver prints an entry for another person, or adds it to a file that is named.
func deliver(c *session.Session, e kubeconfig.Entry, k cluster.Kubeconfig) error {
	if k.Path == "" {
		return printEntry(c, e)
	}
	if _, err := kubeconfig.Merge(k.Path, e, k.Use); err != nil {
		return err
	}
	return c.Resultf("%s now has the context %s", k.Path, e.Name)
}

// explainLogin prints what is left to do: a new person has no rights.
func explainLogin(c *session.Session, l loginFlags, context string) error {
	who := "user " + l.user
	for _, group := range l.groups {
		who += ", group " + group
	}
	err := advise(c, fmt.Sprintf("Valid until %s, with the rights that RoleBindings give to %s. Without a RoleBinding there are none. To allow work in a namespace:",
		time.Now().Add(l.validity).UTC().Format("2006-01-02 15:04 UTC"), who), bindingFor(l))
	if err == nil && len(l.csr) > 0 {
		err = advise(c, "The printed file has no key. The person adds it to the file:",
			[]string{"kubectl", "config", "set-credentials", context, "--client-key", "KEY", "--embed-certs", "--kubeconfig", "FILE"})
	}
	return err
}

// advise prints a text and a command on one line, which can be copied to a shell.
func advise(c *session.Session, text string, argv []string) error {
	command, err := remote.Quote(argv)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(c.Err, prose.Wrap("", text), "  ", command, "\n")
	return err
}

// bindingFor returns the command that gives a person, or the first group, the right to
// edit a namespace.
func bindingFor(l loginFlags) []string {
	kind, name := "--user", l.user
	if len(l.groups) > 0 {
		kind, name = "--group", l.groups[0]
	}
	// Names of RBAC objects are segments of a URL's path (apimachinery, IsValidPathSegmentName).
	binding := strings.NewReplacer("/", "-", "%", "-").Replace(name) + "-edit"
	return []string{"kubectl", "create", "rolebinding", binding, "--clusterrole", "edit", kind, name, "--namespace", "NAMESPACE"}
}
