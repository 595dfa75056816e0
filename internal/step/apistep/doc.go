// SPDX-License-Identifier: Apache-2.0

// Package apistep has the steps that change nodes through the API, or wait for what it reports.
package apistep
