// SPDX-License-Identifier: Apache-2.0

package hostconn

// Ahead compares a host's clock with ours.
var Ahead = ahead

// Watch gives up on a host that is silent for too long.
var Watch = watch

// Sent returns how many bytes this computer has sent to hosts.
func (p *Pool) Sent() int64 { return p.Transfers().Sent }

const SumScript = sumScript

var WhileBooting = whileBooting
