package host

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
)

// A frame is a 4-byte big-endian length followed by the payload, which is usually JSON.

// WriteFrame encodes v as JSON and writes it as one frame. It fails if the payload is longer than limit.
func WriteFrame(w io.Writer, limit int, v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode frame: %w", err)
	}
	return WriteRaw(w, limit, raw)
}

// WriteRaw writes raw as one frame. It fails if raw is longer than limit.
func WriteRaw(w io.Writer, limit int, raw []byte) error {
	frame := bytes.NewBuffer(make([]byte, 0, 4+len(raw)))
	if err := WriteFrameSize(frame, limit, len(raw)); err != nil {
		return err
	}
	_, err := w.Write(append(frame.Bytes(), raw...))
	return err
}

// WriteFrameSize starts a frame. The caller must then write exactly size bytes.
func WriteFrameSize(w io.Writer, limit, size int) error {
	if size > limit {
		return fmt.Errorf("frame of %d bytes exceeds the limit of %d bytes", size, limit)
	}
	_, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(size)))
	return err
}

// ReadFrame reads one frame and decodes its JSON payload into v.
func ReadFrame(r io.Reader, limit int, v any) error {
	raw, err := ReadRaw(r, limit)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("malformed frame: %w", err)
	}
	return nil
}

// ReadRaw reads one frame. It rejects a length above limit before allocating any memory for the payload.
func ReadRaw(r io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > uint32(limit) {
		return nil, fmt.Errorf("frame of %d bytes exceeds the limit of %d bytes", n, limit)
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(r, raw); err != nil {
		return nil, err
	}
	return raw, nil
}
