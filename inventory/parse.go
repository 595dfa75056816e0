// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/yamlerror"
	"github.com/muster-project/muster/internal/text/yamlmerge"
)

// APIVersion is the version of the file's format.
const APIVersion = "muster/v1"

// maxSize bounds the file. A thousand hosts written at length take 300 KiB.
const maxSize = 4 << 20

// Parse reads an inventory, and no file that it refers to. The error is a Faults with all
// faults of the file, unless reading from in fails.
func Parse(in io.Reader) (Inventory, error) { return parse(in, "") }

// ParseIn reads the inventory of a file in dir, and the files that it refers to. Relative
// paths in the result begin at the working directory. The error is that of Parse.
func ParseIn(in io.Reader, dir string) (Inventory, error) {
	inv, err := parse(in, dir)
	return inv.in(dir), err
}

// ParseStored is Parse for the copy in a backup or on a host, which was valid when it was applied. It accepts
// a version of Kubernetes that muster no longer installs, and that version's settings of kubelet and scheduler.
func ParseStored(text []byte) (Inventory, error) {
	_, f, _, err := readIgnoring(text, "", ofVersion.MatchString)
	if err != nil {
		return Inventory{}, err
	}
	return f.inventory(), nil
}

// ParseInstalled is ParseIn and Standalone for a cluster that may have a version of Kubernetes that muster no longer installs.
func ParseInstalled(in io.Reader, dir string) (inv Inventory, standalone []byte, err error) {
	text, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return Inventory{}, nil, fmt.Errorf("read the inventory: %w", err)
	}
	r, f, ignored, err := readIgnoring(text, dir, func(key string) bool { return key == "kubernetes" })
	switch {
	case err != nil:
		return Inventory{}, nil, err
	case len(ignored) > 1, ignored != nil && !kubernetes.Retired(f.inv.Kubernetes):
		return Inventory{}, nil, ignored
	case len(r.files) > 1:
		text = Marshal(f.inventory())
	}
	return f.inventory().in(dir), text, nil
}

// readIgnoring is read, and returns the faults apart if all are of keys to ignore.
func readIgnoring(text []byte, dir string, ignore func(key string) bool) (r *reader, f file, ignored Faults, err error) {
	r, f, err = read(bytes.NewReader(text), dir)
	if !errors.As(err, &ignored) || slices.ContainsFunc(ignored, func(f Fault) bool { return !ignore(f.Path) }) {
		return r, f, nil, err
	}
	r, f, err = joined(text, dir)
	fillDefaults(&f, r.disabled)
	return r, f, ignored, err
}

// ofVersion matches the keys whose validity depends on the versions of Kubernetes that muster knows.
var ofVersion = regexp.MustCompile(`^(kubernetes$|(scheduler|((hosts|pools)\[\d+\]\.)?kubelet)\b)`)

func parse(in io.Reader, dir string) (Inventory, error) {
	_, f, err := read(in, dir)
	if err != nil {
		return Inventory{}, err
	}
	return f.inventory(), nil
}

// read returns the content of a file without faults, and where it is.
func read(in io.Reader, dir string) (*reader, file, error) {
	data, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return nil, file{}, fmt.Errorf("read the inventory: %w", err)
	}
	if len(data) > maxSize {
		return nil, file{}, Faults{{Problem: fmt.Sprintf("larger than %d MiB", maxSize>>20), Hint: "is this the right file?"}}
	}
	r, f, err := joined(data, dir)
	if err != nil {
		return nil, file{}, err
	}
	fillDefaults(&f, r.disabled)
	check(r, f)
	if faults := r.result(); len(faults) > 0 {
		return nil, file{}, faults
	}
	return r, f, nil
}

// joined returns what a file and its base files have, without defaults. The reader has the faults that it found.
func joined(data []byte, dir string) (*reader, file, error) {
	decode := typed
	if dir == "" {
		decode = merged
	}
	root, fault := decode(data)
	if fault != nil {
		return nil, file{}, Faults{*fault}
	}
	r := &reader{lines: map[string]int{"": 1}, mappings: make(map[string]map[string]func(value)), dir: dir, files: sources{{first: 1}}}
	root, ok := r.withBases(root, mostLines(data))
	if !ok {
		return nil, file{}, r.result()
	}
	return r, r.file(root), nil
}

// Labels returns the labels of the cluster in a file that may have faults elsewhere. The error is that of a file, or a
// base file, that cannot be read at all.
func Labels(text []byte, dir string) (map[string]string, error) {
	_, f, err := joined(text, dir)
	return f.inv.Labels, err
}

// document returns the root node of data, which must have a single YAML document that is not empty.
func document(data []byte) (root *yaml.Node, fault *Fault) {
	for dec := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var doc yaml.Node
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, &Fault{Line: 1, Problem: "the file is empty", Hint: "it starts with apiVersion: " + APIVersion}
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxFault(data, err)
		case isNull(doc.Content[0]):
		case root != nil:
			return nil, &Fault{Line: doc.Line, Problem: "a second YAML document", Hint: "one file describes one cluster"}
		default:
			root = doc.Content[0]
		}
	}
}

// merged is document with its merge keys resolved.
func merged(data []byte) (*yaml.Node, *Fault) {
	root, fault := document(data)
	if fault != nil {
		return nil, fault
	}
	if err := yamlmerge.Resolve(root); err != nil {
		return nil, syntaxFault(data, err)
	}
	return root, nil
}

// tabbed matches a line with a tab in its indentation, for which yaml.v3 only
// reports that it "cannot start any token".
var tabbed = regexp.MustCompile(`^ *\t`)

// unquoted matches a range of numbers in a value between braces, where a bracket ends a text without quotes.
var unquoted = regexp.MustCompile(`[{,].*:\s*([^\s"'\[{,][^"'{},]*\[[0-9]+-[0-9]+\][^"'{},]*)`)

// syntaxFault takes the line out of yaml.v3's message: its errors have no field
// for it.
func syntaxFault(data []byte, err error) *Fault {
	text := strings.TrimPrefix(yamlerror.Locate(data, err).Error(), "yaml: ")
	fault := &Fault{Problem: "not YAML: " + text}
	if m := regexp.MustCompile(`^line (\d+): (.*)`).FindStringSubmatch(text); m != nil {
		fault.Line, _ = strconv.Atoi(m[1]) // digits by the expression above
		fault.Problem = "not YAML: " + m[2]
	}
	for i, line := range bytes.Split(data, []byte("\n")) {
		if i+1 == fault.Line && tabbed.Match(line) {
			return &Fault{Line: fault.Line, Problem: "not YAML: the line is indented with a tab", Hint: "use spaces"}
		}
		if m := unquoted.FindSubmatch(line); m != nil {
			return &Fault{Line: i + 1, Problem: fmt.Sprintf("not YAML: %s has no quotes, which it needs between braces", m[1]), Hint: fmt.Sprintf("write %q", m[1])}
		}
	}
	return fault
}

// file is the content of the file before defaults are filled in.
type file struct {
	inv Inventory // without hosts
	ssh sshText
	placedAddresses
	hosts []hostText
	pools []poolText
	// impliesLocalPath reports whether inv has that add-on only because another one needs a volume.
	impliesLocalPath bool
}

// placedAddresses are the addresses of the file that belong to no host, with their paths.
type placedAddresses struct {
	vip      []addressText
	pool     []rangeText // of the load balancer
	underlay []rangeText
}

// hostText is a host as written, with its path in the file.
type hostText struct {
	Host
	path      string
	ssh       sshText
	addresses []addressText // as they are written; a valid file has one or two
}

// addressText is an address of a host, with its path in the file.
type addressText struct {
	netip.Addr
	path string
}

func (r *reader) file(root *yaml.Node) file {
	var f file
	r.attached = make(map[string]string)
	r.version = versionOf(root)
	r.section(value{"", root}, f.keys())
	f.placedAddresses = r.placed
	return f
}

// versionOf returns the version of Kubernetes, on which the type of other values depends.
func versionOf(root *yaml.Node) string {
	var f struct{ Kubernetes string }
	_ = root.Decode(&f) // faults are reported when the file is read
	return f.Kubernetes
}
