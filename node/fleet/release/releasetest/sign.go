package releasetest

import (
	"bytes"
	"io"

	"aead.dev/minisign"
)

// Sign signs a tarball with a new key.
func Sign(tarball []byte) (key minisign.PublicKey, signature string, err error) {
	key, secret, err := minisign.GenerateKey(nil)
	if err != nil {
		return key, "", err
	}
	hashed := minisign.NewReader(bytes.NewReader(tarball))
	_, err = io.Copy(io.Discard, hashed)
	return key, string(hashed.Sign(secret)), err
}
