package mirror

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"io"

	"muster/node/volumes/tree"
)

// decoder reads gob messages from an untrusted node. It uses this node's type definitions and discards the peer's,
// because gob would store any number of them, and a recursive type could overflow the stack.
type decoder struct {
	in     *bufio.Reader
	gob    *gob.Decoder // reads from frame
	frame  bytes.Buffer
	typeID uint64 // of message, as it is encoded
}

func (d *decoder) loadTypes() error {
	d.gob = gob.NewDecoder(&d.frame)
	e := gob.NewEncoder(&d.frame)
	if err := errors.Join(e.Encode(message{}), d.gob.Decode(&message{}), e.Encode(message{})); err != nil {
		return err
	}
	var err error
	d.typeID, _, err = readHeader(&d.frame) // only the first message has definitions
	return err
}

// decode reads a message of up to limit bytes. It does not read ahead.
func (d *decoder) decode(limit uint64) (message, error) {
	if d.gob == nil {
		if err := d.loadTypes(); err != nil {
			return message{}, err
		}
	}
	if err := d.readFrame(limit); err != nil {
		return message{}, err
	}
	if err := checkDecodedSize(d.frame.Bytes(), limit); err != nil {
		return message{}, err
	}
	// For a nil map, gob would allocate as many entries as the peer declares.
	newEntry := func() tree.Entry { return tree.Entry{Xattrs: map[string]string{}} }
	m := message{Has: &file{Entry: newEntry()}, Make: new(newEntry())}
	err := d.gob.Decode(&m)
	if m.Has.Path == "" {
		m.Has = nil
	}
	if m.Make.Path == "" {
		m.Make = nil
	}
	return m, err
}

// readFrame copies the next value to d.frame, with this node's type ID.
func (d *decoder) readFrame(limit uint64) error {
	for {
		id, size, err := readHeader(d.in)
		if err != nil {
			return err
		}
		if size >= limit {
			return errMessageSize
		}
		limit -= size + 1
		d.frame.Reset()
		ownID := encodeUint(d.typeID)
		d.frame.Write(append(encodeUint(uint64(len(ownID))+size), ownID...))
		if _, err = io.CopyN(&d.frame, d.in, int64(size)); errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		if isDefinition := id&1 == 1; err != nil || !isDefinition {
			return err
		}
	}
}

// readHeader returns the type ID of a gob frame, and the number of bytes that follow it.
func readHeader(r io.ByteReader) (id, size uint64, err error) {
	if size, _, err = readUint(r); err != nil {
		return 0, 0, err
	}
	id, width, err := readUint(r)
	if err == nil && width > size {
		err = errProtocol
	}
	return id, size - width, err
}

// readUint reads a gob integer. It is one byte below 128, or a negated byte count and that many big-endian bytes.
func readUint(r io.ByteReader) (value, width uint64, err error) {
	first, err := r.ReadByte()
	if err != nil || first < 128 {
		return uint64(first), 1, err
	}
	for range -first {
		b, err := r.ReadByte()
		if err != nil {
			return 0, 0, err
		}
		value = value<<8 | uint64(b)
	}
	return value, 1 + uint64(-first), nil
}

func encodeUint(value uint64) []byte { return binary.BigEndian.AppendUint64([]byte{256 - 8}, value) }
