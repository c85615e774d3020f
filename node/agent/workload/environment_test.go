package workload

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"muster/node/agent/checkpoint"
	"muster/node/agent/spec"
	"muster/offers/mesos"
)

func TestExecutorsFindTheNativeLibrary(t *testing.T) {
	const name = "MESOS_NATIVE_JAVA_LIBRARY"
	const own = `command { environment { variables { name: "` + name + `" value: "own" } } }`
	for what, c := range map[string]struct{ executor, operator, want string }{
		"by default":      {want: "/usr/lib/libmesos.so"},
		"operator's path": {operator: "/opt/libmesos.so", want: "/opt/libmesos.so"},
		"executor's path": {executor: own, want: "own"},
		"with an image":   {executor: `container { type: DOCKER docker { image: "x" } }`},
	} {
		info := &mesos.ExecutorInfo{}
		if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(c.executor), info); err != nil {
			t.Fatal(err)
		}
		host := spec.Host{NativeLibrary: "/usr/lib/libmesos.so"}
		if c.operator != "" {
			host.Variables = map[string]string{name: c.operator}
		}
		e := &Executor{Framework: NewFramework("f", &mesos.FrameworkInfo{})}
		e.Launch = &checkpoint.ExecutorLaunch{Info: info}
		env := New(Config{Host: host}).executorEnvironment(e, nil)
		if c.want == "" && slices.Contains(env, name+"="+host.NativeLibrary) ||
			c.want != "" && !slices.Contains(env, name+"="+c.want) {
			t.Errorf("%s: want %q in %q", what, c.want, env)
		}
	}
}
