// SPDX-License-Identifier: Apache-2.0

package encryption

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"fmt"

	nacl "golang.org/x/crypto/nacl/secretbox"
)

// Decrypt returns the plain text of a value that an API server has stored under a key of etcd
// (k8s.io/apiserver/pkg/storage/value/encrypt). A value that is not encrypted is returned as it is.
func Decrypt(keys []Key, path string, value []byte) ([]byte, error) {
	const fields = 6 // k8s:enc:PROVIDER:v1:NAME:DATA
	parts := bytes.SplitN(value, []byte(":"), fields)
	if !bytes.HasPrefix(value, []byte("k8s:enc:")) || len(parts) < fields {
		return value, nil
	}
	provider, name, data := string(parts[2]), string(parts[4]), parts[5]
	for _, k := range keys {
		if k.Name != name {
			continue
		}
		if plain, ok := open(provider, k.Secret, path, data); ok {
			return plain, nil
		}
	}
	return nil, fmt.Errorf("decrypt %s: it needs the key %q of the provider %s", path, name, provider)
}

func open(provider string, secret []byte, path string, data []byte) (plain []byte, ok bool) {
	const keySize, nonceSize = 32, 24
	block, err := aes.NewCipher(secret)
	switch {
	case err != nil || len(data) < nonceSize:
	case provider == "secretbox" && len(secret) == keySize:
		return nacl.Open(nil, data[nonceSize:], (*[nonceSize]byte)(data), (*[keySize]byte)(secret))
	case provider == "aesgcm":
		gcm, err := cipher.NewGCMWithRandomNonce(block)
		if err == nil {
			plain, err = gcm.Open(nil, nil, data, []byte(path))
		}
		return plain, err == nil
	case provider == "aescbc" && len(data)%aes.BlockSize == 0:
		plain = make([]byte, len(data)-aes.BlockSize)
		cipher.NewCBCDecrypter(block, data[:aes.BlockSize]).CryptBlocks(plain, data[aes.BlockSize:])
		padding := plain[len(plain)-1]
		return bytes.CutSuffix(plain, bytes.Repeat([]byte{padding}, max(int(padding), 1)))
	}
	return nil, false
}
