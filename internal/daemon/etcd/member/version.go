// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// Version returns the version of the etcd in this program, such as 3.7.5.
func Version() string { return version.Version }

// versionInterval is between two checks of the members' versions. The leader decides on
// that of the cluster every four seconds (monitorVersionInterval in etcdserver/server.go).
const versionInterval = 500 * time.Millisecond

// CompleteUpgrade waits until all members store their data in the format of this program's
// minor version, which they do by themselves once all of them run it. It cancels a downgrade,
// which would prevent that. It returns the changes that it has made.
func CompleteUpgrade(ctx context.Context, c etcd.Config) ([]string, error) {
	want := version.Cluster(version.Version)
	var done []string
	err := awaitMembers(ctx, c, func(s *session, members []etcd.Member) error {
		if err := allMembers(members, want, func(m etcd.Member) string { return m.Version }, "runs"); err != nil {
			return err
		}
		if slices.ContainsFunc(members, downgrading) {
			if err := downgrade(ctx, s, clientv3.DowngradeCancel, ""); err != nil {
				return err
			}
			done = []string{"cancelled the downgrade"}
			return errors.New("a member has not cancelled the downgrade yet")
		}
		return allStore(members, want)
	})
	if err != nil {
		return done, fmt.Errorf("complete the upgrade to etcd %s: %w", want, err)
	}
	return done, nil
}

// PrepareDowngrade returns when the program of the local member can be replaced by one of
// the minor version before, such as 3.6. It enables etcd's downgrade if that is needed, and
// waits until all members have converted their data. etcd ends the downgrade by itself once all
// run that version. A member that does not run converts nothing: its data are only checked. It
// returns the changes that it has made.
func PrepareDowngrade(ctx context.Context, c etcd.Config, to string) ([]string, error) {
	done, err := prepareDowngrade(ctx, c, to)
	if err != nil {
		return done, fmt.Errorf("prepare member %s for etcd %s: %w", c.Name, to, err)
	}
	return done, nil
}

func prepareDowngrade(ctx context.Context, c etcd.Config, to string) (done []string, err error) {
	if before := etcd.MinorBefore(version.Version); to != before {
		return nil, membership.Refusal(fmt.Sprintf("etcd %s can only return to %s", version.Version, before))
	}
	if notRunning(c.DataDir) == nil {
		return nil, stores(c.DataDir, to)
	}
	err = awaitMembers(ctx, c, func(s *session, members []etcd.Member) error {
		answering := slices.DeleteFunc(slices.Clone(members), func(m etcd.Member) bool { return m.Version == "" })
		if !slices.ContainsFunc(answering, func(m etcd.Member) bool { return m.Name == c.Name }) {
			return errors.New("it has its data open, and does not answer")
		}
		// The cluster has the older version until all members were seen with the newer one.
		incomplete := slices.ContainsFunc(members, func(m etcd.Member) bool { return version.Cluster(m.Version) != version.Cluster(version.Version) })
		enabled := slices.ContainsFunc(members, downgrading)
		if err := allStore(answering, to); enabled || incomplete && err == nil {
			return err
		}
		// The leader lowers the cluster's version only while all answer (etcdserver/version/monitor.go).
		if i := slices.IndexFunc(members, func(m etcd.Member) bool { return !m.Healthy }); i >= 0 {
			return fmt.Errorf("a downgrade needs all members, and %s %s", members[i].Label(), members[i].Problem)
		}
		for _, action := range []clientv3.DowngradeAction{clientv3.DowngradeValidate, clientv3.DowngradeEnable} {
			if err := downgrade(ctx, s, action, to); err != nil {
				return err
			}
		}
		done = []string{"enabled the downgrade to " + to}
		return errors.New("the members have not converted their data yet")
	})
	return done, err
}

func downgrading(m etcd.Member) bool { return m.Downgrading }

func downgrade(ctx context.Context, s *session, action clientv3.DowngradeAction, to string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if _, err := s.Downgrade(ctx, action, to); err != nil {
		return fmt.Errorf("request to etcd's downgrade API: %w", err)
	}
	return nil
}

// awaitMembers lists the members until check returns no error for them. If the context ends
// before, it returns the last error.
func awaitMembers(ctx context.Context, c etcd.Config, check func(*session, []etcd.Member) error) error {
	s, err := dial(ctx, c)
	if err != nil {
		return err
	}
	defer s.Close()
	var last error
	for {
		members, err := survey(ctx, s)
		if err == nil {
			if err = check(s, members); err == nil {
				return nil
			}
		}
		if ctx.Err() == nil {
			last = err
		}
		if err := pause(ctx, versionInterval); err != nil {
			return errors.Join(last, err)
		}
	}
}

// allStore returns an error unless all members have their data in the format of a minor version.
func allStore(members []etcd.Member, minor string) error {
	return allMembers(members, minor, func(m etcd.Member) string { return m.StorageVersion }, "has data of")
}

func allMembers(members []etcd.Member, minor string, versionOf func(etcd.Member) string, verb string) error {
	for _, m := range members {
		if m.Version == "" {
			return fmt.Errorf("%s %s", m.Label(), m.Problem)
		}
		if has := versionOf(m); version.Cluster(has) != minor {
			return fmt.Errorf("%s %s version %q", m.Label(), verb, has)
		}
	}
	return nil
}

// stores returns an error unless the database of a member that does not run has the format
// of a minor version.
func stores(dir, minor string) error {
	var has string
	err := viewDatabase(datadir.ToBackendFileName(dir), func(tx *bbolt.Tx) error {
		has = version.Cluster(string(tx.Bucket(schema.Meta.Name()).Get(schema.MetaStorageVersionName)))
		return nil
	})
	if err == nil && has != minor {
		return membership.Refusal(fmt.Sprintf("it does not run, and has data of version %q: start it first with `muster apply`", has))
	}
	return err
}
