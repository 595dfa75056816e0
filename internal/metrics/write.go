// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Gauge is a metric with its samples.
type Gauge struct {
	Name, Help string
	Samples    []Sample
}

// Sample is one value of a metric.
type Sample struct {
	Labels map[string]string
	Value  float64
}

// Text returns gauges in the text format, without timestamps, which the textfile collector of node_exporter refuses.
func Text(gauges ...Gauge) []byte {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	var text []byte
	for _, g := range gauges {
		text = fmt.Appendf(text, "# HELP %s %s\n# TYPE %s gauge\n", g.Name, g.Help, g.Name)
		for _, s := range g.Samples {
			var labels []string
			for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
				labels = append(labels, name+`="`+escape.Replace(strings.ToValidUTF8(s.Labels[name], "?"))+`"`)
			}
			text = fmt.Appendf(text, "%s{%s} %s\n", g.Name, strings.Join(labels, ","), strconv.FormatFloat(s.Value, 'f', -1, 64))
		}
	}
	return text
}
