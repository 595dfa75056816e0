// SPDX-License-Identifier: Apache-2.0

package shutdown

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/muster-project/muster/internal/kube"
)

// AfterBoot deletes the node's failed pods of DaemonSets, so that they are replaced at once.
// It returns when that is done, or when ctx ends.
//
// During a shutdown, a DaemonSet replaces the pod that the kubelet has ended, and the kubelet
// rejects each replacement. The controller then waits twice as long after each failed pod, up to
// 15 minutes (pkg/controller/daemon, failedPodsBackoff). After a few reboots in a row the node
// would run that long without its DaemonSets, such as the one that enforces network policies.
func (g *Guard) AfterBoot(ctx context.Context) {
	g.retry(ctx, "delete the failed pods of DaemonSets", g.deleteFailedDaemons)
}

func (g *Guard) deleteFailedDaemons(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	pods, err := g.pods(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range pods {
		if p.controller() != "DaemonSet" || p.Status.Phase != "Failed" {
			continue
		}
		if err := g.send(ctx, kube.Call{Method: http.MethodDelete, Path: p.path()}); err != nil {
			errs = append(errs, fmt.Errorf("%s/%s: %w", p.Metadata.Namespace, p.Metadata.Name, err))
		}
	}
	return errors.Join(errs...)
}
