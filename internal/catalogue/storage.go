// SPDX-License-Identifier: Apache-2.0

package catalogue

import (
	"regexp"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// days accepts how long data is kept.
func days(value string) (problem, hint string) {
	if !regexp.MustCompile(`^[1-9][0-9]{0,3}d$`).MatchString(value) {
		return "is not a number of days", "write it as 15d"
	}
	return "", ""
}

// size accepts the size of a volume.
func size(value string) (problem, hint string) {
	if !regexp.MustCompile(`^[1-9][0-9]{0,5}[GT]i$`).MatchString(value) {
		return "is not the size of a volume", "write it as 20Gi"
	}
	return "", ""
}

// storageClass accepts the name of a StorageClass.
func storageClass(value string) (problem, hint string) {
	if len(content.IsDNS1123Subdomain(value)) > 0 {
		return "is not the name of a StorageClass", "`kubectl get storageclasses` lists them; remove the key for the default one"
	}
	return "", ""
}
