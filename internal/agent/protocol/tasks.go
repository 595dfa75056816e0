// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/step"
)

var (
	packer = sync.OnceValues(func() (*zstd.Encoder, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(128<<10))
	})
	unpacker = sync.OnceValues(func() (*zstd.Decoder, error) { return zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxMusterRequest)) })
)

// PackTasks returns the steps of each task as a line of JSON, compressed.
func PackTasks(tasks []step.List) ([]byte, error) {
	lines := make([][]byte, len(tasks))
	enc, err := packer()
	for i := 0; i < len(tasks) && err == nil; i++ {
		lines[i], err = tasks[i].MarshalJSON()
	}
	if err != nil {
		return nil, err
	}
	return enc.EncodeAll(bytes.Join(lines, []byte{'\n'}), make([]byte, 0, 16<<10)), nil
}

// UnpackTasks is the inverse of PackTasks.
func UnpackTasks(data []byte) (tasks []step.List, err error) {
	dec, err := unpacker()
	if err != nil {
		return nil, err
	}
	if data, err = dec.DecodeAll(data, nil); err != nil {
		return nil, err
	}
	for line := range bytes.Lines(data) {
		var steps step.List
		if err := steps.UnmarshalJSON(line); err != nil {
			return nil, err
		}
		tasks = append(tasks, steps)
	}
	return tasks, nil
}
