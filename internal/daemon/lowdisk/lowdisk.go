// SPDX-License-Identifier: Apache-2.0

// Package lowdisk reports in an annotation of the Node that a directory of local-path volumes is running out of space,
// shortly before the kubelet would evict pods. The provisioner then deletes the volumes that it keeps there after the
// deletion of their claims (internal/bundle/modules/local-path-provisioner/retention).
package lowdisk

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// Annotation has a report in JSON. It is absent while all directories have room.
const Annotation = "muster/low-disk"

type report struct {
	Directories []string  `json:"directories"`
	Time        time.Time `json:"time"` // shows the provisioner that a report is newer than its last deletion
}

const (
	// interval is that of the kubelet's own check.
	interval = 10 * time.Second
	// marginPercent is the part of a file system by which a report precedes an eviction. On a file system that the kubelet
	// does not use, it precedes the moment at which the other volumes cannot be written.
	marginPercent = 2
)

// Reporter reports for one node.
type Reporter struct {
	Node  string
	Space templates.VolumeSpace
	API   kube.API
	As    kube.Credentials
	Logf  func(format string, args ...any)
}

// Run reports until ctx ends.
func (r Reporter) Run(ctx context.Context) {
	annotated := true // an earlier process may have left a report
	for {
		var err error
		if annotated, err = r.check(ctx, annotated); err != nil && ctx.Err() == nil {
			r.Logf("report the free space of volumes: %v", err)
		}
		if !poll.Sleep(ctx, interval) {
			return
		}
	}
}

// check updates the annotation, and reports whether the Node may have it. It sends no request while there is room.
func (r Reporter) check(ctx context.Context, annotated bool) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	var low []string
	for _, dir := range r.Space.Directories {
		var fs unix.Statfs_t
		if unix.Statfs(dir, &fs) != nil || !r.nearEviction(fs) { // a directory that is missing has no volumes
			continue
		}
		size, err := r.kubeletSize(ctx)
		if err != nil {
			return annotated, err
		}
		if size == int64(fs.Blocks)*int64(fs.Bsize) || below(int64(fs.Bavail), int64(fs.Blocks), nil) {
			low = append(low, dir)
		}
	}
	if len(low) == 0 && !annotated {
		return false, nil
	}
	err := r.annotate(ctx, low)
	return len(low) > 0 || err != nil, err
}

func (r Reporter) nearEviction(fs unix.Statfs_t) bool {
	block := int64(fs.Bsize)
	return below(int64(fs.Bavail)*block, int64(fs.Blocks)*block, r.Space.Bytes) || below(int64(fs.Ffree), int64(fs.Files), r.Space.Inodes)
}

// below reports whether a free amount is within the margin of the highest threshold, or of zero.
func below(free, total int64, thresholds []string) bool {
	var highest int64
	for _, text := range thresholds { // the kubelet does not start with an invalid one
		if number, is := strings.CutSuffix(text, "%"); !is {
			amount, _ := resource.ParseQuantity(text)
			highest = max(highest, amount.Value())
		} else if percent, _ := strconv.ParseFloat(number, 64); percent < 100 { // which switches the threshold off
			highest = max(highest, int64(percent/100*float64(total)))
		}
	}
	return free < highest+total/100*marginPercent
}

// kubeletSize returns the bytes of the kubelet's file system, by which that is recognized: the unit's sandbox hides its directory.
func (r Reporter) kubeletSize(ctx context.Context) (int64, error) {
	type node struct {
		Status struct{ Capacity map[string]resource.Quantity }
	}
	n, err := kube.Read[node](kube.Reader(ctx, r.API, r.As), kube.Object(kube.Nodes, "", r.Node))
	size := n.Status.Capacity["ephemeral-storage"]
	return size.Value(), err
}

func (r Reporter) annotate(ctx context.Context, low []string) error {
	var value *string
	if len(low) > 0 {
		text, err := json.Marshal(report{low, time.Now().UTC()})
		if err != nil {
			return err
		}
		value = new(string(text))
	}
	_, err := r.API.Call(ctx, r.As, kube.PatchOf(kube.Object(kube.Nodes, "", r.Node), kube.PatchMeta{Annotations: map[string]*string{Annotation: value}}))
	return err
}
