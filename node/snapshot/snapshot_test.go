package snapshot

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

// keyFile writes a key file and returns its path.
func keyFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func key(t *testing.T, text string) Key {
	t.Helper()
	k, err := ReadKey(text)
	if err != nil {
		t.Fatal(err)
	}
	if k.IsPassphrase() {
		k.seals[0].(*age.ScryptRecipient).SetWorkFactor(10) // lower the scrypt work factor to keep the test fast
	}
	return k
}

func TestSnapshotDecryptsOnlyWithItsKey(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	public, err := NewKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := NewKey(secret); !errors.Is(err, os.ErrExist) {
		t.Errorf("overwriting a key: got %v, want ErrExist", err)
	}
	other := filepath.Join(t.TempDir(), "other")
	if _, err := NewKey(other); err != nil {
		t.Fatal(err)
	}
	phrase, body := keyFile(t, "correct horse\r\n"), []byte("the registry")
	for _, c := range []struct {
		name, seals, opens string
		phrase             bool
		err                error
	}{
		{"a pair", public, secret, false, nil},
		{"only the secret key", secret, secret, false, nil},
		{"a file with the public key", keyFile(t, "# of ops\n"+public+"\n"), secret, false, nil},
		{"a passphrase", phrase, keyFile(t, "correct horse"), true, nil},
		{"the public key", public, public, false, ErrPublicKey},
		{"another pair", public, other, false, ErrWrongKey},
		{"a key instead of the passphrase", phrase, secret, true, ErrWrongKey},
		{"another passphrase", phrase, keyFile(t, "correct house"), true, ErrWrongKey},
	} {
		raw, err := key(t, c.seals).Encrypt(body)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(raw, body) {
			t.Errorf("%s: the snapshot contains plaintext", c.name)
		}
		if sealed, phrase := IsEncrypted(raw); !sealed || phrase != c.phrase {
			t.Errorf("%s: Sealed() reports encrypted = %v and passphrase = %v, want true and %v",
				c.name, sealed, phrase, c.phrase)
		}
		if _, err := (Key{}).Decrypt(raw); !errors.Is(err, ErrNoKey) {
			t.Errorf("%s: Open without a key: got %v, want ErrNoKey", c.name, err)
		}
		got, err := key(t, c.opens).Decrypt(raw)
		if !errors.Is(err, c.err) || c.err == nil && !bytes.Equal(got, body) {
			t.Errorf("%s: Open() = %q, %v; want the original content or error %v", c.name, got, err, c.err)
		}
		if c.err != nil {
			continue
		}
		raw[len(raw)-1] ^= 1
		if _, err := key(t, c.opens).Decrypt(raw); err == nil {
			t.Errorf("%s: a corrupt snapshot was decrypted", c.name)
		}
	}
	if got, err := (Key{}).Decrypt(body); err != nil || !bytes.Equal(got, body) {
		t.Errorf("Open() of an unencrypted snapshot = %q, %v; want the input unchanged", got, err)
	}
	for _, text := range []string{"", "\nno passphrase in the first line", "age1nonsense", "AGE-SECRET-KEY-1NONSENSE"} {
		if _, err := ReadKey(keyFile(t, text)); err == nil {
			t.Errorf("invalid key %q was accepted", text)
		}
	}
}

func TestAFolderKeepsTheLatestOfEachNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "made")
	f := Store{Dir: dir, Cluster: "far/off", ID: "b5r", Node: "a", Keep: 2}
	if at, err := f.Latest(time.Now()); err != nil || !at.IsZero() {
		t.Errorf("Latest in an empty directory = %v, %v, want the zero time", at, err)
	}
	begin := time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)
	for i := range 4 {
		for _, node := range []string{"a", "a-b"} { // one name is a prefix of the other
			f := f
			f.Node = node
			if file, err := f.Put(begin.Add(time.Duration(i)*time.Hour), []byte(node)); err != nil || filepath.Dir(file) != dir {
				t.Fatal(file, err)
			}
		}
	}
	if at, err := f.Latest(begin.Add(24 * time.Hour)); err != nil || !at.Equal(begin.Add(3*time.Hour)) {
		t.Errorf("Latest() = %v, %v; want %v", at, err, begin.Add(3*time.Hour))
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) != 4 {
		t.Errorf("the folder contains %v (error %v), want 4 snapshots", files, err)
	}
	if body, err := os.ReadFile(filepath.Join(dir, "far%2Foff-a-b5r-20270101T020000Z.snapshot")); err != nil || string(body) != "a" {
		t.Errorf("the snapshot file contains %q (error %v), want \"a\"", body, err)
	}
}

func TestFolderIgnoresOtherClustersAndFutureFiles(t *testing.T) {
	f := Store{Dir: t.TempDir(), Cluster: "muster", ID: "one", Node: "edge", Keep: 1}
	clone, now := f, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	clone.ID = "two"
	put := func(f Store, at time.Time) string {
		file, err := f.Put(at, nil)
		if err != nil {
			t.Fatal(err)
		}
		return file
	}
	files := []string{put(clone, now.Add(-time.Hour)), put(f, now.AddDate(1, 0, 0))}
	if at, err := f.Latest(now); err != nil || !at.IsZero() {
		t.Errorf("Latest() = %v, %v; want the zero time", at, err)
	}
	for _, file := range append(files, put(f, now)) {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
}

func TestKeyIsIndependentOfFileEncoding(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	public, err := NewKey(file)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	const mark = "\uFEFF"
	wide := func(text string) string { return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	passes := func(name string, seals, opens Key) {
		raw, err := seals.Encrypt([]byte("the registry"))
		if err == nil {
			_, err = opens.Decrypt(raw)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, c := range map[string]struct{ saved, opens string }{
		"with a byte order mark":                      {mark + string(secret), string(secret)},
		"in UTF-16":                                   {wide(string(secret)), string(secret)},
		"with spaces":                                 {strings.ReplaceAll(string(secret), "\n", "  \n"), string(secret)},
		"the public key with a byte order mark":       {mark + public, string(secret)},
		"as the command prints it":                    {"secret opens what is sealed for " + public + "\n\nNodes need", string(secret)},
		"a passphrase with a byte order mark":         {mark + "correct horse\n", "correct horse"},
		"a passphrase, opened with a byte order mark": {"correct horse", mark + "correct horse\n"},
	} {
		passes(name, key(t, keyFile(t, c.saved)), key(t, keyFile(t, c.opens)))
	}
	literal, err := Passphrase(mark + "correct horse")
	if err != nil {
		t.Fatal(err)
	}
	literal.seals[0].(*age.ScryptRecipient).SetWorkFactor(10)
	passes("encrypted with the byte order mark included", literal, key(t, keyFile(t, mark+"correct horse\n")))
}

func TestForeignKeysOnlyOpenEarlierSnapshots(t *testing.T) {
	for _, text := range []string{
		"-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n", "Bag Attributes\n-----BEGIN CERTIFICATE-----\n",
		"ssh-ed25519 AAAAC3Nz ann@laptop\n", "restrict ecdsa-sha2-nistp256 AAAAE2Vj\n",
		"---- BEGIN SSH2 PUBLIC KEY ----\n", "PuTTY-User-Key-File-3: ssh-rsa\n", "AGE-PLUGIN-YUBIKEY-1QQ\n",
		"age-encryption.org/v1\n-> scrypt\n", `{"kty":"OKP"}`, "{\n}\n", "# my passphrase\nhorse\n", "0\x82\x01\n\x02",
		"apiVersion: v1\nkind: Config\n", "apiVersion: v1\r\n\r\nkind: Config", "horse\n# notes\n",
	} {
		k := key(t, keyFile(t, text))
		if _, err := k.Encrypt(nil); !errors.Is(err, ErrUnsupportedKey) {
			t.Errorf("encrypting with %q: got %v, want ErrUnsupportedKey", text, err)
		}
		earlier, err := Passphrase(firstLine(text))
		if err != nil {
			t.Fatal(err)
		}
		earlier.seals[0].(*age.ScryptRecipient).SetWorkFactor(10)
		sealed, err := earlier.Encrypt([]byte("state"))
		if err != nil {
			t.Fatal(err)
		}
		if body, err := k.Decrypt(sealed); string(body) != "state" {
			t.Errorf("decrypting with %q: got %q, %v", text, body, err)
		}
	}
	for _, text := range []string{"#7 correct horse\n", "ssh-is not my key", "{horse}\r\n\r\n \n", "grüne Pferde"} {
		if key(t, keyFile(t, text)).IsForeign() {
			t.Errorf("the passphrase %q is rejected", text)
		}
	}
}

// FuzzOpen checks that Decrypt rejects arbitrary files.
func FuzzOpen(f *testing.F) {
	secret := filepath.Join(f.TempDir(), "secret")
	if _, err := NewKey(secret); err != nil {
		f.Fatal(err)
	}
	k, err := ReadKey(secret)
	if err != nil {
		f.Fatal(err)
	}
	whole, err := k.Encrypt([]byte("the registry"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Fuzz(func(t *testing.T, raw []byte) {
		body, err := k.Decrypt(raw)
		if sealed, _ := IsEncrypted(raw); sealed && err == nil && !bytes.Equal(raw, whole) {
			t.Errorf("a modified snapshot was decrypted to %q, want an error", body)
		}
	})
}

// FuzzKey checks that any key file yields either a usable key or an error.
func FuzzKey(f *testing.F) {
	f.Add("# comment\nage1nonsense\n")
	f.Add("AGE-SECRET-KEY-1\n")
	f.Add("a passphrase\n")
	f.Fuzz(func(t *testing.T, text string) {
		if k, err := parse([]byte(text)); err == nil && len(k.seals) == 0 {
			t.Errorf("%q was accepted but has no encryption key", text)
		}
	})
}
