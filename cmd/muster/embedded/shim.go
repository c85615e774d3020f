package embedded

import (
	"embed"
	"errors"
	"io"
	"io/fs"
)

// The placeholder muster-binaries.txt always exists, so the embed pattern matches even if nothing has been built.
//
//go:embed muster-*
var files embed.FS

// ErrNoShim means that this binary has no shim and cannot run containers.
var ErrNoShim = errors.New("muster was built without a shim: build cmd/muster-shim into cmd/muster/embedded first, or build muster with cgo")

// Shim returns the embedded shim binary for runc.Config. It returns nil if this binary must act as its own shim, which
// works but uses more memory per task.
func Shim() (io.ReaderAt, error) {
	f, err := files.Open("muster-shim")
	switch {
	case errors.Is(err, fs.ErrNotExist) && linked:
		return nil, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, ErrNoShim
	case err != nil:
		return nil, err
	}
	return f.(io.ReaderAt), nil // embedded files implement io.ReaderAt
}
