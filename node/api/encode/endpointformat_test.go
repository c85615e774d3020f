package encode

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// withEveryField fills in every field of m and adds an unknown field. Each list gets two elements. Resources therefore
// have two reservations, which keeps the conversion to the endpoint format from changing them.
func withEveryField[M proto.Message](m M) M {
	to := m.ProtoReflect()
	fields := to.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !f.IsList() {
			to.Set(f, to.NewField(f))
			continue
		}
		for list := to.Mutable(f).List(); list.Len() < 2; {
			element := list.NewElement()
			if nested, ok := element.Interface().(protoreflect.Message); ok {
				if r, ok := nested.Interface().(*mesos.Resource); ok {
					withEveryField(r)
				}
			}
			list.Append(element)
		}
	}
	to.SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9999, protowire.VarintType), 1))
	return m
}

func TestEndpointFormsKeepEveryField(t *testing.T) {
	if want := withEveryField(&master.Response_GetAgents_Agent{}); !proto.Equal(AgentForm()(want), want) {
		t.Errorf("got %v\nwant %v", AgentForm()(want), want)
	}
	if want := withEveryField(&master.Response_GetFrameworks_Framework{}); !proto.Equal(FrameworkForm(want), want) {
		t.Errorf("got %v\nwant %v", FrameworkForm(want), want)
	}
}
