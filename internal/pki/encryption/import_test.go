// SPDX-License-Identifier: Apache-2.0

package encryption_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/pki/encryption"
)

const secret = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="

func configuration(resources, providers string) []byte {
	return fmt.Appendf(nil, "resources: [{resources: [%s], providers: [%s]}]", resources, strings.ReplaceAll(providers, "SECRET", secret))
}

// Imported keys keep their providers and names in the file, which are part of each Secret in etcd. They
// encrypt until all API servers can read with the new key.
func TestImport(t *testing.T) {
	keys, err := encryption.Import(configuration("secrets",
		"{aescbc: {keys: [{name: z, secret: SECRET}, {name: a, secret: SECRET}]}}, {secretbox: {keys: [{name: z, secret: SECRET}]}}, {identity: {}}"))
	if err != nil {
		t.Fatal(err)
	}
	file, err := encryption.Render(keys)
	if back, broken := encryption.Parse(file); err != nil || broken != nil || !reflect.DeepEqual(back, keys) || strings.Count(string(file), `"name": "z"`) != 2 {
		t.Fatalf("%s: %v, %v", file, err, broken)
	}
	names := encryption.Names(keys)
	if newest := encryption.Newest([][]string{names}); newest != "" {
		t.Errorf("%s counts as a key of muster's", newest)
	}
	const want = "{[aescbc:z secretbox:z aescbc:a identity 1] [1 aescbc:z secretbox:z aescbc:a identity] [1]}"
	if got := fmt.Sprint(encryption.To(names, "1")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestImportRefuses(t *testing.T) {
	for want, file := range map[string][]byte{
		"other resources":                configuration("secrets, configmaps", "{identity: {}}"),
		"another provider":               configuration("secrets", "{kms: {name: vault}}, {identity: {}}"),
		"no keys":                        configuration("secrets", ""),
		"not an EncryptionConfiguration": []byte("{" + secret),
	} {
		if _, err := encryption.Import(file); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
