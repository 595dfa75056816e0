// SPDX-License-Identifier: Apache-2.0

package main_test

import (
	"testing"

	"github.com/prometheus/alertmanager/config"
)

// Alertmanager accepts the configuration that the add-on monitoring writes.
func TestConfiguration(t *testing.T) {
	c, err := config.LoadFile("../../../../addons/testdata/alertmanager.yaml.golden")
	if err != nil {
		t.Fatal(err)
	}
	if mails, hooks := c.Receivers[0].EmailConfigs, c.Receivers[1].WebhookConfigs; len(mails) != 2 || mails[0].AuthUsername != `c: "x` || len(hooks) != 1 || hooks[0].URLFile != "/secrets/watchdog" {
		t.Errorf("receivers: %+v", c.Receivers)
	}
}
