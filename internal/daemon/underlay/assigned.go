// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Assigned returns the addresses that pods have according to the API, by the pods' UIDs.
func Assigned(ctx context.Context, api kube.API, as kube.Credentials, uids ...string) (map[string][]netip.Addr, error) {
	found, err := list(ctx, api, as, ofPods(uids...))
	if err != nil {
		return nil, err
	}
	all := map[string][]netip.Addr{}
	for _, one := range found {
		all[one.Metadata.Labels.Pod] = append(all[one.Metadata.Labels.Pod], one.addr())
	}
	return all, nil
}

// ofPods returns the label selector for the addresses of pods.
func ofPods(uids ...string) string {
	return "muster-project.github.io/pod in (" + strings.Join(uids, ",") + ")"
}

func list(ctx context.Context, api kube.API, as kube.Credentials, selector string) ([]ipAddress, error) {
	all, err := kube.List[ipAddress](kube.Reader(ctx, api, as), selecting(selector))
	if err != nil {
		return nil, fmt.Errorf("read the addresses of pods: %w", err)
	}
	return all, nil
}
