package mesos

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// shape describes how a field is represented in its generated Go struct.
type shape uint8

const (
	shapePointer shape = iota // *T for a scalar or enum; nil means unset
	shapePlain                // T for a proto3 scalar; zero means unset
	shapeBytes                // []byte; nil means unset
	shapeMessage              // *Message; nil means unset
	shapeList                 // []T
	shapeMap                  // map[string]T
	shapeOneof                // interface that holds a pointer to a wrapper struct
)

// plan holds the field metadata that the encoders and decoders need for one message type. It is built once, by
// reflection.
type plan struct {
	fields   []*field          // in declaration order, which is also the output order
	byName   map[string]*field // fields by proto name
	byNumber []*field          // message-typed fields, sorted by field number
	duration bool              // the type is google.protobuf.Duration, which also has a text form
}

// field describes how to encode and decode one field of a message.
type field struct {
	name     string
	key      string // the encoded JSON key, such as `"name":`
	index    int    // index of the field in the Go struct
	number   protoreflect.FieldNumber
	kind     protoreflect.Kind
	shape    shape
	required bool
	unset    string       // JSON to emit when the field is unset: its explicit default, or ""
	enum     *enum        // names and numbers, if the field is an enum
	inner    reflect.Type // struct type of the message, if the field holds messages
	wrapper  reflect.Type // wrapper struct type, if the field is a member of a oneof

	plan atomic.Pointer[plan] // encoding plan for the inner type, built on first use
}

// enum maps the names of an enum to its numbers and back.
type enum struct {
	byNumber map[int32]string // the names are JSON-quoted
	byName   map[string]int32
}

// plans caches the plans built so far. The map is copied on write, so readers never block.
var plans atomic.Pointer[map[reflect.Type]*plan]

// planOf returns the encoding plan for a generated struct type. Plans for nested message types are built lazily. This
// shortens the startup of a client, which uses only about a tenth of the types that a response can contain.
func planOf(t reflect.Type) (*plan, error) {
	if known := plans.Load(); known != nil && (*known)[t] != nil {
		return (*known)[t], nil
	}
	m, ok := reflect.New(t).Interface().(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%s is not a generated message", t)
	}
	desc := m.ProtoReflect().Descriptor()
	p := &plan{byName: map[string]*field{}, duration: desc.FullName() == "google.protobuf.Duration"}
	fields := desc.Fields()
	for i := range fields.Len() {
		f, err := newField(t, m.ProtoReflect(), fields.Get(i))
		if err != nil {
			return nil, fmt.Errorf("message %s: %w", desc.FullName(), err)
		}
		p.fields = append(p.fields, f)
		p.byName[f.name] = f
		if f.inner != nil {
			p.byNumber = append(p.byNumber, f)
		}
	}
	slices.SortFunc(p.byNumber, func(a, b *field) int { return int(a.number) - int(b.number) })
	for {
		old := plans.Load()
		next := map[reflect.Type]*plan{t: p}
		if old != nil {
			maps.Copy(next, *old) // if another goroutine stored a plan for t first, keep the stored plan
		}
		if plans.CompareAndSwap(old, &next) {
			return next[t], nil
		}
	}
}

// message returns the plan for the field's message type.
func (f *field) message() *plan {
	if p := f.plan.Load(); p != nil {
		return p
	}
	return f.makePlan()
}

// makePlan builds and caches the plan for the field's message type. It panics if the type has an unsupported field.
// This cannot happen in production, because a test builds the plans of all generated messages.
func (f *field) makePlan() *plan {
	p, err := planOf(f.inner)
	if err != nil {
		panic(err)
	}
	f.plan.Store(p)
	return p
}

func newField(t reflect.Type, m protoreflect.Message, fd protoreflect.FieldDescriptor) (*field, error) {
	name := string(fd.Name())
	f := &field{
		name:     name,
		key:      `"` + name + `":`,
		number:   fd.Number(),
		kind:     fd.Kind(),
		required: fd.Cardinality() == protoreflect.Required,
		unset:    unsetText(fd),
	}
	var err error
	if f.index, err = structField(t, fd); err != nil {
		return nil, err
	}
	value := t.Field(f.index).Type
	if f.shape, err = shapeOf(fd, value); err != nil {
		return nil, err
	}
	described := fd
	switch f.shape {
	case shapeOneof:
		// Create a sample message with this oneof member set, because that is the only way to obtain the member's
		// wrapper type.
		sample := m.New()
		sample.Set(fd, sample.NewField(fd))
		f.wrapper = reflect.ValueOf(sample.Interface()).Elem().Field(f.index).Elem().Type().Elem()
		value = f.wrapper.Field(0).Type
	case shapeList:
		value = value.Elem()
	case shapeMap:
		value, described = value.Elem(), fd.MapValue()
		f.kind = described.Kind()
	}
	switch f.kind {
	case protoreflect.EnumKind:
		f.enum = enumOf(described.Enum())
	case protoreflect.MessageKind:
		f.inner = value.Elem()
	}
	return f, nil
}

// structField finds the Go struct field for a proto field, using the struct tags that protoc-gen-go generates.
func structField(t reflect.Type, fd protoreflect.FieldDescriptor) (int, error) {
	oneof := fd.ContainingOneof()
	for i := range t.NumField() {
		tag := t.Field(i).Tag
		if oneof != nil && !oneof.IsSynthetic() {
			if tag.Get("protobuf_oneof") == string(oneof.Name()) {
				return i, nil
			}
			continue
		}
		if parts := strings.Split(tag.Get("protobuf"), ","); len(parts) > 1 && parts[1] == strconv.Itoa(int(fd.Number())) {
			return i, nil
		}
	}
	return 0, fmt.Errorf("field %s: not found in %s", fd.Name(), t)
}

func shapeOf(fd protoreflect.FieldDescriptor, t reflect.Type) (shape, error) {
	switch {
	case fd.IsMap():
		if fd.MapKey().Kind() != protoreflect.StringKind {
			return 0, fmt.Errorf("field %s: only maps with string keys are supported", fd.Name())
		}
		return shapeMap, nil
	case fd.IsList():
		return shapeList, nil
	case fd.ContainingOneof() != nil && !fd.ContainingOneof().IsSynthetic():
		return shapeOneof, nil
	case fd.Kind() == protoreflect.GroupKind:
		return 0, fmt.Errorf("field %s: groups are not supported", fd.Name())
	case fd.Kind() == protoreflect.MessageKind:
		return shapeMessage, nil
	case fd.Kind() == protoreflect.BytesKind:
		return shapeBytes, nil
	case t.Kind() == reflect.Pointer:
		return shapePointer, nil
	default:
		return shapePlain, nil
	}
}

// unsetText returns the JSON of a field's explicit default. Mesos emits the default for an unset field unless the field
// is deprecated.
// Mesos: 3rdparty/stout/include/stout/protobuf.hpp, json.
func unsetText(fd protoreflect.FieldDescriptor) string {
	if !fd.HasDefault() || fd.Cardinality() == protoreflect.Repeated {
		return ""
	}
	if options, _ := fd.Options().(*descriptorpb.FieldOptions); options.GetDeprecated() {
		return ""
	}
	value := fd.Default()
	switch fd.Kind() {
	case protoreflect.EnumKind:
		return string(appendString(nil, string(fd.DefaultEnumValue().Name())))
	case protoreflect.StringKind:
		return string(appendString(nil, value.String()))
	case protoreflect.BytesKind:
		return string(appendBytes(nil, value.Bytes()))
	case protoreflect.DoubleKind, protoreflect.FloatKind:
		return string(AppendFloat(nil, value.Float()))
	default:
		return value.String()
	}
}

func enumOf(desc protoreflect.EnumDescriptor) *enum {
	e := &enum{byNumber: map[int32]string{}, byName: map[string]int32{}}
	values := desc.Values()
	for i := range values.Len() {
		v := values.Get(i)
		e.byName[string(v.Name())] = int32(v.Number())
		if _, alias := e.byNumber[int32(v.Number())]; !alias {
			e.byNumber[int32(v.Number())] = string(appendString(nil, string(v.Name())))
		}
	}
	return e
}

// names returns the message's sorted field names, for use in error messages.
func (p *plan) names() string { return strings.Join(slices.Sorted(maps.Keys(p.byName)), ", ") }
