// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"
)

// rolling replaces every endpoint of some Services, one event each.
func (s *session) rolling(ctx context.Context) error {
	ctx, cancel := s.within(ctx)
	defer cancel()
	if err := pause(ctx, changePause); err != nil {
		return err
	}
	before, err := s.process.cpu()
	if err != nil {
		return err
	}
	services := min(rollingServices, s.cluster.services-1)
	wanted := map[int][]netip.Addr{}
	for n := range services * perService {
		service := 1 + n%services
		endpoint, err := s.replace(service, n/services)
		if err != nil {
			return err
		}
		wanted[service] = append(wanted[service], endpoint)
		if err := pause(ctx, rollingPause); err != nil {
			return err
		}
	}
	_, err = s.until(ctx, time.Now(), func() (bool, error) {
		for service, endpoints := range wanted {
			for len(endpoints) > 0 {
				if ok, err := s.eye.serves(service, endpoints[0]); !ok || err != nil {
					return false, err
				}
				endpoints = endpoints[1:]
				wanted[service] = endpoints // what was seen once stays
			}
		}
		return true, nil
	})
	if err != nil {
		return fmt.Errorf("rolling update: %w", err)
	}
	after, err := s.process.cpu()
	s.result.RollingCPU = after - before
	return err
}

// rest leaves the contender alone.
func (s *session) rest(ctx context.Context) error {
	before, err := s.process.cpu()
	if err := cmp.Or(err, pause(ctx, restTime)); err != nil {
		return err
	}
	after, err := s.process.cpu()
	s.result.RestCPU = after - before
	return err
}

// memory notes how much there is.
func (s *session) memory(context.Context) (err error) {
	s.result.PeakRSS, err = s.process.memory()
	s.result.PeakMemory = s.process.tree()
	s.say("memory: %d MiB at most, %d MiB with what it started", s.result.PeakRSS>>20, s.result.PeakMemory>>20)
	return err
}
