package embedded

import (
	"embed"
	"errors"
	"io"
	"io/fs"
)

// muster-shim.txt is always there, so that the pattern always matches.
//
//go:embed muster-shim*
var files embed.FS

// ErrNone: this muster can run no containers.
var ErrNone = errors.New("muster was built without a shim: build cmd/muster-shim into cmd/muster/embedded first, or build muster with cgo")

// Shim returns the program to give to runc.Config. Nil is this process's own:
// tasks run all the same, but not beside a lean shim.
func Shim() (io.ReaderAt, error) {
	f, err := files.Open("muster-shim")
	switch {
	case errors.Is(err, fs.ErrNotExist) && linked:
		return nil, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, ErrNone
	case err != nil:
		return nil, err
	}
	return f.(io.ReaderAt), nil // of this package's it is one
}
