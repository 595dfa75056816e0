// SPDX-License-Identifier: Apache-2.0

package member

import (
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// rewoundMark is the path of a file that exists from a panic about lost entries until the next start.
func rewoundMark(dir string) string { return filepath.Join(datadir.ToMemberDir(dir), "rewound") }

// markRewound has the server write that file if the leader commits entries that this member has confirmed and
// does not have, as after the return to a snapshot of its machine. Such data are valid by themselves, and
// raft reports the loss only by a panic in a goroutine of its own (commitTo in raft/log.go).
func markRewound(cfg *embed.Config) error {
	if err := cfg.Validate(); err != nil { // which creates the logger
		return err
	}
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(cfg.GetLogger().WithOptions(zap.Hooks(func(e zapcore.Entry) error {
		if e.Level != zapcore.PanicLevel || !strings.HasPrefix(e.Message, "tocommit(") {
			return nil
		}
		return os.WriteFile(rewoundMark(cfg.Dir), nil, 0o600)
	})))
	return nil
}
