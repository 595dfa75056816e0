// SPDX-License-Identifier: Apache-2.0

package fields_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-base/version"
	scheduler "k8s.io/kube-scheduler/config/v1"
	kubelet "k8s.io/kubelet/config/v1beta1"
	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write the files of internal/kube/fields")

// TestFields compares the files of internal/kube/fields with the types of one minor release. It runs in the module of
// each:
//
//	cd internal/bundle/modules/kubernetes-1.37 && go test github.com/muster-project/muster/bundle/modules/kubernetes/fields -update
func TestFields(t *testing.T) {
	for name, config := range map[string]any{"kubelet": kubelet.KubeletConfiguration{}, "scheduler": scheduler.KubeSchedulerConfiguration{}} {
		want, err := yaml.Marshal(typeOf(reflect.TypeOf(config)))
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("..", "..", "..", "..", "kube", "fields", name+"-"+version.DefaultKubeBinaryVersion+".yaml")
		if *update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != string(want) {
			t.Errorf("%s is not that of the release (%v): run this test with -update", file, err)
		}
	}
}

// typeOf returns a type as package internal/kube/fields describes it.
func typeOf(t reflect.Type) any {
	switch {
	case t.Kind() == reflect.Pointer:
		return typeOf(t.Elem())
	case t == reflect.TypeFor[metav1.Duration]():
		return "duration"
	case t == reflect.TypeFor[metav1.Time]():
		return "text"
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return "any"
	}
	switch t.Kind() {
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "bool"
	case reflect.Float32, reflect.Float64:
		return "number"
	case reflect.Map:
		return map[string]any{"*": typeOf(t.Elem())}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "text" // in base64
		}
		return []any{typeOf(t.Elem())}
	case reflect.Struct:
		all := make(map[string]any)
		addFields(all, t)
		return all
	default:
		return "whole"
	}
}

func addFields(all map[string]any, t reflect.Type) {
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Type == reflect.TypeFor[metav1.TypeMeta](), name == "-", !f.IsExported():
		case name == "" && (f.Anonymous || options == "inline"):
			addFields(all, f.Type)
		default:
			all[name] = typeOf(f.Type)
		}
	}
}
