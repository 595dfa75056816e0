// SPDX-License-Identifier: Apache-2.0

// Package absent replaces parts of Traefik that the add-on does not use. With a flag for one of them,
// Traefik reports an error.
package absent

import (
	"errors"
	"reflect"

	"github.com/go-acme/lego/v5/challenge"
	"github.com/traefik/traefik/v3/pkg/config/dynamic"
	"github.com/traefik/traefik/v3/pkg/safe"
)

// ProviderName is the name of each provider that is left out.
const ProviderName = "absent"

var errAbsent = errors.New("muster builds Traefik without this part")

// Provider is a provider that is left out.
type Provider struct{}

// Init returns an error.
func (*Provider) Init() error { return errAbsent }

// Provide returns an error.
func (*Provider) Provide(chan<- dynamic.Message, *safe.Pool) error { return errAbsent }

// ProviderBuilder is the configuration of several providers that are left out.
type ProviderBuilder struct{}

// BuildProviders returns one that returns errors.
func (*ProviderBuilder) BuildProviders() []*Provider { return []*Provider{{}} }

// NewDNSChallengeProviderByName returns an error: it would start a client for one of 200 DNS services.
func NewDNSChallengeProviderByName(string) (challenge.Provider, error) { return nil, errAbsent }

// Symbols would have Go's standard library, for plugins that Traefik interprets.
var Symbols map[string]map[string]reflect.Value
