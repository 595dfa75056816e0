// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// The judge of the campaign is a user with kubectl. This file imports nothing of muster.

const judgeApplication = `apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s, labels: {judge: "true"}}
spec:
  replicas: %[3]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 0
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: %[1]s}}}
      containers: [{name: server, image: %[2]q, imagePullPolicy: Never, args: [netexec, --http-port=8080]}]
---
apiVersion: v1
kind: Service
metadata: {name: %[1]s, labels: {judge: "true"}}
spec: {selector: {app: %[1]s}, ports: [{port: 8080}]}
`

// judge deploys an application with a pod on each node. Each pod resolves its new Service, connects to it and to the next
// pod, and has its log read. At last the newest backup is opened.
func (c *campaign) judge(ctx context.Context, t *testing.T) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	kubectl := func(want string, args ...string) (string, error) {
		var last result
		for ctx.Err() == nil {
			r := c.runIn(ctx, t, "", nil, "kubectl", args...)
			if r.code == 0 && strings.Contains(r.stdout, want) {
				return r.stdout, nil
			}
			if r.stdout+r.stderr != "" {
				last = r
			}
			time.Sleep(time.Second / 2)
		}
		return "", fmt.Errorf("kubectl %s: %s%s", strings.Join(args, " "), last.stdout, last.stderr)
	}
	name := "judge-" + strings.ToLower(rand.Text()[:6])
	defer c.run(t, "kubectl", "", "delete", "deployments,services", "-l", "judge", "--wait=false", "--request-timeout=3s")
	_, created := kubectl("", "apply", "--validate=false", "-f", c.fileWith(t, fmt.Sprintf(judgeApplication, name, c.image, len(c.nodes))))
	_, ready := kubectl("", "rollout", "status", "deployment/"+name)
	list, err := kubectl("", "get", "pods", "-l", "app="+name, "--field-selector=status.phase=Running", "-o", "jsonpath={range .items[*]}{.metadata.name}={.status.podIP} {end}")
	err = cmp.Or(created, ready, err)
	pods := strings.Fields(list)
	for i, one := range pods {
		pod, _, _ := strings.Cut(one, "=")
		_, next, _ := strings.Cut(pods[(i+1)%len(pods)], "=")
		for _, to := range []string{name, next} {
			_, dialled := kubectl(`"responses":["`+name, "get", "--raw", "/api/v1/namespaces/default/pods/"+pod+":8080/proxy/dial?request=hostname&port=8080&host="+to)
			err = cmp.Or(err, dialled)
		}
		_, logged := kubectl("GET /dial", "logs", pod)
		err = cmp.Or(err, logged)
	}
	if err != nil {
		return err
	}
	return c.openBackup(t)
}

// openBackup does what docs/backup-and-restore.md describes for age, zstd and tar.
func (c *campaign) openBackup(t *testing.T) error {
	key, err := os.ReadFile(filepath.Join(c.dir, ".config/muster/backup.key"))
	must(t, err)
	identities, err := age.ParseIdentities(bytes.NewReader(key))
	must(t, err)
	encoded, err := c.hosts.Run(t.Context(), "cp-1", `base64 "$(ls /var/lib/muster-backup/*.backup | tail -n 1)"`)
	if err != nil {
		return fmt.Errorf("read the newest backup: %w", err)
	}
	decrypted, err := age.Decrypt(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)), identities...)
	if err != nil {
		return fmt.Errorf("decrypt the newest backup: %w", err)
	}
	unpacked, err := zstd.NewReader(decrypted)
	must(t, err)
	defer unpacked.Close()
	for archive := tar.NewReader(unpacked); err == nil; {
		_, err = archive.Next()
	}
	if !errors.Is(err, io.EOF) {
		return fmt.Errorf("unpack the newest backup: %w", err)
	}
	return nil
}
