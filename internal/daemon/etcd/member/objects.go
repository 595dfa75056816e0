// SPDX-License-Identifier: Apache-2.0

package member

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// objectPrefix is the default of kube-apiserver's --etcd-prefix.
const objectPrefix = "/registry/"

// renamed are resources whose keys have another name (SpecialDefaultResourcePrefixes in
// Kubernetes' pkg/kubeapiserver/default_storage_factory_builder.go).
var renamed = map[string]string{
	"minions":            "nodes",
	"controllers":        "replicationcontrollers",
	"ingress":            "ingresses",
	"services/specs":     "services",
	"services/endpoints": "endpoints",
}

// resourceOf returns the resource of an object's key; "" for a key of no object. Keys are
// /registry/RESOURCE/NAMESPACE/NAME, without the namespace for cluster-wide resources.
// For custom resources, RESOURCE is GROUP/RESOURCE, which becomes RESOURCE.GROUP.
func resourceOf(key string) string {
	rest, found := strings.CutPrefix(key, objectPrefix)
	parts := strings.SplitN(rest, "/", 3)
	if !found || len(parts) < 2 {
		return ""
	}
	resource := parts[0]
	if len(parts) == 3 {
		if name := renamed[parts[0]+"/"+parts[1]]; name != "" {
			return name
		}
		if strings.Contains(resource, ".") {
			return parts[1] + "." + resource
		}
	}
	if name := renamed[resource]; name != "" {
		return name
	}
	return resource
}

// decoded are the resources whose objects Verify decodes, with their kinds.
var decoded = map[string]string{"nodes": "Node", "namespaces": "Namespace"}

// checkObject decodes the object of a key if its resource is one of decoded.
func checkObject(key, value []byte) error {
	kind := decoded[resourceOf(string(key))]
	if kind == "" || bytes.HasPrefix(value, encryptedPrefix) {
		return nil
	}
	gotKind, name, err := decodeObject(value)
	if err == nil && (gotKind != kind || name != path.Base(string(key))) {
		err = fmt.Errorf("it is %s %q", gotKind, name)
	}
	if err != nil {
		return fmt.Errorf("%s is no %s: %w", key, kind, err)
	}
	return nil
}

// The beginnings of values in etcd: objects that the API server has encrypted
// (encryptedPrefix in k8s.io/apiserver/pkg/storage/value/encrypt/identity), and
// those in protocol buffers (protoEncodingPrefix in
// k8s.io/apimachinery/pkg/runtime/serializer/protobuf).
var (
	encryptedPrefix = []byte("k8s:enc:")
	protobufPrefix  = []byte("k8s\x00")
)

// decodeObject returns the kind and the name of an object as the API server stores it, in
// protocol buffers or JSON.
func decodeObject(value []byte) (kind, name string, err error) {
	message, binary := bytes.CutPrefix(value, protobufPrefix)
	if !binary {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
		}
		err := json.Unmarshal(value, &object)
		return object.Kind, object.Metadata.Name, err
	}
	// The fields of runtime.Unknown, TypeMeta, the object and ObjectMeta, in
	// generated.proto of k8s.io/apimachinery/pkg/runtime and k8s.io/api/core/v1.
	rawKind, err := field(message, 1, 2)
	if err != nil {
		return "", "", fmt.Errorf("type: %w", err)
	}
	rawName, err := field(message, 2, 1, 1)
	if err != nil {
		return "", "", fmt.Errorf("metadata: %w", err)
	}
	return string(rawKind), string(rawName), nil
}

// field returns the bytes at a path of field numbers in a message of protocol buffers. It
// reads each message on the way to its end.
func field(message []byte, path ...protowire.Number) ([]byte, error) {
	for _, want := range path {
		var found []byte
		for len(message) > 0 {
			number, kind, n := protowire.ConsumeTag(message)
			if n < 0 {
				return nil, protowire.ParseError(n)
			}
			message = message[n:]
			size := protowire.ConsumeFieldValue(number, kind, message)
			if size < 0 {
				return nil, protowire.ParseError(size)
			}
			if number == want && kind == protowire.BytesType {
				found, _ = protowire.ConsumeBytes(message)
			}
			message = message[size:]
		}
		if found == nil {
			return nil, errors.New("a field is missing")
		}
		message = found
	}
	return message, nil
}
