// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/poll"
)

// feed receives the objects of one kind from a reflector and passes them on. It
// only stores their names and versions: the Model has the needed fields, and a
// cache of whole objects would use most of this program's memory.
type feed[T object] struct {
	set  func(T)            // created or changed
	gone func(proxier.Name) // deleted, or no longer selected

	known  map[proxier.Name]string // resource versions
	synced chan struct{}           // closed when all objects were received once
	once   sync.Once
}

// object is a pointer to an API type.
type object interface {
	metav1.Object
	runtime.Object
}

var _ cache.TransformingStore = (*feed[object])(nil)

func newFeed[T object](set func(T), gone func(proxier.Name)) *feed[T] {
	return &feed[T]{set: set, gone: gone, known: map[proxier.Name]string{}, synced: make(chan struct{})}
}

// run watches the API until ctx ends. If the server is unavailable it tries
// again; received objects stay meanwhile. There is no periodic resync, because
// the proxier verifies the kernel, and watches do not lose events.
func (f *feed[T]) run(ctx context.Context, from cache.ListerWatcher, kind T) {
	cache.NewReflectorWithOptions(from, kind, f, cache.ReflectorOptions{Backoff: retries()}).RunWithContext(ctx)
}

// retries returns the delays while the API server is unavailable; a random factor
// of up to two is added. With the usual maximum of 30 seconds, Services could be
// outdated for two minutes after a long outage: the first watch may be refused as
// too old.
func retries() *wait.Backoff {
	return &wait.Backoff{Duration: 800 * time.Millisecond, Factor: 2, Jitter: 1, Steps: 10, Cap: 10 * time.Second}
}

// runIfServed is run for a kind that an API server may lack, or may not permit
// this program to read: if its other kinds are available and this one is refused,
// it counts as synced. It may become available when the cluster is upgraded.
func (f *feed[T]) runIfServed(ctx context.Context, from cache.ListerWatcher, kind T, others <-chan struct{}) {
	pauses := retries()
	for ctx.Err() == nil {
		_, err := cache.ToListerWatcherWithContext(from).ListWithContext(ctx, metav1.ListOptions{Limit: 1})
		if err == nil {
			f.run(ctx, from, kind)
			return
		}
		pause := pauses.Step()
		if errors.IsNotFound(err) || errors.IsForbidden(err) && closed(others) {
			f.once.Do(func() { close(f.synced) })
			pause = wait.Jitter(time.Minute, 0.2)
		}
		poll.Sleep(ctx, pause)
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Add implements [cache.ReflectorStore].
func (f *feed[T]) Add(obj any) error { return f.Update(obj) }

// Update implements [cache.ReflectorStore].
func (f *feed[T]) Update(obj any) error {
	if o, ok := obj.(T); ok {
		f.tell(o)
	}
	return nil
}

func (f *feed[T]) tell(o T) {
	name, version := nameOf(o), o.GetResourceVersion()
	if last, known := f.known[name]; known && last == version && version != "" {
		return // the list after an interruption repeats most objects
	}
	f.known[name] = version
	f.set(o)
}

// Delete implements [cache.ReflectorStore].
func (f *feed[T]) Delete(obj any) error {
	if o, ok := obj.(T); ok {
		delete(f.known, nameOf(o))
		f.gone(nameOf(o))
	}
	return nil
}

// Replace implements [cache.ReflectorStore]. Objects that are not in the list
// were deleted.
func (f *feed[T]) Replace(list []any, _ string) error {
	there := make(map[proxier.Name]struct{}, len(list))
	for _, obj := range list {
		switch o := obj.(type) {
		case proxier.Name: // from Transformer
			there[o] = struct{}{}
		case T:
			there[nameOf(o)] = struct{}{}
			f.tell(o)
		}
	}
	for name := range f.known {
		if _, ok := there[name]; !ok {
			delete(f.known, name)
			f.gone(name)
		}
	}
	f.once.Do(func() { close(f.synced) })
	return nil
}

// Resync implements [cache.ReflectorStore].
func (f *feed[T]) Resync() error { return nil }

// Transformer implements [cache.TransformingStore]. The reflector stores a streamed list
// until it is complete, so this passes each object on, and leaves it only the name.
func (f *feed[T]) Transformer() cache.TransformFunc {
	return func(obj any) (any, error) {
		o, ok := obj.(T)
		if !ok {
			return obj, nil
		}
		f.tell(o)
		return nameOf(o), nil
	}
}

func nameOf(o metav1.Object) proxier.Name {
	return proxier.Name{Namespace: o.GetNamespace(), Name: o.GetName()}
}
