package mesos

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func TestToldRemovesSecretValues(t *testing.T) {
	secret := func() *Secret {
		return &Secret{Type: Secret_VALUE.Enum(), Value: &Secret_Value{Data: []byte("s3cret")}}
	}
	image := func() *Image {
		return &Image{Type: Image_DOCKER.Enum(), Docker: &Image_Docker{Name: new("x"), Config: secret()}}
	}
	c := &ContainerInfo{Type: ContainerInfo_MESOS.Enum(), Mesos: &ContainerInfo_MesosInfo{Image: image()}, Volumes: []*Volume{
		{Mode: Volume_RO.Enum(), ContainerPath: new("a"), Image: image()},
		{Mode: Volume_RO.Enum(), ContainerPath: new("b"), Source: &Volume_Source{Type: Volume_Source_SECRET.Enum(), Secret: secret()}},
	}}
	before := proto.CloneOf(c)
	reported, err := MarshalJSON(c.Told())
	if err != nil || strings.Contains(string(reported), "czNjcmV0") || strings.Contains(string(reported), "s3cret") || !strings.Contains(string(reported), `"x"`) {
		t.Errorf("told %s, %v", reported, err)
	}
	if !proto.Equal(c, before) {
		t.Errorf("changed: %v", c)
	}
	command := &CommandInfo{Value: new("x"), Environment: &Environment{Variables: []*Environment_Variable{
		{Name: new("A"), Type: Environment_Variable_SECRET.Enum(), Secret: secret()}, {Name: new("B"), Value: new("plain")},
	}}}
	executor := &ExecutorInfo{ExecutorId: &ExecutorID{Value: new("e")}, Command: command, Container: c}
	health := &HealthCheck{Type: HealthCheck_COMMAND.Enum(), Command: command}
	for _, m := range []struct{ all, told proto.Message }{{executor, executor.Told()}, {health, health.Told()}} {
		reported, err := MarshalJSON(m.told)
		if err != nil || strings.Contains(string(reported), "czNjcmV0") || !strings.Contains(string(reported), `"plain"`) {
			t.Errorf("told %s, %v", reported, err)
		}
		if text, _ := MarshalJSON(m.all); !strings.Contains(string(text), "czNjcmV0") {
			t.Errorf("changed: %s", text)
		}
	}
	for _, plain := range []*ContainerInfo{nil, {Type: ContainerInfo_MESOS.Enum()}} {
		if plain.Told() != plain {
			t.Errorf("%v was copied although it has no secrets", plain)
		}
	}
}
