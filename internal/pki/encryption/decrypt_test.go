// SPDX-License-Identifier: Apache-2.0

package encryption

import (
	"crypto/aes"
	"testing"

	"k8s.io/apiserver/pkg/storage/value"
	upstreamaes "k8s.io/apiserver/pkg/storage/value/encrypt/aes"
	upstreambox "k8s.io/apiserver/pkg/storage/value/encrypt/secretbox"
)

func TestDecryptReadsWhatTheAPIServerWrites(t *testing.T) {
	key := NewKey("first")
	block, err := aes.NewCipher(key.Secret)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := upstreamaes.NewGCMTransformer(block)
	if err != nil {
		t.Fatal(err)
	}
	const path, plain = "/registry/secrets/shop/login", "k8s\x00a:b:c"
	for provider, transformer := range map[string]value.Transformer{
		"secretbox": upstreambox.NewSecretboxTransformer([32]byte(key.Secret)), "aescbc": upstreamaes.NewCBCTransformer(block), "aesgcm": gcm,
	} {
		data, err := transformer.TransformToStorage(t.Context(), []byte(plain), value.DefaultContext(path))
		if err != nil {
			t.Fatal(err)
		}
		stored := append([]byte("k8s:enc:"+provider+":v1:first:"), data...)
		if got, err := Decrypt([]Key{NewKey("second"), key}, path, stored); string(got) != plain {
			t.Errorf("%s: %q, %v", provider, got, err)
		}
		if _, err := Decrypt([]Key{NewKey("second")}, path, stored); err == nil {
			t.Errorf("%s: no error without the key", provider)
		}
	}
}
