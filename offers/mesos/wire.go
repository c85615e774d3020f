package mesos

import (
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
)

// maxDepth limits the nesting depth of messages, in both JSON and protobuf.
const maxDepth = 100

// Unmarshal decodes m from the protobuf wire format and checks its required fields. Unlike proto.Unmarshal, it limits
// the nesting depth to maxDepth, drops unknown fields and reports each missing field by its path. An optional enum
// field with an undefined number is left unset, as in C++ and in UnmarshalJSON.
func Unmarshal(b []byte, m proto.Message) error {
	p, v, err := reflectMessage(m)
	if err != nil {
		return fmt.Errorf("read protobuf: %w", err)
	}
	options := proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true, RecursionLimit: maxDepth}
	if err := options.Unmarshal(b, m); err != nil {
		return fmt.Errorf("read protobuf: %w", err)
	}
	return check(p, v, true)
}

// dropUnnamed clears an enum field whose numeric value is not defined in the enum.
func (f *field) dropUnnamed(v reflect.Value) {
	switch f.shape {
	case shapePointer:
		if !v.IsNil() && !f.named(v.Elem()) {
			v.SetZero()
		}
	case shapeOneof:
		if f.holds(v) && !f.named(v.Elem().Elem().Field(0)) {
			v.SetZero()
		}
	case shapeList:
		kept := 0
		for i := range v.Len() {
			if f.named(v.Index(i)) {
				v.Index(kept).Set(v.Index(i))
				kept++
			}
		}
		v.SetLen(kept)
	}
}

func (f *field) named(v reflect.Value) bool {
	_, named := f.enum.byNumber[int32(v.Int())]
	return named
}
