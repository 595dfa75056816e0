// SPDX-License-Identifier: Apache-2.0

package kubeconfig_test

import (
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPluginReplacesCertificate(t *testing.T) {
	path := write(t, "")
	with := entry("demo")
	with.Cert, with.Key = nil, nil
	with.Plugin = &kubeconfig.Plugin{Command: "kubectl", Args: []string{"oidc-login", "get-token", "--oidc-client-id=123"}, Hint: "install it"}
	for _, e := range []kubeconfig.Entry{entry("demo"), with} {
		if changed, err := kubeconfig.Merge(path, e, false); !changed || err != nil {
			t.Fatalf("changed %t, %v", changed, err)
		}
	}
	golden.Equal(t, "plugin.golden", []byte(read(t, path)))
	config, err := clientcmd.LoadFromFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := clientcmd.Validate(*config); err != nil {
		t.Errorf("kubectl refuses it: %v", err)
	}
	user := config.AuthInfos["demo"]
	if user.Exec == nil || user.Exec.Command != "kubectl" || len(user.Exec.Args) != 3 || user.Exec.InteractiveMode != clientcmdapi.IfAvailableExecInteractiveMode ||
		len(user.ClientCertificateData)+len(user.ClientKeyData) > 0 {
		t.Errorf("user %+v", user)
	}
	if changed, err := kubeconfig.Merge(path, with, false); changed || err != nil {
		t.Errorf("merging again: changed %t, %v", changed, err)
	}
	if _, err := kubeconfig.Merge(path, entry("demo"), false); err != nil {
		t.Fatal(err)
	}
	usable(t, path, entry("demo"), "demo")
	if config, err = clientcmd.LoadFromFile(path); err != nil || config.AuthInfos["demo"].Exec != nil {
		t.Errorf("the plugin is still there, %v", err)
	}
}

// The answer to a request of a person has the certificate, and the person adds the key.
func TestCertificateWithoutKey(t *testing.T) {
	e := entry("alice")
	e.Key = nil
	data, err := kubeconfig.Render(e)
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.Load(data)
	if err != nil {
		t.Fatal(err)
	}
	if user := config.AuthInfos["alice"]; string(user.ClientCertificateData) != "new cert" || user.ClientKeyData != nil {
		t.Errorf("user %+v", user)
	}
}
