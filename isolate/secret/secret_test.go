package secret

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/isolate"
	"muster/offers/mesos"
)

func reference(name, key string) *mesos.Secret {
	s := &mesos.Secret{Type: mesos.Secret_REFERENCE.Enum(), Reference: &mesos.Secret_Reference{Name: &name}}
	if key != "" {
		s.Reference.Key = &key
	}
	return s
}

func kept(t *testing.T) Dir {
	dir := t.TempDir()
	for name, text := range map[string]string{"db/password": "hunter2", "token": "abc", "saved": "hunter2\n", "pem": "BEGIN\r\nEND\r\n", "binary": "a\x00b", "../outside": "no"} {
		path := filepath.Join(dir, "secrets", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Dir(filepath.Join(dir, "secrets"))
}

func TestSecretsAreFoundByNameAndKey(t *testing.T) {
	d := kept(t)
	for _, c := range []struct {
		from Dir
		s    *mesos.Secret
		want string
		why  string
	}{
		{d, reference("db", "password"), "hunter2", ""},
		{d, reference("token", ""), "abc", ""},
		{d, &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("own")}}, "own", ""},
		{"", reference("token", ""), "", "no secret_dir"},
		{d, reference("db", ""), "", "a key is missing"},
		{d, reference("db", "user"), "", "not in this node's secret_dir"},
		{d, reference("..", "outside"), "", "cannot be resolved"},
		{d, &mesos.Secret{}, "", "must have a value"},
	} {
		got, err := c.from.Value(c.s)
		if string(got) != c.want || (err == nil) != (c.why == "") || err != nil && !strings.Contains(err.Error(), c.why) {
			t.Errorf("%v: %q, %v; want %q, %s", c.s, got, err, c.want, c.why)
		}
	}
}

func TestVariablesMayReferToSecrets(t *testing.T) {
	variable := func(name string, s *mesos.Secret) *mesos.Environment_Variable {
		return &mesos.Environment_Variable{Name: &name, Type: mesos.Environment_Variable_SECRET.Enum(), Secret: s}
	}
	plain := &mesos.Environment_Variable{Name: new("A"), Value: new("1")}
	spec := &isolate.Spec{Env: []string{"A=1"}, Command: &mesos.CommandInfo{Environment: &mesos.Environment{
		Variables: []*mesos.Environment_Variable{plain, variable("PASSWORD", reference("db", "password"))}}}}
	s := Step{Dir: kept(t)}
	if err := s.Prepare(t.Context(), spec); err != nil || !slices.Equal(spec.Env, []string{"A=1", "PASSWORD=hunter2"}) {
		t.Errorf("environment %q, %v", spec.Env, err)
	}
	for name, want := range map[string]string{"saved": "V=hunter2", "pem": "V=BEGIN\r\nEND"} {
		spec := &isolate.Spec{Command: &mesos.CommandInfo{Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{variable("V", reference(name, ""))}}}}
		if err := s.Prepare(t.Context(), spec); err != nil || !slices.Equal(spec.Env, []string{want}) {
			t.Errorf("%s: environment %q, %v", name, spec.Env, err)
		}
	}
	for _, name := range []string{"binary", "nowhere"} {
		spec.Command.Environment.Variables = []*mesos.Environment_Variable{variable("V", reference(name, ""))}
		if err := s.Prepare(t.Context(), spec); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "variable V") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
