// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"errors"
	"time"
)

// HedgingDelay is how long a host may take to answer before the next one is asked too
// (https://grpc.io/docs/guides/request-hedging/).
const HedgingDelay = 3 * time.Second

// errNoneAsked is the error if no host can be asked.
var errNoneAsked = errors.New("none of the hosts that could answer is reachable")

// First returns the first answer to a question that any of the hosts can answer.
// It asks one host, and the next one when that returns an error or takes longer than
// HedgingDelay: a machine that hangs delays the answer by no more. The hosts should be
// connected, as the others' questions are cancelled.
func First[T any](ctx context.Context, hosts []string, ask func(ctx context.Context, host string) (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	var none T
	if len(hosts) == 0 {
		return none, errNoneAsked
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(hosts)) // so that late ones block no goroutine
	next := time.NewTimer(0)
	defer next.Stop()
	var errs []error
	for waiting := hosts; len(errs) < len(hosts); {
		select {
		case <-next.C:
			if len(waiting) == 0 {
				continue
			}
			host := waiting[0]
			waiting = waiting[1:]
			go func() {
				value, err := ask(ctx, host)
				answers <- answer{value, err}
			}()
			next.Reset(HedgingDelay)
		case a := <-answers:
			if a.err == nil {
				return a.value, nil
			}
			errs = append(errs, a.err)
			next.Reset(0)
		case <-ctx.Done():
			return none, errors.Join(append(errs, context.Cause(ctx))...)
		}
	}
	return none, errors.Join(errs...)
}
