// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// ReservedPrefixes returns how names of users and groups begin that no person can have:
// Kubernetes gives rights to system: names, and muster to its own.
func ReservedPrefixes() []string { return []string{"system:", "muster:"} }

// ReservedUsers returns the other users that muster gives rights to.
func ReservedUsers() []string { return []string{UserKubeletClient} }

// Person returns the request for a person's certificate. The person has the rights that
// RoleBindings give to the user and to the groups. A certificate may be lost unnoticed, so
// it should be valid for hours; LeafValidity is the maximum. The error joins all faults.
func Person(user string, groups []string, validity time.Duration) (Request, error) {
	errs := []error{personal("user", user)}
	if slices.Contains(ReservedUsers(), user) {
		errs = append(errs, fmt.Errorf("user %q is reserved for a component of the cluster: choose another name", user))
	}
	for _, group := range groups {
		errs = append(errs, personal("group", group))
	}
	if validity < time.Minute || validity > LeafValidity {
		errs = append(errs, fmt.Errorf("a certificate cannot be valid for %s: choose a time from 1m to %.0fh, which is a year", validity, LeafValidity.Hours()))
	}
	r := client("person", Kubernetes, user, groups...)
	r.Validity = validity
	return r, errors.Join(errs...)
}

// personal returns an error if a user or group of this name is not a person's.
func personal(kind, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the name of a %s is empty", kind)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || strings.TrimSpace(name) != name:
		return fmt.Errorf("%s %q begins or ends with a space, or has control characters", kind, name)
	case strings.HasPrefix(name, "system:"):
		return fmt.Errorf("%s %q: names that begin with system: belong to Kubernetes, which gives them privileges that no RoleBinding limits: choose another name", kind, name)
	case name == GroupAdmins:
		return fmt.Errorf("%s %q has full privileges: an administrator of the cluster gets a certificate with `muster kubeconfig`, without a name", kind, name)
	case strings.HasPrefix(name, "muster:"):
		return fmt.Errorf("%s %q: names that begin with muster: belong to the cluster's own components: choose another name", kind, name)
	}
	return nil
}
