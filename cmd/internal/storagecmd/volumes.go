// SPDX-License-Identifier: Apache-2.0

package storagecmd

import (
	"encoding/json"
	"fmt"
	"log"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/daemon/volumes/controller"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/templates"
)

// volumeStore returns the API as the controller of volumes reaches it.
func volumeStore() (*local.API, kube.Credentials) {
	file := func(name string) string { return filepath.Join(templates.PKIDir, name) }
	own := pki.VolumeController()
	return &local.API{Path: filepath.Clean},
		kube.Credentials{Server: "https://" + templates.LocalAPIAddress().String(), CA: file(own.CA.CertFile()), Cert: file(own.CertFile()), Key: file(own.KeyFile())}
}

func runController(cmd *cobra.Command, every time.Duration) error {
	conf, err := backup.Load(backup.DefaultPath)
	if err != nil {
		return err
	}
	api, as := volumeStore()
	c := controller.Controller{
		API: api, As: as, Backups: conf, Every: every, Programs: templates.ResticDir, Work: "/var/tmp",
		Metrics: templates.VolumeMetricsPath, Port: templates.VolumesPort, Log: log.New(cmd.OutOrStdout(), "", 0),
	}
	c.Run(cmd.Context())
	return nil
}

// runTask prints each state of a task in JSON. A task with a name replaces the backups that a lost one waits for.
func runTask(cmd *cobra.Command, _ []string) error {
	var t volumes.Task
	if err := json.NewDecoder(cmd.InOrStdin()).Decode(&t); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	api, as := volumeStore()
	store := volumes.Store{API: kube.RetryingAPI{API: api}, As: as}
	out := json.NewEncoder(cmd.OutOrStdout())
	report := func(progress string) { _ = out.Encode(volumes.Task{Progress: progress}) } // the task goes on without a reader
	var err error
	if t.Name == "" {
		t, err = store.Submit(cmd.Context(), t)
	} else {
		t, err = store.UpdateTask(cmd.Context(), t.Name, func(stored *volumes.Task) {
			if stored.Lost && stored.Stage == volumes.Preparing {
				for i := range min(len(stored.Items), len(t.Items)) {
					stored.Items[i].From, stored.Items[i].Choice, stored.Items[i].NotBefore = t.Items[i].From, t.Items[i].Choice, t.Items[i].NotBefore
				}
			}
		})
	}
	if err == nil {
		t, err = store.Wait(cmd.Context(), t, report)
	}
	if err != nil {
		t.Stage, t.Problem = volumes.Failed, err.Error()
	}
	return out.Encode(t)
}

func share(cmd *cobra.Command, _ []string) error {
	api, as := volumeStore()
	return target.Share(cmd.Context(), templates.BackupDir, controller.NewShared(api, as, templates.VolumesPort), target.Streams{Reader: cmd.InOrStdin(), Writer: cmd.OutOrStdout()})
}
