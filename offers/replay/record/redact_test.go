package record

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// notSecret lists the fields that look like secrets but are not.
var notSecret = map[protoreflect.FullName]bool{
	"muster.record.v1.Header.config":                    true,
	"muster.registry.v1.InitCluster.ca_certificate":     true,
	"muster.registry.v1.AdmitMember.token_id":           true,
	"muster.registry.v1.Rotation.ca_certificate":        true,
	"muster.registry.v1.Rotation.handover":              true, // this field and the next five hold signed, public documents
	"muster.registry.v1.Succession.handover":            true,
	"muster.registry.v1.Succession.retirement":          true,
	"muster.registry.v1.RetireAuthority.retirement":     true,
	"muster.registry.v1.Recovery.mandate":               true,
	"muster.registry.v1.IssueAnew.mandate":              true,
	"muster.registry.v1.Entry.key":                      true, // keys hold only the IDs of services and tasks
	"muster.registry.v1.Variable.version":               true,
	"muster.registry.v1.StoreVariable.replaces":         true,
	"muster.protocol.v1.RunTask.executor_secret_grants": true, // useless on any node but the one they were issued to
	"muster.protocol.v1.AgentToMaster.proofs":           true, // likewise; also removed before they reach the master
	"mesos.v1.Label.key":                                true,
	"mesos.v1.Parameter.key":                            true,
	"mesos.v1.Secret.Reference.key":                     true,
	"mesos.v1.UUID.value":                               true,
	"mesos.v1.master.Response.ReadFile.data":            true, // served by the nodes themselves, not by the core
}

var secretLikeName = regexp.MustCompile(`secret|key|token|password|credential`)

// Every bytes field, and every field whose name suggests a secret, must be listed in either secret or notSecret. This
// forces a decision about each new field.
func TestEveryPossibleSecretFieldIsClassified(t *testing.T) {
	found := map[protoreflect.FullName]bool{}
	walk((&Entry{}).ProtoReflect().Descriptor(), map[protoreflect.FullName]bool{}, func(f protoreflect.FieldDescriptor) {
		name := f.FullName()
		found[name] = true
		suspect := f.Kind() == protoreflect.BytesKind || f.Kind() == protoreflect.StringKind && secretLikeName.MatchString(string(f.Name()))
		harmless := f.ContainingMessage().IsMapEntry() || strings.Contains(string(f.Name()), "uuid")
		if suspect && !harmless && !secret[name] && !notSecret[name] {
			t.Errorf("%s is written to recordings unredacted: redact it in redact.go, or list it here as not secret",
				name)
		}
	})
	for _, list := range []map[protoreflect.FullName]bool{secret, notSecret} {
		for name := range list {
			if !found[name] {
				t.Errorf("%s is listed, but cannot occur in a recording", name)
			}
		}
	}
}

// walk calls a function for every field that a message of type d can contain, at any depth.
func walk(d protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool, do func(protoreflect.FieldDescriptor)) {
	if seen[d.FullName()] {
		return
	}
	seen[d.FullName()] = true
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		do(f)
		if f.Message() != nil {
			walk(f.Message(), seen, do)
		}
	}
}

func TestSecretsAreNotRecorded(t *testing.T) {
	const hidden = "hunter2"
	text := proto.String(hidden)
	secret := &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte(hidden)}}
	task := &mesos.TaskInfo{
		Name: new("shown"), TaskId: &mesos.TaskID{Value: new("t")}, Data: []byte(hidden),
		Command: &mesos.CommandInfo{
			Value: text, Arguments: []string{hidden, ""}, Uris: []*mesos.CommandInfo_URI{{Value: text}},
			Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("N"), Value: text}, {Name: new("S"), Secret: secret}}},
		},
		Container: &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Parameters: []*mesos.Parameter{{Key: new("env"), Value: text}}}},
	}
	r := NewRedactor([]byte("salt"))
	for _, m := range []proto.Message{
		task,
		&registry.Op{Op: &registry.Op_InitCluster{InitCluster: &registry.InitCluster{CaKey: []byte(hidden), JoinSecretHash: []byte(hidden)}}},
		&registry.Op{Op: &registry.Op_BeginRotation{BeginRotation: &registry.BeginRotation{Rotation: &registry.Rotation{CaKey: []byte(hidden)}}}},
		&registry.Snapshot{Rotation: &registry.Rotation{CaKey: []byte(hidden)}, Tokens: []*registry.Token{{SecretHash: []byte(hidden)}}},
		&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: &protocol.RunTask{Tasks: []*mesos.TaskInfo{task}}}},
		&protocol.AgentToMaster{Message: &protocol.AgentToMaster_ExecutorMessage{ExecutorMessage: &protocol.ExecutorMessage{Data: []byte(hidden)}}},
		&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{Status: &mesos.TaskStatus{Data: []byte(hidden)}}}},
	} {
		before, _ := proto.MarshalOptions{AllowPartial: true}.Marshal(m)
		got, err := proto.MarshalOptions{AllowPartial: true}.Marshal(r.Redact(m))
		if err != nil || bytes.Contains(got, []byte(hidden)) || len(got) == 0 {
			t.Errorf("%T: %q, %v", m, got, err)
		}
		if after, _ := (proto.MarshalOptions{AllowPartial: true}).Marshal(m); !bytes.Equal(before, after) {
			t.Errorf("%T: the original message was modified", m)
		}
	}
	got := r.Redact(task).(*mesos.TaskInfo)
	if got.GetName() != "shown" || got.GetCommand().GetArguments()[1] != "" || got.GetCommand().GetValue() != got.GetCommand().GetArguments()[0] {
		t.Errorf("redaction must preserve equality, empty values and names: %v", got)
	}
}
