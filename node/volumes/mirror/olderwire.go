package mirror

import (
	"bufio"
	"encoding/gob"
	"errors"
	"io"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// A connection starts with Hello from the sender. The receiver responds with Has for each of its files. It then sends
// Pass for each pass, and the sender responds with the changes and End.

// message is one message in either direction. Exactly one field is set. Fields are identified by position, also in
// the nested types, so changing them needs a new protocol version; see decoder.
type message struct {
	Hello *hello
	Has   *file
	Pass  bool

	Remove string      // remove this path
	Make   *tree.Entry // create or update this entry; for a regular file, its Write and Zero messages follow
	Write  *extent     // followed by the data
	Zero   *extent
	End    *end
	Error  string // the sender has failed
}

type hello struct {
	BlockSize int64
	Bytes     int64 // disk usage of the source
}

type end struct{ Digest xxh3.Uint128 }

// wire exchanges messages. It uses gob, because file names and attributes are not always valid UTF-8.
type wire struct {
	in      *bufio.Reader
	out     *bufio.Writer
	decoder decoder
	encoder *gob.Encoder

	hashBytes int64 // by how much a received message may exceed maxMessage
}

func newWire(c io.ReadWriter) *wire {
	w := &wire{in: bufio.NewReaderSize(c, 64<<10), out: bufio.NewWriterSize(c, 64<<10)}
	w.decoder.in, w.encoder = w.in, gob.NewEncoder(w.out)
	return w
}

func (w *wire) send(m message) error { return w.encoder.Encode(m) }

func (w *wire) sendNow(m message) error {
	if err := w.send(m); err != nil {
		return err
	}
	return w.out.Flush()
}

func (w *wire) receive() (m message, err error) {
	if m, err = w.decoder.decode(uint64(maxMessage + w.hashBytes)); err == nil && m.Error != "" {
		err = errors.New("source: " + m.Error)
	}
	return m, err
}
