// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"iter"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/program"
)

// As in Go's own api directory, each line of a baseline is a feature that has to stay.
func TestReleasedGoAPIExists(t *testing.T) {
	present := publicObjects(t, root)
	describe := func(tree string) []string { return features(publicObjects(t, tree), nil) }
	for commit, lines := range baselines(t, "api.txt", describe) {
		have := features(present, lines)
		slices.Sort(have)
		for _, line := range lines {
			if i, found := slices.BinarySearch(have, line); !found {
				t.Errorf("release %s has\n\t%s\nand the nearest now are\n\t%s", commit, line, strings.Join(have[max(i-1, 0):min(i+1, len(have))], "\n\t"))
			}
		}
	}
}

// publicObjects returns the exported objects of the importable packages in a source tree.
func publicObjects(t *testing.T, tree string) []types.Object {
	t.Helper()
	goList := func(args ...string) []string {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-C", tree}, args...)...)
		cmd.Env = append(cmd.Environ(), "GOOS=linux")
		out, err := program.Output(cmd)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimSpace(string(out)), "\n")
	}
	paths := goList("-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
	paths = slices.DeleteFunc(paths, regexp.MustCompile(`/(internal|e2e)(/|$)`).MatchString)
	compiled := map[string]string{}
	for _, line := range goList(append([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...) {
		path, file, _ := strings.Cut(line, " ")
		compiled[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	var all []types.Object
	for _, path := range paths {
		p, err := packages.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				all = append(all, p.Scope().Lookup(name))
			}
		}
	}
	return all
}

// changingConstants have values that are meant to change.
var changingConstants = []string{"agent/protocol.Version", "inventory/importer.Formats"}

// api collects features.
type api struct {
	lines   []string
	names   map[*types.TypeName]string // of types that have moved
	visited map[*types.TypeName]bool
}

// features describes objects, and the types of this module that they lead to. A type that the baseline
// defines keeps its name there if an alias has taken its place.
func features(objects []types.Object, baseline []string) []string {
	a := api{names: map[*types.TypeName]string{}, visited: map[*types.TypeName]bool{}}
	for _, o := range objects {
		_, isType := o.(*types.TypeName)
		if target, ok := types.Unalias(o.Type()).(*types.Named); ok && isType && slices.Contains(baseline, qualified(o)+" type") {
			a.names[target.Obj()] = qualified(o)
		}
	}
	for _, o := range objects {
		name, typ := qualified(o), a.typeString(o.Type())
		switch o := o.(type) {
		case *types.Const:
			if !slices.Contains(changingConstants, name) {
				typ += " = " + o.Val().ExactString()
			}
			a.add(name, "const", typ)
		case *types.Var:
			a.add(name, "var", typ)
		case *types.Func:
			a.add(name, typ)
		case *types.TypeName:
			if typ == name {
				a.add(name, "type")
			} else {
				a.add(name, "=", typ)
			}
		}
	}
	return a.lines
}

func (a *api) add(words ...string) { a.lines = append(a.lines, strings.Join(words, " ")) }

func qualified(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), module) + "." + o.Name()
}

// named returns the name of a type, and describes it once.
func (a *api) named(t *types.Named) string {
	o := t.Obj()
	name, moved := a.names[o]
	if !moved {
		name = qualified(o)
	}
	if a.visited[o] || !moved && (o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module)) {
		return name
	}
	a.visited[o] = true
	if _, isStruct := t.Underlying().(*types.Struct); isStruct {
		if types.Comparable(t) {
			a.add(name, "is comparable")
		}
		a.fields(name, t, t.Underlying())
	} else {
		a.add(name, "is", a.typeParameters(t.TypeParams())+a.typeString(t.Underlying()))
	}
	for prefix, receiver := range map[string]types.Type{"": t, "*": types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() && (prefix == "" || types.NewMethodSet(t).Lookup(nil, m.Obj().Name()) == nil) {
				a.add(name+"."+m.Obj().Name(), prefix+"method"+strings.TrimPrefix(a.typeString(m.Type()), "func"))
			}
		}
	}
	return name
}

// fields adds those of inner that outer has. A promoted field cannot be a key of a literal, and so is less than a direct one.
func (a *api) fields(name string, outer *types.Named, inner types.Type) {
	if p, ok := inner.(*types.Pointer); ok {
		inner = p.Elem().Underlying()
	}
	s, ok := inner.(*types.Struct)
	if !ok {
		return
	}
	for f := range s.Fields() {
		found, path, _ := types.LookupFieldOrMethod(outer, true, f.Pkg(), f.Name())
		if found == f && f.Exported() {
			kind := "field"
			if len(path) > 1 {
				kind = "promoted field"
			}
			a.add(name+"."+f.Name(), kind, a.typeString(f.Type()))
		}
		if f.Embedded() {
			a.fields(name, outer, f.Type().Underlying())
		}
	}
}

// typeString is types.TypeString without aliases and the names of parameters.
func (a *api) typeString(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if t.TypeArgs() != nil {
			return a.named(t.Origin()) + "[" + joined(t.TypeArgs().Types(), a.typeString) + "]"
		}
		return a.named(t)
	case *types.Pointer:
		return "*" + a.typeString(t.Elem())
	case *types.Slice:
		return "[]" + a.typeString(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.typeString(t.Elem()))
	case *types.Map:
		return "map[" + a.typeString(t.Key()) + "]" + a.typeString(t.Elem())
	case *types.Chan:
		return []string{"chan ", "chan<- ", "<-chan "}[t.Dir()] + a.typeString(t.Elem())
	case *types.Struct:
		return "struct{" + joined(t.Fields(), func(f *types.Var) string { return f.Name() + " " + a.typeString(f.Type()) }) + "}"
	case *types.Signature:
		of := func(v *types.Var) string { return a.typeString(v.Type()) }
		parameters := joined(t.Params().Variables(), of)
		if t.Variadic() {
			parameters += "..."
		}
		return strings.TrimSuffix("func"+a.typeParameters(t.TypeParams())+"("+parameters+") ("+joined(t.Results().Variables(), of)+")", " ()")
	case *types.Interface:
		if !t.IsMethodSet() {
			return t.String()
		}
		for m := range t.Methods() {
			if !m.Exported() {
				return "sealed interface" // which may get methods, as no other package implements it
			}
		}
		return "interface{" + joined(t.Methods(), func(m *types.Func) string { return m.Name() + " " + a.typeString(m.Type()) }) + "}"
	default:
		return t.String()
	}
}

func (a *api) typeParameters(list *types.TypeParamList) string {
	if list == nil {
		return ""
	}
	return "[" + joined(list.TypeParams(), func(p *types.TypeParam) string { return p.String() + " " + a.typeString(p.Constraint()) }) + "]"
}

func joined[T fmt.Stringer](all iter.Seq[T], format func(T) string) string {
	var parts []string
	for one := range all {
		parts = append(parts, format(one))
	}
	return strings.Join(parts, ", ")
}

func TestWhatBreaksTheGoAPI(t *testing.T) {
	const before = "type T struct{ A int }; func (T) M(a int) {}; type I interface{ M(int) }; const C = 1; func F(T) {}"
	describe := func(source string, baseline []string) []string {
		tree := t.TempDir()
		if err := errors.Join(os.WriteFile(tree+"/go.mod", []byte("module "+module+"p\ngo 1.26"), 0o644), os.WriteFile(tree+"/p.go", []byte("package p; "+source), 0o644)); err != nil {
			t.Fatal(err)
		}
		return features(publicObjects(t, tree), baseline)
	}
	baseline := describe(before, nil)
	for _, c := range []struct {
		old, new string
		breaks   bool
	}{
		{"A int", "A, B int", false},
		{"a int", "b int", false},
		{"type T struct", "type T = moved; type moved struct", false},
		{"A int", "A uint", true},
		{"A int", "A int; b []int", true},
		{"A int }", "e }; type e struct{ A int }", true},
		{"(T) M", "(*T) M", true},
		{"M(int)", "M(int); N()", true},
		{"C = 1", "C = 2", true},
		{"F(T)", "F(T, ...int)", true},
		{"F(T)", "f(T)", true},
	} {
		have := describe(strings.Replace(before, c.old, c.new, 1), baseline)
		if slices.ContainsFunc(baseline, func(line string) bool { return !slices.Contains(have, line) }) != c.breaks {
			t.Errorf("%+v: got %q", c, have)
		}
	}
}
