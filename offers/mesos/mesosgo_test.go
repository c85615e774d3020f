package mesos_test

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"testing"

	lib "github.com/mesos/mesos-go/api/v1/lib"
	libagent "github.com/mesos/mesos-go/api/v1/lib/agent"
	libexecutor "github.com/mesos/mesos-go/api/v1/lib/executor"
	libmaintenance "github.com/mesos/mesos-go/api/v1/lib/maintenance"
	libmaster "github.com/mesos/mesos-go/api/v1/lib/master"
	libquota "github.com/mesos/mesos-go/api/v1/lib/quota"
	libscheduler "github.com/mesos/mesos-go/api/v1/lib/scheduler"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"

	"muster/offers/mesos"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/executor"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/mesos/scheduler"
)

// theirs is the interface of messages from the mesos-go library.
type theirs interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// twin is a message type that exists in both muster and mesos-go.
type twin struct {
	ours   func() proto.Message
	theirs func() theirs
	random func(r *rand.Rand) theirs
}

func twins() map[string]twin {
	return map[string]twin{
		"scheduler.Call":  pair[scheduler.Call](func() theirs { return &libscheduler.Call{} }, func(r *rand.Rand) theirs { return libscheduler.NewPopulatedCall(r, false) }),
		"scheduler.Event": pair[scheduler.Event](func() theirs { return &libscheduler.Event{} }, func(r *rand.Rand) theirs { return libscheduler.NewPopulatedEvent(r, false) }),
		"executor.Call":   pair[executor.Call](func() theirs { return &libexecutor.Call{} }, func(r *rand.Rand) theirs { return libexecutor.NewPopulatedCall(r, false) }),
		"executor.Event":  pair[executor.Event](func() theirs { return &libexecutor.Event{} }, func(r *rand.Rand) theirs { return libexecutor.NewPopulatedEvent(r, false) }),
		"master.Call":     pair[master.Call](func() theirs { return &libmaster.Call{} }, func(r *rand.Rand) theirs { return libmaster.NewPopulatedCall(r, false) }),
		"master.Response": pair[master.Response](func() theirs { return &libmaster.Response{} }, func(r *rand.Rand) theirs { return libmaster.NewPopulatedResponse(r, false) }),
		"master.Event":    pair[master.Event](func() theirs { return &libmaster.Event{} }, func(r *rand.Rand) theirs { return libmaster.NewPopulatedEvent(r, false) }),
		"agent.Call":      pair[agent.Call](func() theirs { return &libagent.Call{} }, func(r *rand.Rand) theirs { return libagent.NewPopulatedCall(r, false) }),
		"agent.Response":  pair[agent.Response](func() theirs { return &libagent.Response{} }, func(r *rand.Rand) theirs { return libagent.NewPopulatedResponse(r, false) }),
		"agent.ProcessIO": pair[agent.ProcessIO](func() theirs { return &libagent.ProcessIO{} }, func(r *rand.Rand) theirs { return libagent.NewPopulatedProcessIO(r, false) }),
		"quota.Status":    pair[quota.QuotaStatus](func() theirs { return &libquota.QuotaStatus{} }, func(r *rand.Rand) theirs { return libquota.NewPopulatedQuotaStatus(r, false) }),
		"maintenance":     pair[maintenance.ClusterStatus](func() theirs { return &libmaintenance.ClusterStatus{} }, func(r *rand.Rand) theirs { return libmaintenance.NewPopulatedClusterStatus(r, false) }),
		"Offer":           pair[mesos.Offer](func() theirs { return &lib.Offer{} }, func(r *rand.Rand) theirs { return lib.NewPopulatedOffer(r, false) }),
		"TaskInfo":        pair[mesos.TaskInfo](func() theirs { return &lib.TaskInfo{} }, func(r *rand.Rand) theirs { return lib.NewPopulatedTaskInfo(r, false) }),
		"ResourceUsage":   pair[mesos.ResourceUsage](func() theirs { return &lib.ResourceUsage{} }, func(r *rand.Rand) theirs { return lib.NewPopulatedResourceUsage(r, false) }),
	}
}

func pair[M any, P interface {
	*M
	proto.Message
}](theirs func() theirs, random func(*rand.Rand) theirs) twin {
	return twin{ours: func() proto.Message { return P(new(M)) }, theirs: theirs, random: random}
}

// TestMesosGoAndMusterReadEachOther converts random mesos-go messages to muster's types and back, through both JSON and
// protobuf, and checks that they are unchanged.
func TestMesosGoAndMusterReadEachOther(t *testing.T) {
	rounds := 5
	if testing.Short() {
		rounds = 3
	}
	for name, tw := range twins() {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewSource(1))
			for range rounds {
				if err := tw.roundTrip(r); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func (tw twin) roundTrip(r *rand.Rand) error {
	original, want, err := tw.both(r)
	if err != nil {
		return err
	}

	text, err := json.Marshal(original)
	if err != nil {
		return fmt.Errorf("mesos-go failed to encode JSON: %w", err)
	}
	got := tw.ours()
	if err := mesos.UnmarshalJSON(text, got); err != nil {
		return fmt.Errorf("failed to decode the JSON from mesos-go: %w\n%s", err, text)
	}
	if err := equal(want, got); err != nil {
		return fmt.Errorf("the JSON from mesos-go decoded to a different message: %w\n%s", err, text)
	}

	back := tw.theirs()
	if text, err = mesos.MarshalJSON(want); err != nil {
		return err
	}
	if err := json.Unmarshal(text, back); err != nil {
		return fmt.Errorf("mesos-go failed to decode our JSON: %w\n%s", err, text)
	}
	if err := tw.same(back, want); err != nil {
		return fmt.Errorf("mesos-go decoded our JSON to a different message: %w\n%s", err, text)
	}

	back = tw.theirs()
	wire, err := proto.Marshal(want)
	if err != nil {
		return err
	}
	if err := back.Unmarshal(wire); err != nil {
		return fmt.Errorf("mesos-go failed to decode our protobuf: %w", err)
	}
	if err := tw.same(back, want); err != nil {
		return fmt.Errorf("mesos-go decoded our protobuf to a different message: %w", err)
	}
	return nil
}

// both generates a random mesos-go message. It returns that message and its equivalent in muster's types, converted
// through protobuf.
func (tw twin) both(r *rand.Rand) (theirs, proto.Message, error) {
	original := tw.random(r)
	wire, err := original.Marshal()
	if err != nil {
		return nil, nil, fmt.Errorf("mesos-go failed to encode protobuf: %w", err)
	}
	want, err := tw.decode(wire)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to decode the protobuf from mesos-go: %w", err)
	}
	// Fill in empty byte fields, because mesos-go's JSON encoding drops them even if they are required.
	fillEmptyBytes(want.ProtoReflect())
	if wire, err = proto.Marshal(want); err != nil {
		return nil, nil, err
	}
	original = tw.theirs()
	return original, want, original.Unmarshal(wire)
}

func fillEmptyBytes(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if fd.Kind() == protoreflect.BytesKind && m.Has(fd) && len(m.Get(fd).Bytes()) == 0 {
			m.Set(fd, protoreflect.ValueOfBytes([]byte{1}))
		}
	}
	messages(m, fillEmptyBytes)
}

// decode parses protobuf written by mesos-go and checks that it has no unknown fields.
func (tw twin) decode(wire []byte) (proto.Message, error) {
	m := tw.ours()
	if err := proto.Unmarshal(wire, m); err != nil {
		return nil, err
	}
	if err := mesos.CheckRequired(m); err != nil {
		return nil, err
	}
	return m, unknown(m.ProtoReflect())
}

func (tw twin) same(their theirs, want proto.Message) error {
	wire, err := their.Marshal()
	if err != nil {
		return err
	}
	got, err := tw.decode(wire)
	if err != nil {
		return err
	}
	return equal(want, got)
}

// equal returns an error if two messages differ. Computing the diff is slow, so it is done only for unequal messages.
func equal(want, got proto.Message) error {
	want, got = normal(want), normal(got)
	if proto.Equal(want, got) {
		return nil
	}
	return fmt.Errorf("differs: %s", cmp.Diff(want, got, protocmp.Transform()))
}

// unknown returns an error if m or a nested message has unknown fields.
func unknown(m protoreflect.Message) (err error) {
	if len(m.GetUnknown()) > 0 {
		return fmt.Errorf("%s has unknown fields %x", m.Descriptor().FullName(), m.GetUnknown())
	}
	messages(m, func(inner protoreflect.Message) {
		if err == nil {
			err = unknown(inner)
		}
	})
	return err
}

// messages calls a function for every message that is a direct child of m.
func messages(m protoreflect.Message, do func(protoreflect.Message)) {
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case fd.IsMap() && fd.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				do(v.Message())
				return true
			})
		case fd.IsList() && fd.Message() != nil:
			for i := range v.List().Len() {
				do(v.List().Get(i).Message())
			}
		case fd.Message() != nil && !fd.IsMap():
			do(v.Message())
		}
		return true
	})
}

// normal returns a copy of m with every explicit default filled in. This makes messages comparable, because Mesos's
// JSON does not distinguish an unset field from a field that is set to its default.
func normal(m proto.Message) proto.Message {
	m = proto.Clone(m)
	fillDefaults(m.ProtoReflect())
	return m
}

func fillDefaults(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if fd := fields.Get(i); fd.HasDefault() && !m.Has(fd) {
			m.Set(fd, fd.Default())
		}
	}
	messages(m, fillDefaults)
}
