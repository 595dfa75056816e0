// SPDX-License-Identifier: Apache-2.0

package protocol

import "time"

// Limits that tests go beyond.
const (
	MaxHostRequest = maxHostRequest
	MaxCalls       = maxCalls
)

// Hurry makes a session give up a silent other side sooner. It is for before
// Serve.
func (s *Session) Hurry(quiet, lost time.Duration) { s.quiet, s.lost = quiet, lost }

// Pinged tells when the other side was last heard.
func (s *Session) Pinged() time.Duration { return time.Duration(s.pulse.last.Load()) }
