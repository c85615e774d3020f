package auth

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"muster/offers/mesos"
)

// ErrCredentials is wrapped by errors about a list of credentials.
var ErrCredentials = errors.New("credentials")

// hashed is the prefix that marks a secret as a hex-encoded SHA-256 hash instead of plain text.
const hashed = "sha256:"

// foreign lists the prefixes of unsupported hash formats, such as bcrypt and those of LDAP.
var foreign = []string{"$2a$", "$2b$", "$2y$", "$apr1$", "$1$", "$5$", "$6$", "$argon2", "{SHA}", "{SSHA}"}

// credential is an entry in Mesos's JSON credentials format.
type credential struct {
	Principal string `json:"principal"`
	Secret    string `json:"secret"`
}

// LoadCredentials reads principals and their secrets from a file. The file is either Mesos's JSON, or text with one
// whitespace-separated pair per line. Empty lines and lines that start with # are ignored.
//
// A secret can be given as a hash, so that a stolen file does not reveal it. A hashed secret must be long and random.
func LoadCredentials(name string) (*Basic, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	b, err := read(mesos.Text(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

func read(text []byte) (*Basic, error) {
	b := &Basic{digests: map[string][sha256.Size]byte{}}
	var err error
	if text = bytes.TrimSpace(text); bytes.HasPrefix(text, []byte("{")) {
		err = b.readJSON(text)
	} else {
		err = b.readLines(string(text))
	}
	if err == nil && len(b.digests) == 0 {
		err = errors.New("no credentials found")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCredentials, err)
	}
	return b, nil
}

// readJSON parses {"credentials":[{"principal":"ops","secret":"…"}]}. Errors never include a secret.
func (b *Basic) readJSON(text []byte) error {
	var file struct {
		Credentials []credential `json:"credentials"`
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&file); err != nil {
		return fmt.Errorf(`expecting JSON as {"credentials":[{"principal":"ops","secret":"…"}]}: %w`, err)
	}
	for i, c := range file.Credentials {
		if c.Principal == "" || c.Secret == "" {
			return fmt.Errorf("credentials[%d]: expecting a principal and its secret", i)
		}
		if err := b.add(c); err != nil {
			return fmt.Errorf("credentials[%d]: %w", i, err)
		}
	}
	return nil
}

func (b *Basic) readLines(text string) error {
	n := 0
	for line := range strings.Lines(text) {
		n++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) != 2 {
			return fmt.Errorf("line %d: expected a principal and its secret, separated by a space", n)
		}
		if len(b.digests) == 0 && strings.EqualFold(fields[0], "principal") && strings.EqualFold(fields[1], "secret") {
			return fmt.Errorf("line %d: this looks like a table header, but would be accepted as a login: remove it", n)
		}
		if err := b.add(credential{fields[0], fields[1]}); err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
	}
	return nil
}

func (b *Basic) add(c credential) error {
	if strings.Contains(c.Principal, ":") { // not allowed in HTTP Basic user names
		return fmt.Errorf("principal %q must not contain a colon", c.Principal)
	}
	if _, twice := b.digests[c.Principal]; twice {
		return fmt.Errorf("principal %q is listed twice", c.Principal)
	}
	for _, begin := range foreign {
		if strings.HasPrefix(c.Secret, begin) {
			return fmt.Errorf("the secret of %q uses an unsupported hash (%s…): use the plain secret, or sha256: followed by its SHA-256 in hex", c.Principal, begin)
		}
	}
	digest := sha256.Sum256([]byte(c.Secret))
	if n := len(hashed); len(c.Secret) >= n && strings.EqualFold(c.Secret[:n], hashed) {
		raw, err := hex.DecodeString(c.Secret[n:])
		if err != nil || len(raw) != len(digest) {
			return fmt.Errorf("expecting 64 hexadecimal digits after %s", hashed)
		}
		copy(digest[:], raw)
	} else {
		b.plain = true
	}
	b.digests[c.Principal] = digest
	return nil
}
