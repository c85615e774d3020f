package embedded

import (
	"errors"
	"io"
)

// ErrNoNet means that this binary has no muster-net, so the cluster network is unavailable.
var ErrNoNet = errors.New("muster was built without muster-net: build it with make")

// NetBinary returns the embedded muster-net binary.
func NetBinary() (io.ReaderAt, error) {
	f, err := files.Open("muster-net")
	if err != nil {
		return nil, ErrNoNet
	}
	return f.(io.ReaderAt), nil // embedded files implement io.ReaderAt
}
