// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/pki"
)

func TestRevocationsRoundTrip(t *testing.T) {
	r := pki.Revoke("w-1", []string{"0a0b"}, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	object, err := addons.Revocation(r)
	if err != nil {
		t.Fatal(err)
	}
	got, err := addons.Revocations(object.YAML)
	if err != nil || !reflect.DeepEqual(got, []pki.Revocation{r}) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, r)
	}
}

// An entry that cannot be read must not let a machine in again by silence.
func TestRevocationsEdited(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:                                   "",
		`{"data":{}}`:                          "",
		`{"data":{"w-1":"never"}}`:             "entry w-1",
		`{"data":{"w-1":"{\"until\":\"x\"}"}}`: "entry w-1",
		`[]`:                                   "muster-revocations",
	} {
		_, err := addons.Revocations([]byte(text))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
