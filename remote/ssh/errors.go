// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	xssh "golang.org/x/crypto/ssh"
)

// HostKeyChangedError reports a machine with another key than the known one: it
// was reinstalled, or another machine intercepts the connection.
type HostKeyChangedError struct {
	Address  string // host:port
	Where    string // file:line of the known key, or "the inventory" for a pinned one
	Known    string // type and SHA256 fingerprint of the known key
	Got      string // type and SHA256 fingerprint of the machine's key
	Revoked  bool   // the machine's key is marked @revoked there
	remedies string
}

func (e *HostKeyChangedError) Error() string {
	if e.Revoked {
		return fmt.Sprintf("host key of %s: %s is revoked (%s); do not connect before the machine has a new key", e.Address, e.Got, e.Where)
	}
	return fmt.Sprintf("host key of %s has changed: %s knows %s, the machine shows %s; %s", e.Address, e.Where, e.Known, e.Got, e.remedies)
}

// HostKeyUnknownError reports a machine whose key is not known, under the policy
// "refuse".
type HostKeyUnknownError struct {
	Address     string // host:port
	Fingerprint string // type and SHA256 fingerprint of the machine's key
	Line        string // the line for known_hosts
	File        string // the known_hosts file to add the line to
	accept      func() error
}

// Accept writes the key to known_hosts, unless another key was written there
// meanwhile. Call it when the operator has compared the fingerprint.
func (e *HostKeyUnknownError) Accept() error { return e.accept() }

func (e *HostKeyUnknownError) Error() string {
	return fmt.Sprintf("host key of %s is unknown: the machine shows %s; compare it with `ssh-keygen -lf` of the key in /etc/ssh on the machine, "+
		"then run `muster ssh-setup` or `echo '%s' >> %s`, or write firstContact: accept-new into its ssh section", e.Address, e.Fingerprint, e.Line, e.File)
}

// TakesPassword reports whether the machine accepts passwords.
func (e *AuthError) TakesPassword() bool {
	return slices.Contains(e.Allowed, "password") || slices.Contains(e.Allowed, "keyboard-interactive")
}

// Attempt is one login method and its result.
type Attempt struct {
	Method  string // as "key /home/o/.ssh/id_ed25519" or "agent key SHA256:…"
	Outcome string
}

// AuthError reports a machine that refused every login method.
type AuthError struct {
	User, Address string
	Attempts      []Attempt
	Allowed       []string // methods that the machine accepts, as it reports them
	Password      bool     // a password was tried
	Bastion       bool     // the machine is a bastion before the host
	Err           error
	fips          bool // all keys were ed25519, and the machine's own is not
}

func (e *AuthError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "log in to %s as %s: ", e.Address, e.User)
	for _, a := range e.Attempts {
		fmt.Fprintf(&b, "%s: %s; ", a.Method, a.Outcome)
	}
	if len(e.Attempts) == 0 {
		b.WriteString("no key and no agent to try; ")
	}
	if len(e.Allowed) > 0 {
		fmt.Fprintf(&b, "the machine takes %s; ", strings.Join(e.Allowed, ", "))
	}
	if e.fips && !e.Password {
		b.WriteString(fipsRemedy + "; ")
	}
	switch {
	case e.Password && e.User == "root":
		b.WriteString("if the password is right, sshd_config there lets root in with a key only (PermitRootLogin): write another user with sudo as ssh.user")
	case e.Password:
		b.WriteString("if the password is right, sshd_config there may forbid it to this user (PasswordAuthentication, AllowUsers)")
	default:
		fmt.Fprintf(&b, "run `muster ssh-setup`, which asks for a password once; or add a public key to ~%s/.ssh/authorized_keys there, "+
			"or name the right one as ssh.key", e.User)
	}
	return b.String()
}

func (e *AuthError) Unwrap() error { return e.Err }

// Reason is why a machine was not reached.
type Reason string

// Reasons of an UnreachableError.
const (
	Refused     Reason = "connection refused"
	Timeout     Reason = "no answer in time"
	NoRoute     Reason = "no route"
	NoName      Reason = "the name is not known"
	Closed      Reason = "closed before the login" // not an SSH server, or one with too many logins in progress
	Busy        Reason = "it takes no more logins at the moment"
	NoForward   Reason = "the bastion forbids forwarding"
	TooOld      Reason = "no algorithm in common"
	ProxyBusy   Reason = "the server of the ProxyCommand closes connections"
	SlowAgent   Reason = "the SSH agent has not answered"
	OtherReason Reason = "not reached"
)

// UnreachableError reports a machine to which no SSH connection could be made.
type UnreachableError struct {
	Address string // host:port
	Bastion string // host:port of the bastion through which it was tried, if any
	Hop     bool   // the machine is itself a bastion
	Reason  Reason
	Err     error
}

func (e *UnreachableError) Error() string {
	what := e.Address
	if e.Hop {
		what = "bastion " + what
	}
	if e.Bastion != "" {
		what += " through bastion " + e.Bastion
	}
	return fmt.Sprintf("reach %s: %s (%v); %s", what, e.Reason, e.Err, e.remedy())
}

func (e *UnreachableError) remedy() string {
	switch e.Reason {
	case Refused:
		return "is sshd running there, and is the port right?"
	case NoName:
		return "write an address as ssh.host"
	case NoForward:
		return "set AllowTcpForwarding yes in its sshd_config"
	case Closed:
		return "if the port is forwarded, is the machine up? Otherwise, is this an SSH server, and is its MaxStartups high enough?"
	case Busy:
		return "raise MaxStartups in its sshd_config, or wait: it also turns away addresses from which logins were refused"
	case ProxyBusy:
		return "is that server up, and are its MaxStartups high enough? ProxyJump needs one login for all hosts"
	case SlowAgent:
		return "does it wait for a PIN, a confirmation or a touch of the key? It gets one request for each host"
	case Timeout:
		return "is the machine up, and does a firewall let this port through? If it is only slow, raise ConnectTimeout in ~/.ssh/config"
	case TooOld:
		return "update the machine's SSH server: it offers only what is no longer safe"
	}
	return "is the machine up, and does a firewall let this port through?"
}

func (e *UnreachableError) Unwrap() error { return e.Err }

// reasonOf returns why a dial or a handshake failed.
func reasonOf(err error) Reason {
	var dns *net.DNSError
	var open *xssh.OpenChannelError
	var timeout net.Error
	var algorithms *xssh.AlgorithmNegotiationError
	switch {
	case errors.As(err, &algorithms):
		return TooOld
	case errors.As(err, &dns) && !dns.IsTimeout:
		return NoName
	case errors.Is(err, syscall.ECONNREFUSED):
		return Refused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return NoRoute
	case errors.As(err, &open) && open.Reason == xssh.Prohibited:
		return NoForward
	case errors.As(err, &open) && open.Reason == xssh.ConnectionFailed:
		return reasonThrough(open.Message)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return Timeout
	}
	return OtherReason
}

// reasonThrough returns why a bastion could not connect. The protocol has one
// code for all causes; OpenSSH adds the system's message, which is in English
// because the init system starts sshd.
func reasonThrough(message string) Reason {
	switch {
	case strings.Contains(message, "refused"):
		return Refused
	case strings.Contains(message, "timed out"):
		return Timeout
	case strings.Contains(message, "No route"), strings.Contains(message, "unreachable"):
		return NoRoute
	case strings.Contains(message, "not known"), strings.Contains(message, "name resolution"):
		return NoName
	}
	return OtherReason
}

// LostError reports a connection that ended while it was in use.
type LostError struct {
	Address string
	Err     error
}

func (e *LostError) Error() string {
	return fmt.Sprintf("connection to %s lost: %v; run the command again: it continues where it stopped", e.Address, e.Err)
}

func (e *LostError) Unwrap() error { return e.Err }
