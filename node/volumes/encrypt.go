package volumes

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"muster/node/volumes/archive"
	"muster/node/volumes/encryption"
	"muster/node/volumes/wire"
)

// encrypt applies a call's public key, if it has one, to the output of write. The node cannot read the result, so it
// verifies the archive on its way into the cipher.
func (c *call) encrypt(write writeFunc, result *wire.Result) writeFunc {
	if c.Recipient == "" {
		return write
	}
	return func(out io.Writer) error {
		hash := sha256.New()
		err := encryption.Encrypt(io.MultiWriter(out, hash), c.Recipient, verifyWhileWriting(write))
		result.Recipient, result.Checksum = c.Recipient, hex.EncodeToString(hash.Sum(nil))
		return err
	}
}

// decrypt applies a call's private keys if the archive is encrypted.
func (c *call) decrypt(in io.Reader) (io.Reader, error) {
	plain, err := encryption.Decrypt(in, c.Identities)
	if errors.Is(err, encryption.ErrKey) {
		err = fmt.Errorf("%w: store its key with `muster secret set NAME < FILE`, and pass --key-secret NAME", err)
	}
	return plain, err
}

// readArchive reads a whole backup, and checks as much of it as a call's keys allow.
func (c *call) readArchive(in io.Reader) (m archive.Manifest, err error) {
	if c.Recipient != "" { // this call has written it, and compares the checksums
		_, err = io.Copy(io.Discard, in)
		return m, err
	}
	if in, err = c.decrypt(in); err != nil {
		return m, err
	}
	return archive.Verify(in)
}
