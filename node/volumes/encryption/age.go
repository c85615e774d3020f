package encryption

//lint:file-ignore SA1019 the keys of backups and snapshots are X25519 keys, which every release reads

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"muster/offers/mesos"
)

// Keys holds the keys of a key file. The zero value means no encryption.
type Keys struct {
	Recipients []string // the public key of each line; the first one encrypts
	Identities []string // the private keys
}

// Recipient returns the public key that encrypts, or "".
func (k Keys) Recipient() string {
	if len(k.Recipients) == 0 {
		return ""
	}
	return k.Recipients[0]
}

var errKeyFile = errors.New("expected an age key, optionally followed by earlier private keys: " +
	"create one with `muster cluster snapshot key FILE`")

// ParseKeys parses a key file. Its errors never quote the text, which may be another secret.
func ParseKeys(text []byte) (k Keys, err error) {
	for line := range strings.Lines(string(mesos.Text(text))) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if private, err := age.ParseX25519Identity(line); err == nil {
			k.Identities, line = append(k.Identities, line), private.Recipient().String()
		} else if _, err := age.ParseX25519Recipient(line); err != nil || len(k.Recipients) > 0 {
			return Keys{}, errKeyFile
		}
		k.Recipients = append(k.Recipients, line)
	}
	if len(k.Recipients) == 0 {
		return k, errKeyFile
	}
	return k, nil
}

// Encrypt encrypts the output of write. If that fails, the result lacks its end, and cannot be decrypted completely.
func Encrypt(out io.Writer, recipient string, write func(io.Writer) error) error {
	key, err := age.ParseX25519Recipient(recipient)
	if err != nil {
		return errKeyFile
	}
	plain, err := age.Encrypt(out, key)
	if err != nil {
		return err
	}
	if err := write(plain); err != nil {
		return err
	}
	return plain.Close()
}

// ErrKey means that the private key of a backup is missing or wrong. It does not indicate damage.
var ErrKey = errors.New("the backup is encrypted")

const magic = "age-encryption.org/v1\n"

// Decrypt returns the plaintext of a backup, which need not be encrypted. It reads only the beginning.
func Decrypt(in io.Reader, identities []string) (io.Reader, error) {
	buffered := bufio.NewReader(in)
	switch head, err := buffered.Peek(len(magic)); {
	case err != nil && err != io.EOF:
		return nil, err
	case string(head) != magic:
		return buffered, nil
	case len(identities) == 0:
		return nil, fmt.Errorf("%w, and no private key was given", ErrKey)
	}
	keys, err := age.ParseIdentities(strings.NewReader(strings.Join(identities, "\n")))
	if err != nil {
		return nil, errKeyFile
	}
	plain, err := age.Decrypt(buffered, keys...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, fmt.Errorf("%w with another key", ErrKey)
	}
	return plain, err
}
