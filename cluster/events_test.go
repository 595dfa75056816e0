// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchReportsPendingHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		begun := time.Now()
		c := Cluster{Options: Options{Events: func(e Event) { got = append(got, fmt.Sprintf("%s %s", time.Since(begun), e.Text)) }}}
		stop := c.watch("waiting for %s", func() []string {
			if since := time.Since(begun); since > time.Minute && since < 3*time.Minute {
				return nil
			}
			return strings.Fields("a b c d e f g")
		})
		time.Sleep(2 * time.Minute) // on the clock of synctest
		stop()
		time.Sleep(time.Hour)
		want := []string{"10s waiting for a, b, c, d, e and 2 more", "40s waiting for a, b, c, d, e and 2 more"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
