// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package main

import "errors"

func checkLab() (missing []string, _ error) {
	return nil, errors.New("the lab needs Linux: use a virtual machine with Linux, or your own machines (`muster help tutorial`)")
}
