// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// mirrors copies a repository to a store, follows a prune, and deletes the copy.
func mirrors(t *testing.T, s backup.Store) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := target.Repositories(s)
	must(err)
	from, to := mirror.Repository{Store: mirror.Local{Dir: t.TempDir()}, Name: "shop_data"}, mirror.Repository{Store: store, Name: "shop_data.abc"}
	if _, err := to.Get(t.Context(), mirror.Catalog); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	pack := func(text string) string {
		return "data/" + mirror.Sum([]byte(text))[:2] + "/" + mirror.Sum([]byte(text))
	}
	put := func(file, text string) { must(from.Put(t.Context(), file, []byte(text))) }
	put("config", "id")
	put(mirror.Catalog, "first")
	put(pack("old"), "old")
	_, err = mirror.Copy(t.Context(), from, to, nil)
	must(errors.Join(err, from.Delete(t.Context(), []string{pack("old")})))
	put(mirror.Catalog, "second")
	put(pack("new"), "damaged")
	_, damaged := mirror.Copy(t.Context(), from, to, nil)
	if catalog, _ := to.Get(t.Context(), mirror.Catalog); damaged == nil || string(catalog) != "first" {
		t.Errorf("after a damaged pack the catalog is the %s: %v", catalog, damaged)
	}
	put(pack("new"), "new")
	surplus, err := mirror.Copy(t.Context(), from, to, nil)
	must(errors.Join(err, to.Delete(t.Context(), surplus)))
	files, err := to.Files(t.Context())
	names, unlisted := store.Repositories(t.Context())
	must(errors.Join(err, unlisted, to.DeleteAll(t.Context())))
	if !slices.Equal(files, []string{"config", pack("new"), mirror.Catalog}) || !slices.Equal(names, []string{to.Name}) {
		t.Errorf("the repositories %q have the files %q", names, files)
	}
	if names, err := store.Repositories(t.Context()); len(names) > 0 || err != nil {
		t.Errorf("after the deletion there are %q: %v", names, err)
	}
}
