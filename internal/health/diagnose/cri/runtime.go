// SPDX-License-Identifier: Apache-2.0

package cri

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Status is the state of a runtime.
type Status struct {
	// Ready and Network are empty, or the reason why there can be no containers,
	// or no network for pods.
	Ready, Network string
	// CNI is the network configuration that the runtime has loaded.
	CNI CNI
}

// CNI is the configuration of pods' networks as containerd reports it
// (ConfigResult of containerd/go-cni).
type CNI struct {
	PluginDirs []string
	Networks   []struct {
		IFName string
		Config struct{ Name, Source string }
	}
}

// Status returns the state of the runtime.
func (c *Client) Status(ctx context.Context) (Status, error) {
	answer, err := c.call(ctx, "RuntimeService/Status", number(1, 1)) // verbose
	if err != nil {
		return Status{}, err
	}
	var s Status
	var failed error
	err = fields(answer, func(field protowire.Number, value []byte) error {
		switch field {
		case 1: // RuntimeStatus, of conditions
			return fields(value, func(_ protowire.Number, condition []byte) error { return s.condition(condition) })
		case 2: // an entry of Info
			key, text := entry(value)
			if key == "cniconfig" {
				failed = json.Unmarshal([]byte(text), &s.CNI)
			}
		}
		return nil
	})
	if err = errors.Join(err, failed); err != nil {
		return Status{}, fmt.Errorf("decode the runtime's status: %w", err)
	}
	return s, nil
}

// condition reads a RuntimeCondition: type, status, reason, message.
func (s *Status) condition(data []byte) error {
	var name, reason, message string
	holds := false
	err := fields(data, func(field protowire.Number, value []byte) error {
		switch field {
		case 1:
			name = string(value)
		case 2:
			holds = len(value) == 1 && value[0] == 1
		case 3:
			reason = string(value)
		case 4:
			message = string(value)
		}
		return nil
	})
	if holds || err != nil {
		return err
	}
	switch name {
	case "RuntimeReady":
		s.Ready = reason + ": " + message
	case "NetworkReady":
		s.Network = reason + ": " + message
	}
	return nil
}

// HasImage reports whether the runtime has an image.
func (c *Client) HasImage(ctx context.Context, ref string) (bool, error) {
	answer, err := c.call(ctx, "ImageService/ImageStatus", nested(1, text(1, ref))) // ImageSpec
	return len(answer) > 0, err
}

// Sandbox is a pod without containers.
type Sandbox struct {
	Name, Namespace, UID string
	// DNS is the pod's name server.
	DNS string
}

// slice is a cgroup that exists on every host with systemd.
const slice = "system.slice"

// source is the kubelet's annotation for where a pod is defined (pkg/kubelet/types). Unless it is
// "api", muster-underlay does not wait for an address, which only pods of the API get.
const source = "kubernetes.io/config.source"

// Run starts a sandbox with its network, and returns its ID.
func (c *Client) Run(ctx context.Context, s Sandbox) (string, error) {
	config := message(
		nested(1, message(text(1, s.Name), text(2, s.UID), text(3, s.Namespace))), // PodSandboxMetadata
		text(2, s.Name),           // hostname
		nested(4, text(1, s.DNS)), // DNSConfig
		nested(7, message(text(1, source), text(2, "muster"))), // annotations
		nested(8, message(text(1, slice))),                     // LinuxPodSandboxConfig
	)
	answer, err := c.call(ctx, "RuntimeService/RunPodSandbox", nested(1, config))
	if err != nil {
		return "", err
	}
	id := ""
	err = fields(answer, func(field protowire.Number, value []byte) error {
		if field == 1 {
			id = string(value)
		}
		return nil
	})
	return id, err
}

// Remove removes a sandbox. It is no error if the sandbox does not exist.
func (c *Client) Remove(ctx context.Context, id string) error {
	err := c.end(ctx, "StopPodSandbox", id)
	if err != nil {
		// The sandbox's link may have been deleted while a plugin removed it.
		// Then the next attempt succeeds.
		err = c.end(ctx, "StopPodSandbox", id)
	}
	if err != nil {
		return err
	}
	return c.end(ctx, "RemovePodSandbox", id)
}

func (c *Client) end(ctx context.Context, method, id string) error {
	_, err := c.call(ctx, "RuntimeService/"+method, text(1, id))
	var refused *StatusError
	if errors.As(err, &refused) && refused.Code == notFound {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}
