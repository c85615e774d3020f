package encode

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
)

// Field identifies a field of a protobuf message.
type Field struct {
	Name   string
	Number protowire.Number
}

// FieldOf returns the field of m with the given name.
func FieldOf(m proto.Message, name string) Field {
	return Field{name, m.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name)).Number()}
}

// MessageWriter writes a message part by part. If the state of a large cluster were built as one message, all of it
// would be sized, encoded and copied for every reader.
type MessageWriter interface {
	Message(f Field, fill func()) // writes a message field
	List(f Field, fill func())    // writes a repeated field, which may be empty
	Element(f Field, fill func()) // writes one element of the repeated field f
	Put(b []byte)                 // writes already encoded data, such as the output of Fields, without copying

	Fields(dst []byte, m proto.Message) []byte // appends the encoded fields of m
	Elements(f Field) elementEncoder

	Cache() *Cache
	Body() [][]byte
}

// elementEncoder appends a message as an element of a list. It is not safe for concurrent use.
type elementEncoder func(dst []byte, m proto.Message) []byte

// NewMessageWriter returns a MessageWriter for protobuf or for Mesos's JSON. It caches encoded parts in e.
func NewMessageWriter(protobuf bool, e *Cache) MessageWriter {
	if protobuf {
		return &protobufMessage{kept: e}
	}
	return &jsonMessage{b: []byte{'{'}, PartCache: e}
}

type protobufMessage struct {
	kept   *Cache
	pieces [][]byte
	size   int
}

func (t *protobufMessage) Cache() *Cache  { return t.kept }
func (t *protobufMessage) Body() [][]byte { return t.pieces }

func (t *protobufMessage) Message(f Field, fill func()) {
	at, before := len(t.pieces), t.size
	t.pieces = append(t.pieces, nil)
	fill()
	head := protowire.AppendTag(nil, f.Number, protowire.BytesType)
	t.pieces[at] = protowire.AppendVarint(head, uint64(t.size-before))
	t.size += len(t.pieces[at])
}

func (t *protobufMessage) List(_ Field, fill func())    { fill() }
func (t *protobufMessage) Element(f Field, fill func()) { t.Message(f, fill) }

func (t *protobufMessage) Put(b []byte) {
	t.pieces = join(t.pieces, b)
	t.size += len(b)
}

func (t *protobufMessage) Elements(f Field) elementEncoder {
	return func(dst []byte, m proto.Message) []byte {
		dst = protowire.AppendTag(dst, f.Number, protowire.BytesType)
		dst = protowire.AppendVarint(dst, uint64(proto.Size(m)))
		return must(proto.MarshalOptions{AllowPartial: true, UseCachedSize: true}.MarshalAppend(dst, m))
	}
}

func (t *protobufMessage) Fields(dst []byte, m proto.Message) []byte {
	return must(proto.MarshalOptions{AllowPartial: true}.MarshalAppend(dst, m))
}

type jsonMessage struct{ Writer }

func (t *jsonMessage) Cache() *Cache                { return t.PartCache }
func (t *jsonMessage) Message(f Field, fill func()) { t.Key(f.Name).Object(fill) }
func (t *jsonMessage) List(f Field, fill func())    { t.Key(f.Name).Array(fill) }
func (t *jsonMessage) Element(_ Field, fill func()) { t.Object(fill) }

func (t *jsonMessage) Body() [][]byte {
	t.close('}')
	return t.Chunks()
}

func (t *jsonMessage) Elements(Field) elementEncoder {
	var e mesos.Encoder
	return func(dst []byte, m proto.Message) []byte { return must(e.AppendJSON(append(dst, ','), m)) }
}

// Fields appends the fields of m without the enclosing braces, preceded by a comma.
func (t *jsonMessage) Fields(dst []byte, m proto.Message) []byte {
	start := len(dst)
	dst = must(mesos.AppendJSON(dst, m))
	if len(dst) <= start+len("{}") {
		return dst[:start]
	}
	dst[start] = ','
	return dst[:len(dst)-1]
}

// must panics on error. It is used for internal messages, which can always be encoded.
func must(b []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return b
}

type messagePointer interface {
	comparable
	proto.Message
}

// ListRuns writes a list that the view stores as a sequence of immutable slices. Each element is converted before it is
// encoded. Every encoding goroutine calls newForm once to get its own conversion function.
func ListRuns[M messagePointer](t MessageWriter, f Field, lists iter.Seq[[]M], newForm func() func(M) M) {
	t.List(f, func() {
		for part := range partsOf(t.Cache(), lists, func() elementFunc[M] {
			one, form := t.Elements(f), newForm()
			return func(dst []byte, m M) []byte { return one(dst, form(m)) }
		}) {
			t.Put(part)
		}
	})
}

// AsIs is a conversion for ListRuns that returns each element unchanged.
func AsIs[M proto.Message]() func(M) M { return func(m M) M { return m } }

// ListEach writes a list of messages, and caches each one separately.
func ListEach[M proto.Message](t MessageWriter, f Field, list []M) {
	t.List(f, func() {
		one := t.Elements(f)
		for _, m := range list {
			t.Put(t.Cache().Part(m, func(dst []byte) []byte { return one(dst, m) }))
		}
	})
}
