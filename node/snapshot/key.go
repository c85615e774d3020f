package snapshot

//lint:file-ignore SA1019 the keys of backups and snapshots are X25519 keys, which every release reads

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"filippo.io/age"

	"muster/isolate/lib/durable"
	"muster/offers/mesos"
)

// Key encrypts and decrypts snapshots. The zero value means no key.
type Key struct {
	seals []age.Recipient
	opens []age.Identity
	slow  bool // the key is a passphrase
	// literal is the key file's first line without any normalization. It is set only if it differs from the passphrase,
	// and is used to decrypt older snapshots.
	literal string
	// foreign is true if the file holds a key in another format, or several lines. A stored snapshot may have the first
	// line of such a file as its passphrase, so it still decrypts.
	foreign bool
}

var (
	// ErrNoKey means that the snapshot is encrypted and no key was given.
	ErrNoKey = errors.New("the snapshot is encrypted")
	// ErrWrongKey means that the snapshot is encrypted with a different key or passphrase.
	ErrWrongKey = errors.New("the snapshot is encrypted with a different key or passphrase")
	// ErrPublicKey means that a public key was given for decryption.
	ErrPublicKey = errors.New("a public key cannot decrypt a snapshot: specify the private key file")
	// ErrUnsupportedKey means that a key in a format other than age's was given for encryption.
	ErrUnsupportedKey = errors.New("the key file holds neither an age key nor a single line with a passphrase " +
		"(SSH, PEM, PGP and other keys are not supported): create a key with `muster cluster snapshot key`")
)

const (
	publicPrefix = "age1"
	secretPrefix = "AGE-SECRET-KEY-"
)

// ReadKey accepts either a public key or the name of a file. The file contains a public key, a secret key, or a
// passphrase as its only line.
func ReadKey(text string) (Key, error) {
	if strings.HasPrefix(text, publicPrefix) {
		return public(text)
	}
	raw, err := os.ReadFile(text)
	if err != nil {
		return Key{}, fmt.Errorf("key: %w", err)
	}
	k, err := parse(raw)
	if err != nil {
		return k, fmt.Errorf("key %s: %w", text, err)
	}
	return k, nil
}

// parse parses the contents of a key file, regardless of its text encoding and line endings.
func parse(raw []byte) (k Key, err error) {
	text := string(mesos.Text(raw))
	var lines []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") { // age-keygen writes comments
			lines = append(lines, line)
		}
	}
	keys := strings.Join(lines, "\n")
	switch {
	case strings.HasPrefix(keys, secretPrefix):
		k, err = secret(keys)
	case strings.HasPrefix(keys, publicPrefix):
		k, err = public(keys)
	case publicKey.MatchString(firstLine(text)): // a public key in the file must not be mistaken for a passphrase
		k, err = public(publicKey.FindString(text))
	default:
		k, err = Passphrase(firstLine(text))
		k.foreign = foreignKey.MatchString(text) || strings.ContainsAny(strings.TrimSpace(text), "\r\n") ||
			len(lines) > 0 && structuredStart.MatchString(firstLine(text))
	}
	if literal := firstLine(string(raw)); !k.slow || literal != firstLine(text) {
		k.literal = literal
	}
	return k, err
}

var publicKey = regexp.MustCompile(`\b` + publicPrefix + `[a-z0-9]{58}\b`)

// foreignKey matches key material whose first line is a constant, public, or cut off at an arbitrary byte.
var foreignKey = regexp.MustCompile(`(?m)` + strings.Join([]string{
	`----[- ]BEGIN `,         // PEM, OpenSSH, PGP, RFC 4716 and armored age
	`(ssh|ecdsa)-\S+\s+AAAA`, // SSH public keys and certificates
	`^(PuTTY-User-Key-File-|untrusted comment:|age-encryption\.org/)`, // PuTTY, minisign and encrypted age identities
	`(?i:AGE-(PLUGIN|SECRET-KEY)-)`,
	`"kty"\s*:`,                // JSON Web Key
	`\A.*[\x00-\x08\x0e-\x1f]`, // binary formats, such as DER
}, "|"))

// structuredStart matches a first line that is a comment, or that opens a JSON, YAML, INI or XML document.
var structuredStart = regexp.MustCompile(`^\s*(#.*|[{\[]|---|\[\w+\]|<\?xml.*)\s*$`)

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return strings.TrimSuffix(line, "\r")
}

func secret(text string) (Key, error) {
	opens, err := age.ParseIdentities(strings.NewReader(text))
	k := Key{opens: opens}
	for _, id := range opens {
		if pair, ok := id.(*age.X25519Identity); ok {
			k.seals = append(k.seals, pair.Recipient())
		}
	}
	if err == nil && len(k.seals) < len(opens) {
		err = errors.New("only X25519 keys can encrypt snapshots")
	}
	return k, err
}

func public(text string) (Key, error) {
	seals, err := age.ParseRecipients(strings.NewReader(text))
	return Key{seals: seals}, err
}

// Passphrase returns a key for a passphrase. Each use takes a second and 256 MB of memory, to slow down guessing.
func Passphrase(text string) (Key, error) {
	if text == "" {
		return Key{}, errors.New("the passphrase is empty")
	}
	r, err := age.NewScryptRecipient(text)
	if err != nil {
		return Key{}, err
	}
	id, err := age.NewScryptIdentity(text)
	return Key{seals: []age.Recipient{r}, opens: []age.Identity{id}, slow: true}, err
}

// ParsePublicKey is like ReadKey, but reads no file.
func ParsePublicKey(text string) (Key, error) {
	key, err := public(text)
	if err != nil { // it may quote a private key
		return key, errors.New("expected a public age key: create one with `muster cluster snapshot key FILE`")
	}
	return key, nil
}

// Public returns the text for ParsePublicKey, or "" for a passphrase.
func (k Key) Public() string {
	var lines []string
	for _, recipient := range k.seals {
		if printable, ok := recipient.(fmt.Stringer); ok && !k.slow {
			lines = append(lines, printable.String())
		}
	}
	return strings.Join(lines, "\n")
}

// IsPassphrase reports whether the key is a passphrase.
func (k Key) IsPassphrase() bool { return k.slow }

// IsForeign reports whether the key file is in an unsupported format. Such a key cannot encrypt.
func (k Key) IsForeign() bool { return k.foreign }

// NewKey generates a key pair. It writes the secret key to a new file and returns the public key.
func NewKey(file string) (string, error) {
	if _, err := os.Lstat(file); err == nil {
		return "", fmt.Errorf("%s: %w: not overwriting it, because snapshots may be encrypted with this key", file, os.ErrExist)
	}
	pair, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("# opens snapshots of muster that are sealed for %s\n%s\n", pair.Recipient(), pair)
	return pair.Recipient().String(), durable.WriteFile(file, []byte(text), 0o600)
}

// sealedPrefix is the first line of every age file.
var sealedPrefix = []byte("age-encryption.org/v1\n")

// IsEncrypted reports whether a snapshot is encrypted, and if so, whether with a passphrase.
func IsEncrypted(raw []byte) (sealed, passphrase bool) {
	rest, sealed := bytes.CutPrefix(raw, sealedPrefix)
	return sealed, bytes.HasPrefix(rest, []byte("-> scrypt "))
}
