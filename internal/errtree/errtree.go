// SPDX-License-Identifier: Apache-2.0

// Package errtree looks into errors that are joined or wrapped.
package errtree

import (
	"errors"
	"slices"
)

// Flatten takes joined errors apart.
func Flatten(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var all []error
		for _, e := range joined.Unwrap() {
			all = append(all, Flatten(e)...)
		}
		return all
	}
	return []error{err}
}

// Has reports whether err is or wraps an error of a type.
func Has[T error](err error) bool {
	_, found := errors.AsType[T](err)
	return found
}

// Without returns the parts of a joined error other than target.
func Without(err, target error) error {
	return errors.Join(slices.DeleteFunc(Flatten(err), func(e error) bool { return errors.Is(e, target) })...)
}
