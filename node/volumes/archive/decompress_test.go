package archive

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

func TestOnlyOneArchiveGetsALargeWindow(t *testing.T) {
	frame := func(windowLog byte) io.Reader { // 1024 zeros
		return bytes.NewReader([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, 3, 0x20, 0, 0})
	}
	read := func(in io.Reader) error {
		d, err := decompress(in)
		if err == nil {
			defer d.Close()
			_, err = io.ReadAll(d)
		}
		return err
	}
	first, err := decompress(frame(24))
	if err != nil {
		t.Fatal(err)
	}
	if err := read(frame(24)); !errors.Is(err, ErrBusy) {
		t.Errorf("a second large window: got %v, want ErrBusy", err)
	}
	if read(io.MultiReader(frame(20), frame(24))) == nil {
		t.Error("a later frame got a large window")
	}
	err = read(frame(23))
	first.Close()
	if err := errors.Join(err, read(frame(24))); err != nil {
		t.Error(err)
	}
}
