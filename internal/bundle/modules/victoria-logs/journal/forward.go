// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"time"
)

// batchSize is about how many bytes are sent at once.
const batchSize = 1 << 20

// A forwarder sends entries of the journal.
type forwarder struct {
	to       string // URL
	position io.WriterAt
}

// forward sends entries in the journal's export format
// (https://systemd.io/JOURNAL_EXPORT_FORMATS). While they cannot be sent it reads no more of them:
// they stay in the journal.
func (f *forwarder) forward(ctx context.Context, entries *bufio.Reader) error {
	var batch bytes.Buffer
	for {
		cursor, err := readEntry(entries, &batch)
		if err != nil {
			return err
		}
		if entries.Buffered() > 0 && batch.Len() < batchSize {
			continue
		}
		if err := f.send(ctx, batch.Bytes()); err != nil {
			return err
		}
		// Always of the same length, so that a power cut leaves the old one or the new one.
		if _, err := f.position.WriteAt(fmt.Appendf(nil, "%-255s\n", cursor), 0); err != nil {
			return fmt.Errorf("save the position in the journal: %w", err)
		}
		batch.Reset()
	}
}

// readEntry appends the next entry to batch, and returns its cursor.
func readEntry(entries *bufio.Reader, batch *bytes.Buffer) (cursor string, err error) {
	for {
		line, err := entries.ReadBytes('\n')
		if err != nil {
			return "", err
		}
		batch.Write(line)
		field := strings.TrimSuffix(string(line), "\n")
		if field == "" {
			return cursor, nil
		}
		if value, ok := strings.CutPrefix(field, "__CURSOR="); ok {
			cursor = value
		}
		if strings.Contains(field, "=") {
			continue
		}
		// A value that is not plain text follows its size.
		var size [8]byte
		if _, err := io.ReadFull(entries, size[:]); err != nil {
			return "", err
		}
		batch.Write(size[:])
		if _, err := io.CopyN(batch, entries, int64(binary.LittleEndian.Uint64(size[:]))+1); err != nil {
			return "", err
		}
	}
}

// send sends a batch, as often as necessary.
func (f *forwarder) send(ctx context.Context, batch []byte) error {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		err := f.post(ctx, batch)
		if err == nil {
			return nil
		}
		log.Printf("cannot send entries of the journal, next attempt in %s: %v", pause, err)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}

func (f *forwarder) post(ctx context.Context, batch []byte) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.to, bytes.NewReader(batch))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/vnd.fdo.journal")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusBadRequest:
		// It would be refused again, and all later entries would wait for it.
		log.Printf("%d bytes of the journal are left out: %s", len(batch), answer)
	case response.StatusCode/100 != 2:
		return fmt.Errorf("%s: %s", response.Status, answer)
	}
	return nil
}
