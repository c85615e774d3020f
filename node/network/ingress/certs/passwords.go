package certs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
)

// PasswordsFile is the name of the file in which an ingress node stores Bundle.Passwords. It is separate from File, so
// that it can be deleted when it is outdated.
const PasswordsFile = "passwords.json"

var writeFile = durable.WriteFile // replaced in tests

// LoadPasswords reads the htpasswd files in dir, by the name of their secret. After an error, it returns none.
func LoadPasswords(dir string) (map[string]string, error) {
	data, err := os.ReadFile(filepath.Join(dir, PasswordsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var passwords map[string]string
	if err == nil {
		err = json.Unmarshal(data, &passwords)
	}
	if err != nil {
		return nil, fmt.Errorf("read the passwords of routes: %w", err)
	}
	return passwords, nil
}

// writePasswords saves the passwords for the proxy to load. After a failure it deletes the file, which works on a full
// disk. The proxy then denies all passwords instead of accepting removed ones.
func (s *Syncer) writePasswords() error {
	if maps.Equal(s.shared.Passwords, s.passwords) {
		return nil
	}

	err := s.save(PasswordsFile, s.shared.Passwords)
	if err == nil {
		s.passwords = s.shared.Passwords
	} else if durable.Remove(filepath.Join(s.cfg.Dir, PasswordsFile)) == nil {
		s.passwords = nil
	}
	return err
}

// save writes a JSON file. Its error omits the name of the temporary file, so that a lasting problem is logged once.
func (s *Syncer) save(name string, content any) error {
	data, err := json.Marshal(content)
	if err != nil {
		return err
	}
	path := filepath.Join(s.cfg.Dir, name)
	err = writeFile(path, data, 0o600)
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("write %s: %w", path, cause.Err)
	}
	return err
}
