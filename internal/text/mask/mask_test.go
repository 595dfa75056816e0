// SPDX-License-Identifier: Apache-2.0

package mask_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/text/mask"
)

// forms are texts with a secret at %s.
var forms = []string{
	"password: %s\n", "  - passphrase: '%s'\n", `secretKey: "%s"` + "\n", "tokens:\n- %s\n- %[1]s\n", "password: |\n  %s\n\n  %[1]s\nnext: 1\n",
	"password:\n    %s\n", "oidc: {clientID: muster, clientSecret: %s, scopes: [a]}\n", "S3_SECRET_ACCESS_KEY=%s\n", "export DB_PASSWORD='%s'\n", "PrivateKey = %s\n",
	"Mar 01 12:00:00 cp-1 kubelet[7]: request with token=%s refused\n", `time="…" msg="login" password="%s" user=root` + "\n",
	`I0301 12:00:00 round.go:1] "request" headers="Authorization: Bearer %s"` + "\n", "Authorization: Basic %s=\n", "curl -H 'authorization: %s' x\n", "Bearer %s\n",
	"ExecStart=/usr/bin/x --token %s --v=2\n", "x --bootstrap-token=%s\n", `x --password "%s" y` + "\n", "https://ops:%s@registry.example.org/v2/\n", "postgres://ops:%s@db/x\n",
	`{"level":"info","apiKey":"%s","n":1}` + "\n", `msg="body {\"password\":\"%s\",\"user\":\"x\"}"` + "\n", "client-key-data: %s\n",
	"-----BEGIN EC PRIVATE KEY-----\n%s\n-----END EC PRIVATE KEY-----\n", "-----BEGIN OPENSSH PRIVATE KEY-----\n%s\n",
	"a -----BEGIN PRIVATE KEY-----\na MIGHAgEAMBMGByqGSM49AgEGCCqGSM49\na %s\na -----END PRIVATE KEY-----\n", "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49%s\nMIGHAgEAMBMG\n-----END PRIVATE KEY-----\n",
	`"key": "-----BEGIN RSA PRIVATE KEY-----\n%s\n-----END RSA PRIVATE KEY-----\n"` + "\n", "the token eyJhbGciOiJSUzI1NiJ9.%s.x was refused\n", "AGE-SECRET-KEY-1%s\n", "root:$6$salt$%s:19000:0\n",
	"files:\n- path: /a\n  content: |\n    %s\n", "files: [{path: /a, content: %s}]\n", `- {content: "a, \"b\" %s"}`, "- {path: /a,\n   content: 'a'', %s'}",
	"DB_PASS=%s\n", "BASIC_AUTH: %s\n", "IPSEC_PSK=%s\n", "LICENSE_KEY=%s\n", "  auth_pass %s\n",
	"monitoring: {webhook: https://hooks.example.org/services/T/%s, watchdog: 'https://ping.example.org/%[1]s'}\n", `- url: "https://hooks.example.org/%s"` + "\n",
}

func TestTextHasNoSecrets(t *testing.T) {
	const secret = "Zq7xW2mK9pL4vN8s"
	for _, form := range forms {
		text := "first: line\n" + fmt.Sprintf(form, secret)
		if got := mask.Text(text); strings.Contains(got, secret) || !strings.Contains(got, mask.Masked) || !strings.HasPrefix(got, "first: line\n") {
			t.Errorf("%s\nbecame\n%s", text, got)
		}
	}
	for text, want := range map[string]string{"password=" + secret: "password=[masked]", "a: 1\npassword: " + secret + "\n": "a: 1\npassword: [masked]\n"} {
		if got := mask.Text(mask.Text(text)); got != want {
			t.Errorf("%s masked twice: %s", text, got)
		}
	}
	key := base64.StdEncoding.EncodeToString([]byte("-----BEGIN EC PRIVATE KEY-----\nMHcCAQEEIA\n-----END EC PRIVATE KEY-----\n"))
	if got := mask.Text("x " + key + "\n"); got != "x "+mask.Masked+"\n" {
		t.Errorf("an encoded key became %s", got)
	}
}

// What a helper needs is left.
func TestTextKeepsTheRest(t *testing.T) {
	certificate := base64.StdEncoding.EncodeToString([]byte("-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"))
	for _, text := range []string{
		"hosts:\n- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}\n",
		"Mar 01 12:00:00 cp-1 kubelet[7]: E0301 dial tcp 10.96.0.1:443: connect: connection refused\n",
		"--service-account-signing-key-file=/etc/kubernetes/pki/sa.key\n", "automountServiceAccountToken: false\n", "secretName: metrics-server\n",
		"certificate-authority-data: " + certificate + "\n", "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n", "https://192.0.2.1:6443/readyz\n",
		"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIB1kZ\n", "the basic idea\n",
	} {
		if got := mask.Text(text); got != text {
			t.Errorf("%s\nbecame\n%s", text, got)
		}
	}
}

const objects = `{"kind": "List", "items": [
 {"kind": "Secret", "metadata": {"name": "s"}, "data": {"a": %[1]q}, "stringData": {"b": %[1]q}},
 {"kind": "SecretList", "items": [{"metadata": {"name": "s"}, "data": {"a": %[1]q}}]},
 {"kind": "ConfigMap", "metadata": {"name": "c", "annotations": {"kubectl.kubernetes.io/last-applied-configuration": %[2]q}}, "data": {"x.yaml": %[3]q}},
 {"kind": "Pod", "metadata": {"name": "p"}, "spec": {"volumes": [{"name": "v", "secret": {"secretName": "shown"}}], "containers": [{"name": "c",
  "args": ["--token", %[1]q, "--password=%[4]s", "--v", "2"], "env": [{"name": "DB_PASSWORD", "value": %[1]q}, {"name": "MODE", "value": "fast"}]}]}}]}`

// document returns API objects that have a secret in all places where one may be.
func document(secret string) string {
	quoted, _ := json.Marshal(secret)
	applied := fmt.Sprintf(`{"kind": "Secret", "stringData": {"a": %s}}`, quoted)
	plain := strings.Trim(string(quoted), `"`)
	return strings.NewReplacer("%[1]q", string(quoted), "%[2]q", quote(applied), "%[3]q", quote("password: "+string(quoted)+"\n"), "%[4]s", plain).Replace(objects)
}

func quote(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

func TestJSON(t *testing.T) {
	got, err := mask.JSON([]byte(document("Zq7xW2mK9pL4vN8s")))
	if err != nil || strings.Contains(string(got), "Zq7xW2mK9pL4vN8s") {
		t.Errorf("%s, %v", got, err)
	}
	for _, kept := range []string{`"shown"`, `"fast"`, `"x.yaml"`, `"--token"`, `"2"`, `"DB_PASSWORD"`} {
		if !strings.Contains(string(got), kept) {
			t.Errorf("%s is missing in %s", kept, got)
		}
	}
	if _, err := mask.JSON([]byte("{")); err == nil {
		t.Error("half a document was masked")
	}
}

// FuzzMask puts other secrets into all forms, with any text around them.
func FuzzMask(f *testing.F) {
	f.Add("hunter2+hunter2/=", "a: b\n", uint(3))
	f.Add("0123456789", "'\"{", uint(11))
	f.Add("/etc/shadow.Aa1", "token: ", uint(0))
	f.Fuzz(func(t *testing.T, secret, before string, form uint) {
		// A secret of base64's characters that no other part of the text has by chance.
		secret = strings.Map(func(r rune) rune {
			if strings.ContainsRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", r) {
				return r
			}
			return -1
		}, secret)
		form %= uint(len(forms))
		text := fmt.Sprintf(forms[form], secret)
		if len(secret) < 8 || strings.Contains(before, secret) || strings.Contains(strings.ReplaceAll(text, secret, ""), secret) || strings.Contains(forms[form], secret) {
			t.Skip()
		}
		if got := mask.Text(before + "\n" + text); strings.Contains(got, secret) {
			t.Errorf("%q became %q", before+"\n"+text, got)
		}
		if strings.Contains(objects, secret) {
			t.Skip()
		}
		if got, err := mask.JSON([]byte(document(secret))); err != nil || strings.Contains(string(got), secret) {
			t.Errorf("%s, %v", got, err)
		}
	})
}
