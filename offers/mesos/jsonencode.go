package mesos

import (
	"encoding/base64"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MarshalJSON encodes m as Mesos does. The output is one line and uses the field names from the .proto files. Enums are
// encoded by name, 64-bit integers as numbers and bytes in standard base64. Unset fields with an explicit default are
// included unless they are deprecated. The output is deterministic. Required fields are not checked.
// Mesos: 3rdparty/stout/include/stout/protobuf.hpp.
func MarshalJSON(m proto.Message) ([]byte, error) {
	return AppendJSON(nil, m)
}

// AppendJSON appends the JSON encoding of m to dst. See MarshalJSON.
func AppendJSON(dst []byte, m proto.Message) ([]byte, error) {
	p, v, err := reflectMessage(m)
	if err != nil {
		return dst, fmt.Errorf("write JSON: %w", err)
	}
	return appendMessage(dst, p, v, nil), nil
}

// Encoder encodes a sequence of messages of one type. If a message shares a list with the previous message, the Encoder
// reuses the list's JSON. For example, tasks often share their list of resources. The messages must not be modified
// while the Encoder is in use.
type Encoder struct{ lists []encodedList }

// encodedList caches the JSON encoding of a list.
type encodedList struct {
	list reflect.Value
	text []byte
}

// AppendJSON appends the JSON encoding of m to dst. See MarshalJSON.
func (e *Encoder) AppendJSON(dst []byte, m proto.Message) ([]byte, error) {
	p, v, err := reflectMessage(m)
	if err != nil {
		return dst, fmt.Errorf("write JSON: %w", err)
	}
	if e.lists == nil {
		e.lists = make([]encodedList, len(p.fields))
	}
	return appendMessage(dst, p, v, e.lists), nil
}

func (w *encodedList) is(list reflect.Value) bool {
	return w.list.IsValid() && w.list.Len() == list.Len() && w.list.Pointer() == list.Pointer()
}

// reflectMessage returns the encoding plan and the struct value of a generated message.
func reflectMessage(m proto.Message) (*plan, reflect.Value, error) {
	v := reflect.ValueOf(m)
	if v.Kind() != reflect.Pointer || v.Type().Elem().Kind() != reflect.Struct {
		return nil, v, fmt.Errorf("%T is not a generated message", m)
	}
	p, err := planOf(v.Type().Elem())
	return p, v.Elem(), err
}

// appendMessage appends the JSON encoding of the struct v. An invalid v represents a nil message. If the argument lists
// is not nil, it is used as a cache for the encoded list fields, indexed by field.
func appendMessage(dst []byte, p *plan, v reflect.Value, lists []encodedList) []byte {
	dst = append(dst, '{')
	start := len(dst)
	for i, f := range p.fields {
		var x reflect.Value
		if v.IsValid() {
			x = v.Field(f.index)
			if f.unset == "" && f.shape != shapePlain && x.IsNil() {
				continue // fast path for the many unset fields: avoid writing a key only to remove it
			}
		}
		before := len(dst)
		if before > start {
			dst = append(dst, ',')
		}
		dst = append(dst, f.key...)
		value := len(dst)
		switch {
		case !x.IsValid():
		case lists != nil && f.shape == shapeList:
			if !lists[i].is(x) {
				lists[i] = encodedList{x, f.append(lists[i].text[:0], x)}
			}
			dst = append(dst, lists[i].text...)
		default:
			dst = f.append(dst, x)
		}
		if len(dst) == value && f.unset != "" {
			dst = append(dst, f.unset...)
		}
		if len(dst) == value {
			dst = dst[:before]
		}
	}
	return append(dst, '}')
}

// append encodes the value of a field. It appends nothing if the field is unset.
func (f *field) append(dst []byte, v reflect.Value) []byte {
	switch f.shape {
	case shapePointer:
		if v.IsNil() {
			return dst
		}
		return f.appendValue(dst, v.Elem())
	case shapePlain:
		if v.IsZero() {
			return dst
		}
		return f.appendValue(dst, v)
	case shapeList:
		return f.appendList(dst, v)
	case shapeMap:
		return f.appendMap(dst, v)
	case shapeOneof:
		if !f.holds(v) {
			return dst
		}
		return f.appendValue(dst, v.Elem().Elem().Field(0))
	default:
		if v.IsNil() {
			return dst
		}
		return f.appendValue(dst, v)
	}
}

// appendValue encodes one value. An enum number that is not defined in the enum is treated as unset, as in Mesos's C++
// clients.
func (f *field) appendValue(dst []byte, v reflect.Value) []byte {
	switch f.kind {
	case protoreflect.StringKind:
		return appendString(dst, v.String())
	case protoreflect.MessageKind:
		return appendMessage(dst, f.message(), v.Elem(), nil)
	case protoreflect.EnumKind:
		return append(dst, f.enum.byNumber[int32(v.Int())]...)
	case protoreflect.DoubleKind, protoreflect.FloatKind:
		return AppendFloat(dst, v.Float())
	case protoreflect.BoolKind:
		return strconv.AppendBool(dst, v.Bool())
	case protoreflect.BytesKind:
		return appendBytes(dst, v.Bytes())
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		return strconv.AppendUint(dst, v.Uint(), 10)
	default:
		return strconv.AppendInt(dst, v.Int(), 10)
	}
}

func (f *field) appendList(dst []byte, v reflect.Value) []byte {
	n := v.Len()
	if n == 0 {
		return dst
	}
	dst = append(dst, '[')
	start := len(dst)
	for i := range n {
		before := len(dst)
		if before > start {
			dst = append(dst, ',')
		}
		value := len(dst)
		if dst = f.appendValue(dst, v.Index(i)); len(dst) == value {
			dst = dst[:before]
		}
		if i == sizeSample && i < n-1 {
			dst = slices.Grow(dst, (len(dst)-start)/sizeSample*(n-i)*9/8)
		}
	}
	return append(dst, ']')
}

// sizeSample is the number of list elements that are encoded to estimate the size of the whole list. The buffer is then
// grown once. Otherwise the buffer for a large cluster's state would be copied several times as it grows.
const sizeSample = 64

func (f *field) appendMap(dst []byte, v reflect.Value) []byte {
	if v.Len() == 0 {
		return dst
	}
	keys := sortedKeys(v)
	dst = append(dst, '{')
	for i, key := range keys {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(dst, key.String()), ':')
		value := len(dst)
		if dst = f.appendValue(dst, v.MapIndex(key)); len(dst) == value {
			dst = append(dst, "null"...)
		}
	}
	return append(dst, '}')
}

// holds reports whether the oneof value v is set to the field f.
func (f *field) holds(v reflect.Value) bool {
	return !v.IsNil() && v.Elem().Type().Elem() == f.wrapper
}

func sortedKeys(v reflect.Value) []reflect.Value {
	keys := v.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	return keys
}

// AppendFloat appends the shortest decimal that parses back to x. The result always has a decimal point or an exponent.
// Infinities and NaN are encoded as strings, because JSON has no numbers for them.
func AppendFloat(dst []byte, x float64) []byte {
	switch {
	case math.IsInf(x, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(x, -1):
		return append(dst, `"-Infinity"`...)
	case math.IsNaN(x):
		return append(dst, `"NaN"`...)
	}
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(dst, x, 'e', -1, 64)
	}
	// Format whole numbers as integers, because formatting a float with a fixed precision is slow.
	if x >= 1 && x < 1<<53 && x == math.Trunc(x) {
		return append(strconv.AppendInt(dst, int64(x), 10), ".0"...)
	}
	if x == math.Trunc(x) {
		return strconv.AppendFloat(dst, x, 'f', 1, 64)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, 64)
}

func appendBytes(dst, b []byte) []byte {
	dst = append(dst, '"')
	dst = base64.StdEncoding.AppendEncode(dst, b)
	return append(dst, '"')
}

// appendString appends s as a JSON string. It escapes every character that a client might treat as a line break, and
// replaces invalid UTF-8 with U+FFFD.
func appendString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); {
		c := s[i]
		if c < utf8.RuneSelf {
			if c >= ' ' && c != '"' && c != '\\' && c != 0x7f {
				i++
				continue
			}
			dst = append(dst, s[start:i]...)
			switch c {
			case '"', '\\':
				dst = append(dst, '\\', c)
			case '\n':
				dst = append(dst, '\\', 'n')
			case '\r':
				dst = append(dst, '\\', 'r')
			case '\t':
				dst = append(dst, '\\', 't')
			default:
				dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
			}
			i++
			start = i
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if replaced := escapeRune(r, size); replaced != "" {
			dst = append(append(dst, s[start:i]...), replaced...)
			start = i + size
		}
		i += size
	}
	dst = append(dst, s[start:]...)
	return append(dst, '"')
}

func escapeRune(r rune, size int) string {
	switch {
	case r == utf8.RuneError && size == 1:
		return "\uFFFD"
	case r == '\u0085':
		return `\u0085`
	case r == '\u2028':
		return `\u2028`
	case r == '\u2029':
		return `\u2029`
	}
	return ""
}
