// SPDX-License-Identifier: Apache-2.0

// Package faults tests muster on a fake fleet with faults that a seed chooses.
//
// It runs the stories of a cluster with five hosts: install, growth to three control planes, upgrade, a new bundle, a
// change of settings, its undo, and the reset. A seed chooses the story, the time that each step and service takes,
// and one to three faults. Each happens before or after a step, or a change within a step:
//
//   - kill of the operator, loss of its computer: all connections are closed, or fall silent.
//   - cut, silent cut: the same for one host.
//   - unreachable host: the host runs on, and the operator cannot connect to it for up to four minutes.
//   - full disk: the host's tmpfs has at most five free pages, for up to four minutes.
//   - reboot: the host loses power, so that its agent cleans nothing up, and is off for up to four minutes.
//   - slow host: each step takes up to 41 seconds.
//   - wrong clock: the host's clock is set by up to 400 days, in either direction, and set back later.
//
// The operator repeats the command until it succeeds. The test fails unless all of this holds:
//
//   - A command that begins after the faults have ended succeeds.
//   - Files, kernel parameters, users, services, members and objects are then those of a run without faults.
//   - With or without faults, each service then runs on its current files, no node is cordoned, and etcd's data and
//     the cluster's keys are those from before.
//   - An undo returns to the state before the change, and a reset to the bare machines, also after a run that was
//     abandoned.
//   - muster restarts no member of etcd that the quorum needs, unless there was no quorum when the command began.
//   - muster has at most one control plane and a tenth of the workers down at a time, besides those that it repairs.
//     The stories have two workers; `TestTenthOfWorkersRestarts` has twenty.
//
// The list of a service's files is muster's own, and muster's own records in `/var/lib/muster` are not compared.
//
// Each seed also has three rounds of slips: a renamed host, swapped hosts, an older file or lost keys, and then a
// command of one or two operators at once. No volume, key or last backup may be gone unless a plan has named that
// loss, and no host may get another key.
//
// The clock is that of `testing/synctest` and SSH runs in memory, so a seed takes about two seconds of a core. `make
// unit` tests one seed of each story, and the faults that muster once did not survive; `make faults` tests 2,000. A
// seed that fails prints the command that repeats it, for the same commit. Keys and the pauses between retries stay
// random.
package faults
