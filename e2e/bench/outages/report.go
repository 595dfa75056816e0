// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/muster-project/muster/e2e/bench/document"
)

func render(where document.Place, rows []row) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Outages\n\n%s\n", where.Measured("go run ./e2e/bench/outages"))
	fmt.Fprintf(&b, "Two clusters, each with a control plane and two workers, get each fault at the same time. A pod on the first worker calls a Service by its name %d times a second,\n", perSecond)
	b.WriteString("and gives a call 5 seconds. The Service has a pod on each worker. The kubelet, containerd and the worker that fail are those of the second worker. Each cell has the values of all rounds.\n\n")
	b.WriteString("| fault | failed requests, muster | kubeadm | seconds until healed, muster | kubeadm |\n|---|--:|--:|--:|--:|\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s | **%s** | %s | **%s** | %s |\n", r.fault.name,
			cell(r.muster, cost.failures), cell(r.peer, cost.failures), cell(r.muster, cost.seconds), cell(r.peer, cost.seconds))
	}
	b.WriteString("\nA cluster has healed when all nodes and pods are Ready, and the second worker serves the log of a pod. After the death of a worker, it has healed when no pod there is ready.\n")
	b.WriteString("The time counts from the end of a fault that has a length, and otherwise from its start. \"Over\" means that the cluster had not healed by then.\n")
	return b.Bytes()
}

func cell(costs []cost, value func(cost) string) string {
	var values []string
	for _, c := range costs {
		values = append(values, value(c))
	}
	return strings.Join(values, ", ")
}

func (c cost) failures() string { return strconv.Itoa(c.failed) }

func (c cost) seconds() string {
	text := fmt.Sprintf("%.0f", c.healedAfter.Seconds())
	if !c.healed {
		return "over " + text
	}
	return text
}
