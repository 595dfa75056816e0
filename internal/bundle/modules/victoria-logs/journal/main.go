// SPDX-License-Identifier: Apache-2.0

// Command journal sends the journal of a host to vlagent, as systemd-journal-upload does, which few
// hosts have. The host's own journalctl reads it, as its version fits the files.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	log.SetFlags(0)
	to := flag.String("to", "http://127.0.0.1:9429/insert/journald/upload", "URL that receives entries")
	position := flag.String("position", "", "file with the cursor of the last entry that was sent")
	since := flag.String("since", "-24h", "time of the oldest entry to send if the file has none")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, *to, *position, *since)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "send the journal:", err)
		os.Exit(1)
	}
}

// run sends entries until ctx ends.
func run(ctx context.Context, to, position, since string) error {
	file, err := os.OpenFile(position, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	cursor, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	from := "--since=" + since
	if last := strings.TrimSpace(string(cursor)); last != "" {
		from = "--after-cursor=" + last
	}
	// Without --merge, --follow leaves out what was written before the last boot.
	cmd := exec.CommandContext(ctx, "/usr/bin/journalctl", "--follow", "--merge", "--no-tail", "--quiet", "--output=export", from)
	var complaints strings.Builder
	cmd.Stderr = &complaints
	entries, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start journalctl from /usr of the host: %w", err)
	}
	f := forwarder{to: to, position: file}
	err = f.forward(ctx, bufio.NewReaderSize(entries, batchSize))
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("journalctl has ended: %w: %s", cmp.Or(cmd.Wait(), err), complaints.String())
	}
	return err
}
