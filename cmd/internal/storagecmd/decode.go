// SPDX-License-Identifier: Apache-2.0

package storagecmd

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
)

// decode reads a JSON array of stored objects, and prints an array of them in JSON. Built-in kinds are stored as
// Protocol Buffers, whose types would make muster itself slow to start.
func decode(cmd *cobra.Command, _ []string) error {
	var values [][]byte
	if err := json.NewDecoder(cmd.InOrStdin()).Decode(&values); err != nil {
		return err
	}
	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(appsv1.AddToScheme, autoscalingv1.AddToScheme, autoscalingv2.AddToScheme, batchv1.AddToScheme, corev1.AddToScheme,
		discoveryv1.AddToScheme, networkingv1.AddToScheme, policyv1.AddToScheme, rbacv1.AddToScheme, resourcev1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return err
	}
	decoder := serializer.NewCodecFactory(scheme).UniversalDeserializer()
	objects := make([]json.RawMessage, len(values))
	for i, value := range values {
		if objects[i] = value; bytes.HasPrefix(value, []byte("{")) { // a custom resource
			continue
		}
		object, kind, err := decoder.Decode(value, nil, nil)
		if err != nil {
			return fmt.Errorf("decode an object of the backup: %w", err)
		}
		object.GetObjectKind().SetGroupVersionKind(*kind)
		if objects[i], err = json.Marshal(object); err != nil {
			return err
		}
	}
	return json.NewEncoder(cmd.OutOrStdout()).Encode(objects)
}
