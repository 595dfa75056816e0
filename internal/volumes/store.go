// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
)

// Records and tasks are ConfigMaps in kube-system with this label. Its value is the key of their data, too.
const (
	label     = "muster/volumes"
	recordKey = "record"
	taskKey   = "task"
)

// TaskPath is the collection of the tasks.
const TaskPath = kube.SystemConfigMaps + "?labelSelector=" + label + "%3D" + taskKey

// keySecret has the Key.
const keySecret = "muster-volume-key"

func readStored(get kube.Get) (records []Record, tasks []Task, err error) {
	all, err := kube.List[kube.ConfigMap](get, kube.SystemConfigMaps+"?labelSelector="+label)
	if err != nil {
		return nil, nil, fmt.Errorf("list the records of volumes: %w", err)
	}
	for _, c := range all {
		switch c.Metadata.Labels[label] {
		case recordKey:
			r, failed := decode[Record](c)
			records, err = append(records, r), errors.Join(err, failed)
		case taskKey:
			t, failed := decode[Task](c)
			tasks, err = append(tasks, t), errors.Join(err, failed)
		}
	}
	return records, tasks, err
}

func decode[T Record | Task](c kube.ConfigMap) (value T, err error) {
	text := []byte(c.Data[c.Metadata.Labels[label]])
	var head struct{ Schema string }
	if err = errors.Join(json.Unmarshal(text, &head), json.Unmarshal(text, &value)); err == nil {
		err = checkSchema(head.Schema)
	}
	if err != nil {
		return value, fmt.Errorf("read the ConfigMap %s: %w", c.Metadata, err)
	}
	return value, nil
}

// Store reads and writes the API.
type Store struct {
	API kube.API
	As  kube.Credentials
}

// Get returns a reader.
func (s Store) Get(ctx context.Context) kube.Get { return kube.Reader(ctx, s.API, s.As) }

// Send makes a call whose answer is not needed.
func (s Store) Send(ctx context.Context, call kube.Call) error {
	if call.ContentType == "" {
		call.ContentType = "application/json"
	}
	_, err := s.API.Call(ctx, s.As, call)
	return err
}

// update changes a stored value, and calls change again if another client has written in between. A missing value is zero.
func update[T Record | Task](ctx context.Context, s Store, key, name string, change func(*T) error) (value T, err error) {
	err = poll.Until(ctx, func(ctx context.Context) (bool, error) {
		call := kube.Call{Method: http.MethodPut, Path: kube.SystemConfigMaps + "/" + name}
		c, err := kube.Read[kube.ConfigMap](s.Get(ctx), call.Path)
		if kube.IsNotFound(err) {
			call = kube.Call{Method: http.MethodPost, Path: kube.SystemConfigMaps}
			c.Metadata, value, err = kube.Meta{Name: name, Labels: map[string]string{label: key}}, *new(T), nil
		} else if err == nil {
			value, err = decode[T](c)
		}
		if err == nil {
			err = change(&value)
		}
		if err != nil {
			return false, err
		}
		text, err := json.Marshal(value)
		if err != nil || string(text) == c.Data[key] {
			return true, err
		}
		c.Data = map[string]string{key: string(text)}
		call.Body = c.JSON()
		if err = s.Send(ctx, call); kube.IsConflict(err) {
			return false, nil
		}
		return true, err
	})
	return value, err
}

func (s Store) remove(ctx context.Context, path string) error {
	if err := s.Send(ctx, kube.Call{Method: http.MethodDelete, Path: path}); !kube.IsNotFound(err) {
		return err
	}
	return nil
}

func recordName(r Record) string { return "muster-volume-" + digest(r.Repository()) }

// UpdateRecord changes the current record with the claim and volume of another, or creates it.
func (s Store) UpdateRecord(ctx context.Context, of Record, change func(*Record)) (Record, error) {
	return update(ctx, s, recordKey, recordName(of), func(r *Record) error {
		r.Schema, r.Claim, r.Volume = Schema, of.Claim, of.Volume
		change(r)
		return nil
	})
}

// DeleteRecord deletes a record.
func (s Store) DeleteRecord(ctx context.Context, r Record) error {
	return s.remove(ctx, kube.SystemConfigMaps+"/"+recordName(r))
}

const taskPrefix = "muster-volume-task-"

// Submit creates a task, and returns it with its name.
func (s Store) Submit(ctx context.Context, t Task) (Task, error) {
	t.Schema, t.Name, t.Created = Schema, strings.ToLower(rand.Text()[:8]), time.Now().UTC()
	return update(ctx, s, taskKey, taskPrefix+t.Name, func(stored *Task) error {
		*stored = t
		return nil
	})
}

// ErrNoTask means that an administrator has deleted a task.
var ErrNoTask = errors.New("the task was deleted")

// UpdateTask changes a task.
func (s Store) UpdateTask(ctx context.Context, name string, change func(*Task)) (Task, error) {
	return update(ctx, s, taskKey, taskPrefix+name, func(t *Task) error {
		if t.Schema == "" {
			return ErrNoTask
		}
		change(t)
		return nil
	})
}

// Task returns a task.
func (s Store) Task(ctx context.Context, name string) (Task, error) {
	return s.UpdateTask(ctx, name, func(*Task) {})
}

// DeleteTask deletes a task.
func (s Store) DeleteTask(ctx context.Context, name string) error {
	return s.remove(ctx, kube.SystemConfigMaps+"/"+taskPrefix+name)
}

// Key returns the cluster's key. It creates one unless there are backups, which need the one that is lost.
func (s Store) Key(ctx context.Context) (Key, error) {
	secret, err := kube.Read[kube.Secret](s.Get(ctx), kube.Object(kube.Secrets, kube.System, keySecret))
	if !kube.IsNotFound(err) {
		return secret.Data["key"], err
	}
	if records, _, err := readStored(s.Get(ctx)); err != nil || len(records) > 0 {
		return nil, errors.Join(fmt.Errorf("the Secret %s/%s is missing: see `muster help volumes-guide a-backup-of-a-volume-fails`", kube.System, keySecret), err)
	}
	secret = kube.Secret{Metadata: kube.Meta{Name: keySecret}, Data: map[string][]byte{"key": []byte(rand.Text() + rand.Text())}}
	return secret.Data["key"], s.Send(ctx, kube.Call{Method: http.MethodPost, Path: kube.In(kube.Secrets, kube.System), Body: secret.JSON()})
}

// Detach deletes a PersistentVolume and keeps its data. Pods that have mounted it go on, and no other one starts.
// Its claim is Lost until an object with the same name and claim is created.
func (s Store) Detach(ctx context.Context, name string) error {
	path := kube.Object(kube.Volumes, "", name)
	const merge = "application/merge-patch+json"
	for _, call := range []kube.Call{
		{Method: http.MethodPatch, Path: path, ContentType: merge, Body: []byte(`{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)},
		{Method: http.MethodDelete, Path: path},
		{Method: http.MethodPatch, Path: path, ContentType: merge, Body: []byte(`{"metadata":{"finalizers":null}}`)},
	} {
		if err := s.Send(ctx, call); kube.IsNotFound(err) {
			return nil
		} else if err != nil {
			return fmt.Errorf("detach the PersistentVolume %s: %w", name, err)
		}
	}
	return nil
}

// Attach creates a PersistentVolume, in place of one with the same name and another place or policy.
func (s Store) Attach(ctx context.Context, o Object) error {
	have, err := kube.Read[Object](s.Get(ctx), kube.Object(kube.Volumes, "", o.Metadata.Name))
	switch {
	case kube.IsNotFound(err):
		err = nil
	case err != nil:
	case have.Spec.Local == o.Spec.Local && have.Node() == o.Node() && have.Spec.ReclaimPolicy == o.Spec.ReclaimPolicy && !have.Metadata.Deleting():
		return nil
	default:
		err = s.Detach(ctx, o.Metadata.Name)
	}
	body, invalid := json.Marshal(o)
	if err = errors.Join(err, invalid); err == nil {
		err = s.Send(ctx, kube.Call{Method: http.MethodPost, Path: kube.Volumes, Body: body})
	}
	if err != nil {
		return fmt.Errorf("create the PersistentVolume %s: %w", o.Metadata.Name, err)
	}
	return nil
}
