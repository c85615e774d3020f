package driver

import (
	"encoding/binary"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"
)

// Parameters holds the arguments of a native method, or the fields that a Java constructor has set. The key is the
// position of the argument or field. An entry has one value, or several if the argument is a collection.
type Parameters map[uint32][][]byte

// Parse decodes the parameters that the C code has encoded. See block.h.
func Parse(block []byte) Parameters {
	p := Parameters{}
	for len(block) >= 8 {
		kind, length := binary.NativeEndian.Uint32(block), uint64(binary.NativeEndian.Uint32(block[4:]))
		if block = block[8:]; length > uint64(len(block)) {
			break
		}
		p[kind] = append(p[kind], block[:length])
		block = block[length:]
	}
	return p
}

func (p Parameters) bytes(i uint32) []byte {
	if len(p[i]) == 0 {
		return nil
	}
	return p[i][0]
}

func (p Parameters) bool(i uint32) bool { return len(p.bytes(i)) > 0 && p.bytes(i)[0] != 0 }

func (p Parameters) strings(i uint32) (list []string) {
	for _, b := range p[i] {
		units := make([]uint16, len(b)/2)
		for j := range units {
			units[j] = binary.NativeEndian.Uint16(b[2*j:])
		}
		list = append(list, string(utf16.Decode(units)))
	}
	return list
}

func (p Parameters) string(i uint32) string {
	if all := p.strings(i); len(all) > 0 {
		return all[0]
	}
	return ""
}

// message decodes a v0 API message as its v1 equivalent, which has the same field numbers. Missing required fields are
// detected when the message is sent.
func message[M proto.Message](p Parameters, i uint32, m M) (M, error) {
	return m, proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(p.bytes(i), m)
}

// messages decodes a collection of messages.
func messages[E any, M interface {
	*E
	proto.Message
}](p Parameters, i uint32) (list []M, err error) {
	for _, b := range p[i] {
		m := M(new(E))
		if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(b, m); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

// callback is an encoded call to a method of the framework. See callback in java.c.
type callback struct {
	field, holder string // the Java driver's field that holds the framework object, and the field's type
	method, as    string // the name of the method to call, and the Java type of its driver parameter
	signature     string
	items         []byte
	err           error
}

func (c *callback) add(kind byte, data []byte) {
	c.items = binary.NativeEndian.AppendUint32(c.items, uint32(kind))
	c.items = binary.NativeEndian.AppendUint32(c.items, uint32(len(data)))
	c.items = append(c.items, data...)
}

func (c *callback) marshal(kind byte, m proto.Message) {
	b, err := proto.MarshalOptions{AllowPartial: true}.Marshal(m)
	if err != nil {
		c.err = err
	}
	c.add(kind, b)
}

// message adds a protobuf parameter of the given Java class, such as org.apache.mesos.Protos$Offer.
func (c *callback) message(class string, m proto.Message) *callback {
	c.signature += typeDescriptor(class)
	c.add('c', []byte(class))
	c.marshal('m', m)
	return c
}

func (c *callback) bytes(b []byte) *callback {
	c.signature += "[B"
	c.add('b', b)
	return c
}

func (c *callback) int(i int32) *callback {
	c.signature += "I"
	c.add('i', binary.NativeEndian.AppendUint32(nil, uint32(i)))
	return c
}

func (c *callback) string(s string) *callback {
	c.signature += "Ljava/lang/String;"
	c.add('s', encodeUTF16(s))
	return c
}

// encodeUTF16 encodes s as UTF-16 in native byte order, as JNI expects.
func encodeUTF16(s string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(s)) {
		b = binary.NativeEndian.AppendUint16(b, unit)
	}
	return b
}

// list adds a java.util.List of messages of the given class.
func list[M proto.Message](c *callback, class string, all []M) *callback {
	c.signature += "Ljava/util/List;"
	c.add('c', []byte(class))
	c.add('l', nil)
	for _, m := range all {
		c.marshal('e', m)
	}
	return c
}

// block encodes the callback for the C code.
func (c *callback) block() []byte {
	head := callback{}
	head.add('=', []byte(c.field+"\x00"+typeDescriptor(c.holder)+"\x00"+c.method+"\x00("+typeDescriptor(c.as)+c.signature+")V\x00"))
	return append(head.items, c.items...)
}

// typeDescriptor returns the JVM's type descriptor for a class name, as used in method signatures.
func typeDescriptor(class string) string {
	b := []byte("L" + class + ";")
	for i := range b {
		if b[i] == '.' {
			b[i] = '/'
		}
	}
	return string(b)
}
