package secret

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"muster/offers/mesos"
)

// maxSize is the maximum size of a secret, in bytes.
const maxSize = 1 << 20

// Dir is a directory of secrets. Each secret is either a file, or a directory with one file per key. If Dir is the
// empty string, there are no secrets.
type Dir string

// Value returns the content of a secret that is given by value or by reference. Errors never include the content.
func (d Dir) Value(s *mesos.Secret) ([]byte, error) {
	switch {
	case s.GetType() == mesos.Secret_VALUE && s.GetValue() != nil:
		return s.GetValue().GetData(), nil
	case s.GetType() != mesos.Secret_REFERENCE || s.GetReference() == nil:
		return nil, errors.New("a secret must have a value or a reference")
	}
	name := s.GetReference().GetName()
	if key := s.GetReference().GetKey(); key != "" {
		name = filepath.Join(name, key)
	}
	refuse := func(why string) error {
		return fmt.Errorf("secret %q cannot be resolved: %s", name, why)
	}
	if d == "" {
		return nil, refuse("this node has no secret_dir")
	}
	text, err := d.read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refuse("it is not in this node's secret_dir")
	}
	if err != nil {
		return nil, refuse(err.Error())
	}
	return text, nil
}

// read reads a secret's file. It follows symlinks, which some secret managers use, but only if they stay inside the
// secrets directory.
func (d Dir) read(name string) ([]byte, error) {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, err
	}
	defer root.Close()
	info, err := root.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("the secret is not a file: a key is missing")
	}
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err == nil && len(text) > maxSize {
		err = fmt.Errorf("the secret has more than %d bytes", maxSize)
	}
	return text, err
}
