// SPDX-License-Identifier: Apache-2.0

package host

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// SumsPath is the file that keeps hashes between sessions. A reboot deletes it, so that
// damage by a power failure is found. A script of package pool reads it, too.
const SumsPath = "/run/muster/sums.json"

// sums caches file hashes: programs have 400 MB, and the largest one is an input of five
// units. A hash is valid while the fileID of its file is unchanged.
type sums struct {
	mu    sync.Mutex
	known map[fileID]string // hex; nil until the file was read
}

// fileID identifies a state of a file: device, inode, size, and the times of the last
// change of its content and of its inode, which only the kernel sets.
type fileID string

func (s *sums) get(file string, id fileID) (hex string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load(file)
	hex, ok = s.known[id]
	return hex, ok
}

func (s *sums) put(file string, id fileID, hex string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load(file)
	s.known[id] = hex
	// Without the file, or its directory, the next session hashes again.
	if data, err := json.Marshal(s.known); err == nil && isDir(filepath.Dir(file)) {
		_ = atomicfile.Write(file, 0o600, data)
	}
}

func (s *sums) load(file string) {
	if s.known != nil {
		return
	}
	s.known = make(map[fileID]string)
	if data, err := os.ReadFile(file); err == nil && json.Unmarshal(data, &s.known) != nil {
		s.known = make(map[fileID]string) // it is damaged
	}
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func idOf(f *os.File) (fileID, error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return "", err
	}
	return fileID(fmt.Sprint(st.Dev, st.Ino, st.Size, st.Mtim.Nano(), st.Ctim.Nano())), nil
}

// Sum returns the hex SHA-256 of a file of the host.
func (h *Host) Sum(path string) (string, error) {
	f, err := os.Open(h.Target(path))
	if err != nil {
		return "", err
	}
	defer f.Close()
	id, err := idOf(f)
	if err != nil {
		return "", err
	}
	if known, ok := h.shared().sums.get(h.Path(SumsPath), id); ok {
		return known, nil
	}
	digest := sha256.New()
	if _, err := io.Copy(digest, f); err != nil {
		return "", err
	}
	sum := hex.EncodeToString(digest.Sum(nil))
	h.shared().sums.put(h.Path(SumsPath), id, sum)
	return sum, nil
}

// NoteSum caches the hex SHA-256 of a file whose content was hashed while it was written.
func (h *Host) NoteSum(path, sum string) error {
	f, err := os.Open(h.Path(path))
	if err != nil {
		return err
	}
	defer f.Close()
	id, err := idOf(f)
	if err == nil {
		h.shared().sums.put(h.Path(SumsPath), id, sum)
	}
	return err
}
