package mirror

import (
	"bytes"
	"io"
	"reflect"
)

// checkDecodedSize fails if the slices and maps of a message would need more than limit bytes. The size of the frame
// does not show that, because gob encodes an empty element in one byte.
func checkDecodedSize(frame []byte, limit uint64) error {
	s := sizeScanner{bytes.NewBuffer(frame), limit}
	if _, _, err := readHeader(s.in); err != nil {
		return err
	}
	return s.skipValue(reflect.TypeFor[message]())
}

type sizeScanner struct {
	in   *bytes.Buffer
	left uint64 // bytes of memory
}

// skipValue supports only the types that occur in message.
func (s *sizeScanner) skipValue(t reflect.Type) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() == reflect.Struct {
		return s.skipFields(t)
	}
	n, _, err := readUint(s.in) // a number, or a length
	switch {
	case err != nil:
		return io.ErrUnexpectedEOF
	case t.Kind() == reflect.Slice:
		return s.skipElements(n, uint64(t.Elem().Size()), t.Elem())
	case t.Kind() == reflect.Map:
		return s.skipElements(n, entryCost, t.Key(), t.Elem())
	case t.Kind() == reflect.String:
		s.in.Next(int(min(n, uint64(s.in.Len())))) // if it is truncated, the next read fails
	}
	return nil
}

// skipFields requires that unexported fields come last.
func (s *sizeScanner) skipFields(t reflect.Type) error {
	for next := 0; ; {
		delta, _, err := readUint(s.in)
		if err != nil || delta > uint64(t.NumField()-next) {
			return errProtocol
		}
		if delta == 0 {
			return nil
		}
		next += int(delta)
		if err := s.skipValue(t.Field(next - 1).Type); err != nil {
			return err
		}
	}
}

func (s *sizeScanner) skipElements(count, cost uint64, parts ...reflect.Type) error {
	if count > s.left/cost {
		return errMessageSize
	}
	s.left -= count * cost
	for range count {
		for _, t := range parts {
			if err := s.skipValue(t); err != nil {
				return err
			}
		}
	}
	return nil
}
