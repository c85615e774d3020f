package mesos

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
)

// ErrMissingRequired marks a message that lacks required fields.
//
//lint:ignore ST1005 this is the text that Mesos's clients know
var ErrMissingRequired = errors.New("Missing required fields")

// maxMissing limits the number of missing fields named in one error, so that a small request cannot cause a large
// response.
const maxMissing = 32

// CheckRequired returns nil if all required fields of m and of its nested messages are set. Otherwise it returns an
// error that lists the missing fields, such as "Missing required fields: subscribe.framework_info.user". A required
// enum field counts as missing if its number is not defined in the enum.
func CheckRequired(m proto.Message) error {
	p, v, err := reflectMessage(m)
	if err != nil {
		return fmt.Errorf("check required fields: %w", err)
	}
	return check(p, v, false)
}

// check implements CheckRequired. If clean is true, it also clears each optional enum field whose number is not defined
// in the enum.
func check(p *plan, v reflect.Value, clean bool) error {
	c := missing{clean: clean}
	c.message(p, v)
	if len(c.paths) == 0 {
		return nil
	}
	text := strings.Join(c.paths[:min(len(c.paths), maxMissing)], ", ")
	if len(c.paths) > maxMissing {
		text += ", ..."
	}
	return fmt.Errorf("%w: %s", ErrMissingRequired, text)
}

// missing collects the paths of unset required fields. It lists a message's own fields first. The fields of nested
// messages follow, in order of field number.
type missing struct {
	paths []string
	clean bool
}

func (c *missing) full() bool { return len(c.paths) > maxMissing }

func (c *missing) message(p *plan, v reflect.Value) {
	for _, f := range p.fields {
		switch {
		case f.required:
			if !v.IsValid() || !f.isSet(v.Field(f.index)) {
				c.paths = append(c.paths, f.name)
			}
		case c.clean && f.enum != nil && v.IsValid():
			f.dropUnnamed(v.Field(f.index))
		}
	}
	if !v.IsValid() {
		return
	}
	for _, f := range p.byNumber {
		if c.full() {
			return
		}
		c.field(f, v.Field(f.index))
	}
}

func (c *missing) field(f *field, v reflect.Value) {
	switch f.shape {
	case shapeList:
		for i := 0; i < v.Len() && !c.full(); i++ {
			if n := c.checkNested(f, v.Index(i)); n < len(c.paths) {
				c.prefix(n, f.name+"["+strconv.Itoa(i)+"].")
			}
		}
	case shapeMap:
		for _, key := range sortedKeys(v) {
			if n := c.checkNested(f, v.MapIndex(key)); n < len(c.paths) {
				c.prefix(n, f.name+"["+key.String()+"].")
			}
		}
	default:
		if f.shape == shapeOneof {
			if !f.holds(v) {
				return
			}
			v = v.Elem().Elem().Field(0)
		}
		if v.IsNil() {
			return
		}
		if n := c.checkNested(f, v); n < len(c.paths) {
			c.prefix(n, f.name+".")
		}
	}
}

// checkNested collects the missing fields of a nested message. It returns the index of the first path that it added to
// the list.
func (c *missing) checkNested(f *field, v reflect.Value) int {
	n := len(c.paths)
	c.message(f.message(), v.Elem())
	return n
}

func (c *missing) prefix(from int, prefix string) {
	for i := from; i < len(c.paths); i++ {
		c.paths[i] = prefix + c.paths[i]
	}
}

func (f *field) isSet(v reflect.Value) bool {
	if v.IsNil() {
		return false
	}
	return f.enum == nil || f.named(v.Elem())
}
