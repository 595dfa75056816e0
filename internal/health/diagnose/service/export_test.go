// SPDX-License-Identifier: Apache-2.0

package service

// Functions that tests call with a page or a file of their own.
var (
	ProxierAt = proxier
	Open      = open
)
