// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"os"
	"path"
	"slices"

	"github.com/muster-project/muster/internal/credentials/sops"
	"github.com/muster-project/muster/internal/kube/kustomization"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

// manifests reads a list of files and directories. A directory is one attachment; see textfile.Join.
func (r *reader) manifests(v value) (all []Attachment) {
	r.list(v, func(v value) {
		name := r.beside(v, follow(v.node).Value)
		if info, err := os.Stat(inDir(r.dir, name)); r.dir != "" && name != "" && err == nil && info.IsDir() {
			all = append(all, r.directory(v, name))
		} else {
			all = append(all, r.attachment(v, manifestParts))
		}
	})
	return all
}

// kustomized reads the files that `kubectl apply -k` would, as one archive.
func (r *reader) kustomized(v value, dir, file string) Attachment {
	a := Attachment{Path: path.Clean(dir)}
	files, paths, err := kustomization.Read(file, maxAttachment)
	if err == nil {
		a.Text, err = files.Pack()
	}
	if err != nil {
		r.fault(v.path, "", "the kustomization in %s: %v", dir, err)
	} else if len(a.Text) > maxAttachment {
		r.fault(v.path, "split the kustomization", "the files of %s are larger than %d MiB", dir, maxAttachment>>20)
	}
	a.Private = slices.ContainsFunc(paths, r.isPrivate)
	return a
}

// directory reads the files that `kubectl apply -f` would, unless it has a kustomization.
func (r *reader) directory(v value, dir string) Attachment {
	if file := kustomization.In(inDir(r.dir, dir)); file != "" {
		return r.kustomized(v, dir, file)
	}
	a := Attachment{Path: path.Clean(dir)}
	entries, err := os.ReadDir(inDir(r.dir, dir))
	if err != nil {
		r.fault(v.path, "", "%v", err)
		return a
	}
	var parts []textfile.Part
	size := 0
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		info, err := os.Stat(inDir(r.dir, name)) // readAttachment reports the error
		if !slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(name)) || e.Name() == ".sops.yaml" || err == nil && (info.IsDir() || info.Size() == 0) {
			continue
		}
		text := textfile.Decode(r.readAttachment(v, name))
		a.Private = a.Private || r.isPrivate(name)
		parts = append(parts, textfile.Part{Name: e.Name(), Text: text})
		size += len(textfile.Join(parts[len(parts)-1:]))
		if size > maxAttachment {
			r.fault(v.path, "split the directory", "the files of %s are larger than %d MiB", dir, maxAttachment>>20)
			return a
		}
	}
	a.Text = textfile.Join(parts)
	if len(parts) == 0 {
		r.fault(v.path, "subdirectories are not read: list each one", "%s has no .yaml, .yml or .json file with content", dir)
	} else if wrong, hint := manifestParts([]byte(a.Text)); wrong != "" {
		r.fault(v.path, hint, "%s %s", dir, wrong)
	}
	return a
}

// manifestParts is manifest for a file or a directory. Encrypted files are checked when they are decrypted.
func manifestParts(text []byte) (problem, hint string) {
	if kustomization.IsPacked(string(text)) { // as a restore writes it
		if _, err := kustomization.Unpack(string(text)); err != nil {
			return "cannot be read: " + err.Error(), "unpack it, and list its directory"
		}
		return "", ""
	}
	empty := 0
	parts := textfile.Split(string(text))
	for _, part := range parts {
		if sops.Encrypted(part.Text) {
			continue
		}
		problem, hint = manifest([]byte(part.Text))
		switch {
		case part.Name == "":
			return problem, hint
		case problem == noObjects:
			empty++
		case problem != "":
			return "has the file " + part.Name + ", which " + problem, "correct that file, or move it out of the directory"
		}
	}
	if empty == len(parts) {
		return problem, hint
	}
	return "", ""
}

const noObjects = "has no objects"

// manifest returns what is wrong with a file of API objects.
func manifest(text []byte) (problem, hint string) {
	const want = "write the path of a file for `kubectl apply -f`, such as the output of `helm template`"
	all, err := objects.Parse(string(text))
	switch {
	case sops.Encrypted(string(text)):
		return "is encrypted with sops", "list it in the top-level key `manifests`"
	case err != nil:
		if problem := pastedProblem(text); problem != "" {
			return problem, yamlerror.NoBreakHint
		}
		return "is no manifest: " + err.Error(), want
	case len(all) == 0:
		return noObjects, want
	}
	return "", ""
}
