// SPDX-License-Identifier: Apache-2.0

package apiuse

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// logs reads the log and then its former files, and returns the time of the first event in
// the last file that was read completely.
func (c collector) logs(ctx context.Context, log string) (since time.Time) {
	for _, name := range files(log) {
		first, err := c.log(ctx, name)
		if err != nil {
			break
		}
		if !first.IsZero() {
			since = first
		}
	}
	return since
}

// files returns the log and its former files, the newest first, without the .gz of those that
// are compressed. The API server names them audit-2026-12-22T03-12-28.000.log
// (gopkg.in/natefinch/lumberjack.v2).
func files(log string) []string {
	ext := filepath.Ext(log)
	former, _ := filepath.Glob(strings.TrimSuffix(log, ext) + "-*" + ext + "*") // the pattern is valid
	for i, name := range former {
		former[i] = strings.TrimSuffix(name, compressed)
	}
	slices.Sort(former)
	former = slices.Compact(former) // both exist while one is being compressed
	slices.Reverse(former)
	return append([]string{log}, former...)
}

const compressed = ".gz"

// log reads one file, and returns the time of its first event.
func (c collector) log(ctx context.Context, name string) (first time.Time, err error) {
	file, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		name += compressed
		file, err = os.Open(name)
	}
	if err != nil {
		return first, err
	}
	defer file.Close()
	content := io.Reader(file)
	if strings.HasSuffix(name, compressed) {
		if content, err = gzip.NewReader(file); err != nil {
			return first, err
		}
	}
	err = lines(untilDone{ctx, content}, func(line []byte) {
		if first.IsZero() {
			first = parse(line).RequestReceivedTimestamp
		}
		if bytes.Contains(line, marked) {
			c.event(parse(line))
		}
	})
	return first, err
}

// untilDone returns the context's error once that has ended.
type untilDone struct {
	ctx context.Context
	io.Reader
}

func (u untilDone) Read(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.Reader.Read(p)
}

// maxLine limits the memory for one event, in bytes. Events without the content of requests
// have a few kilobytes; longer ones, which only a policy of the administrator's can cause,
// are left out.
const maxLine = 1 << 20

// lines calls each for every line that ends with a newline: the API server may be writing
// the last one.
func lines(r io.Reader, each func(line []byte)) error {
	buffered := bufio.NewReaderSize(r, maxLine)
	rest := false // of a line that is too long
	for {
		line, err := buffered.ReadSlice('\n')
		long := errors.Is(err, bufio.ErrBufferFull)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && !long:
			return err
		case !long && !rest:
			each(line)
		}
		rest = long
	}
}

// marked is in the annotations of requests for deprecated APIs.
var marked = []byte(`"k8s.io/deprecated":"true"`)

// event is the part of an audit event (audit.k8s.io/v1) that names an API and its client.
type event struct {
	User                     struct{ Username string }
	UserAgent                string
	ObjectRef                struct{ APIGroup, APIVersion, Resource, Subresource string }
	RequestReceivedTimestamp time.Time
	Annotations              map[string]string
}

// parse returns an empty event if a line is damaged.
func parse(line []byte) event {
	var e event
	if json.Unmarshal(line, &e) != nil {
		return event{}
	}
	return e
}

// event adds a request for a deprecated API.
func (c collector) event(e event) {
	r := e.ObjectRef
	if r.Resource == "" || e.Annotations["k8s.io/deprecated"] != "true" {
		return // the mark was part of another text
	}
	u := c.use(API{r.APIGroup, r.APIVersion, r.Resource, r.Subresource})
	if at := e.RequestReceivedTimestamp; !u.current && !at.Before(u.latest) {
		u.removed, u.latest = e.Annotations["k8s.io/removed-release"], at
	}
	by := Client{User: short(e.User.Username), Program: program(e.UserAgent), Requests: 1, Last: e.RequestReceivedTimestamp}
	if by.internal() {
		u.internal++
		return
	}
	u.request(by)
}

// program returns the first word of a User-Agent header, which has the name and the version.
func program(agent string) string {
	name, _, _ := strings.Cut(agent, " ")
	return short(name)
}

// short limits a text from a client to 200 bytes.
func short(s string) string {
	const most = 200
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "..."
}

// internal reports whether a client is one of Kubernetes' own programs. These work with the
// API server of the next minor version.
func (c Client) internal() bool {
	switch c.User {
	case "system:apiserver", "system:kube-controller-manager", "system:kube-scheduler":
		return true
	}
	// The controllers have service accounts of their own (--use-service-account-credentials).
	controller := strings.HasPrefix(c.User, "system:serviceaccount:kube-system:") && strings.HasPrefix(c.Program, "kube-controller-manager/")
	return controller || strings.HasPrefix(c.User, "system:node:")
}
