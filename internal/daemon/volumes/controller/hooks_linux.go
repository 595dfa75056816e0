// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/volumes"
)

// The prefixes of Velero's annotations of pods (https://velero.io/docs/main/backup-hooks/).
const (
	preHook  = "pre.hook.backup.velero.io/"
	postHook = "post.hook.backup.velero.io/"
)

// withHooks runs the hooks of the volumes' pods around a backup. The record names the pods
// meanwhile, so that the next leader runs the post hooks if this one is killed.
func (l *leader) withHooks(ctx context.Context, group []volumes.Volume, backUp func() error) error {
	var claims []string
	for _, v := range group {
		if !v.Released() {
			claims = append(claims, v.Claim())
		}
	}
	pods, err := kube.List[workload.Pod](l.store.Get(ctx), kube.Where(kube.In(kube.Pods, group[0].Spec.ClaimRef.Namespace), "status.phase=Running"))
	if err != nil {
		return err
	}
	pods = slices.DeleteFunc(volumes.Users(pods, claims...), func(p workload.Pod) bool {
		return p.Metadata.Annotations[preHook+"command"]+p.Metadata.Annotations[postHook+"command"] == ""
	})
	if len(pods) == 0 || l.nodes.withoutKubelets.Load() {
		return backUp()
	}
	r := group[0].Record
	for _, p := range pods {
		if r, err = l.store.UpdateRecord(ctx, r, func(r *volumes.Record) { r.Hooked = append(r.Hooked, p.Metadata.Name) }); err != nil {
			return err
		}
		if err = l.runHook(ctx, p, preHook); err != nil {
			break
		}
	}
	if err == nil {
		err = backUp()
	}
	return errors.Join(err, l.runPostHooks(ctx, r))
}

// finishHooks runs the post hooks that an earlier leader has left.
func (l *leader) finishHooks(ctx context.Context, r volumes.Record) error {
	unlock, err := l.lock(ctx, r.Repository())
	if err != nil {
		return err
	}
	defer unlock()
	if r, err = l.current(ctx, r); err != nil {
		return err
	}
	return l.runPostHooks(ctx, r)
}

func (l *leader) runPostHooks(ctx context.Context, r volumes.Record) error {
	var errs []error
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.Hooked))) {
		p, err := kube.Read[workload.Pod](l.store.Get(ctx), kube.Object(kube.Pods, path.Dir(r.Claim), name))
		if err == nil {
			errs = append(errs, l.runHook(ctx, p, postHook))
		} else if !kube.IsNotFound(err) {
			return err
		}
	}
	_, err := l.store.UpdateRecord(ctx, r, func(r *volumes.Record) { r.Hooked = nil })
	return errors.Join(append(errs, err)...)
}

// runHook has Velero's defaults: the first container, 30 seconds, and a failure fails the backup.
func (l *leader) runHook(ctx context.Context, p workload.Pod, prefix string) error {
	option := func(name string) string { return p.Metadata.Annotations[prefix+name] }
	command := []string{option("command")}
	if command[0] == "" {
		return nil
	}
	timeout, err := time.ParseDuration(cmp.Or(option("timeout"), "30s"))
	if err == nil && strings.HasPrefix(command[0], "[") {
		err = json.Unmarshal([]byte(option("command")), &command)
	}
	if err == nil {
		ctx, cancel := context.WithTimeoutCause(ctx, min(timeout, l.Every), fmt.Errorf("it has not ended within %s", timeout))
		defer cancel()
		err = cmp.Or(l.exec(ctx, p, cmp.Or(option("container"), p.Spec.Containers[0].Name), command), context.Cause(ctx))
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("the hook %scommand of pod %s: %w", prefix, p, err)
	if option("on-error") == "Continue" {
		l.Log.Print(err)
		return nil
	}
	return err
}

// exec runs a command in a container (k8s.io/apimachinery/pkg/util/remotecommand, StreamProtocolV4Name). Its standard
// output is discarded, as it may be a dump.
func (l *leader) exec(ctx context.Context, p workload.Pod, container string, command []string) error {
	config, err := l.nodes.identity.Config()
	if err != nil {
		return err
	}
	query := url.Values{"container": {container}, "command": command, "stderr": {"true"}}
	address := strings.Replace(l.As.Server, "https", "wss", 1) + kube.Object(kube.Pods, p.Metadata.Namespace, p.Metadata.Name) + "/exec?" + query.Encode()
	conn, response, err := (&websocket.Dialer{TLSClientConfig: config, Subprotocols: []string{"v4.channel.k8s.io"}}).DialContext(ctx, address, nil)
	var status struct{ Status, Message string }
	if response != nil {
		defer response.Body.Close()
	}
	if err != nil && response != nil && json.NewDecoder(response.Body).Decode(&status) == nil {
		return errors.New(status.Message)
	} else if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	const stderrChannel, statusChannel, most = 2, 3, 300
	var stderr []byte
	for {
		_, message, err := conn.ReadMessage()
		switch {
		case err != nil:
			return cmp.Or(context.Cause(ctx), err)
		case len(message) < 2:
		case message[0] == stderrChannel:
			stderr = append(stderr, message[1:]...)
			stderr = stderr[max(len(stderr)-most, 0):]
		case message[0] == statusChannel:
			if err := json.Unmarshal(message[1:], &status); err != nil || status.Status == "Success" {
				return err
			}
			return fmt.Errorf("%s: %q", status.Message, bytes.TrimSpace(stderr))
		}
	}
}
