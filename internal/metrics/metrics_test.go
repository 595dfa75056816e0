// SPDX-License-Identifier: Apache-2.0

package metrics_test

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/muster-project/muster/internal/metrics"
)

func TestLabels(t *testing.T) {
	text := []byte(`# TYPE up gauge
up{a="1",b=""} 1
up_total{a="2"} 1
up{} 1
up 1
up{a="3"
up{a=3} 1
up{a="\q"} 1
up{a="4",} 1 1395066363000`)
	got := slices.Collect(metrics.Labels(text, "up"))
	want := []map[string]string{{"a": "1", "b": ""}, {}, {"a": "4"}}
	if !slices.EqualFunc(got, want, maps.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
	for range metrics.Labels(text, "up") {
		break // a caller may stop
	}
}

// What Prometheus' own library writes is read as it was.
func FuzzLabels(f *testing.F) {
	for _, seed := range []string{"", "v1", `a"b\c`, "two\nlines", "},x=\"", "\t\x00é"} {
		f.Add(seed, "x")
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		if !utf8.ValidString(first) || !utf8.ValidString(second) {
			return // the library refuses them
		}
		registry := prometheus.NewRegistry()
		up := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "up"}, []string{"first", "second"})
		registry.MustRegister(up)
		up.WithLabelValues(first, second).Set(1)
		families, err := registry.Gather()
		if err != nil || len(families) != 1 {
			t.Fatalf("%d families, %v", len(families), err)
		}
		var text bytes.Buffer
		if _, err := expfmt.MetricFamilyToText(&text, families[0]); err != nil {
			t.Fatal(err)
		}
		got := slices.Collect(metrics.Labels(text.Bytes(), "up"))
		if len(got) != 1 || got[0]["first"] != first || got[0]["second"] != second {
			t.Errorf("%s: got %q", text.Bytes(), got)
		}
	})
}

func TestPrometheusReadsText(t *testing.T) {
	const value = "a\"b\\c\nd\t"
	text := metrics.Text(metrics.Gauge{Name: "none", Help: "None."},
		metrics.Gauge{Name: "time", Help: "When.", Samples: []metrics.Sample{{Labels: map[string]string{"host": value}, Value: 1772366400}}})
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
	if err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	if m := families["time"].GetMetric()[0]; m.GetLabel()[0].GetValue() != value || m.GetGauge().GetValue() != 1772366400 {
		t.Errorf("got %v", m)
	}
}
