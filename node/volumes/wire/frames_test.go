package wire

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

func TestTruncatedDataIsNotMistakenForTheEnd(t *testing.T) {
	var stream bytes.Buffer
	w, data := NewWriter(&stream), bytes.Repeat([]byte("x"), maxFrame+1)
	if _, err := w.Write(data); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(NewReader(bytes.NewReader(stream.Bytes()))); !errors.Is(err, ErrClosed) {
		t.Errorf("without the end marker: got error %v, want ErrClosed", err)
	}
	if err := w.EndData(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(NewReader(&stream)); err != nil || !bytes.Equal(got, data) {
		t.Errorf("got %d bytes and error %v, want %d bytes", len(got), err, len(data))
	}
}

func FuzzAwait(f *testing.F) {
	f.Add([]byte("d\x00\x00\x00\x01xj\x00\x00\x00\x0d{\"result\":{}}"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		var data bytes.Buffer
		_, err := NewReader(bytes.NewReader(stream)).Await(nil, &data)
		if data.Len() > len(stream) || err == io.EOF {
			t.Errorf("got %d bytes of data and error %v from a stream of %d bytes", data.Len(), err, len(stream))
		}
	})
}
