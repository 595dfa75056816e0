// SPDX-License-Identifier: Apache-2.0

package imageguard

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/templates"
)

// Run answers containerd until ctx ends. Once it listens, it creates the link without which containerd pulls nothing.
func (g Guard) Run(ctx context.Context) error {
	listener, err := net.Listen("tcp", templates.ImageGuardAddress().String())
	if err != nil {
		return err
	}
	defer listener.Close()
	if err := g.Host.WriteLink(templates.ImageGuardCAPath, g.As.CA); err != nil {
		return err
	}
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		return err
	}
	go g.KeepCopy(ctx)
	server := http.Server{Handler: g, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // Serve reports the end
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
