// SPDX-License-Identifier: Apache-2.0

package diagnose

var ChainFaults, ProbeFaults = faults, probeFaults
