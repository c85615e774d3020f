package kubernetes

import (
	"testing"

	"muster/node/frameworks/kubernetes/protocol"
	"muster/node/frameworks/kubernetes/spec"
	"muster/offers/mesos"
)

func TestMirrorChangeReplacesOnlyNodesThatCannotReload(t *testing.T) {
	mirrors := map[string]string{"*": "http://mirror.test"}
	s, err := New(spec.Cluster{RegistryMirrors: mirrors}, "store", [32]byte{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Name: "n", state: mesos.TaskState_TASK_RUNNING, Executor: executorInfo{&mesos.ExecutorInfo{}}}
	s.nodes["n"] = n
	for i, step := range []struct {
		message           protocol.Message
		outdated, sending bool
	}{
		{protocol.Message{CertificateRequest: &protocol.CertificateRequest{}}, true, false},
		{protocol.Message{CertificateRequest: &protocol.CertificateRequest{ReloadsMirrors: true}}, false, true},
		{protocol.Message{Mirrors: &protocol.Mirrors{}}, false, true},
		{protocol.Message{Mirrors: &protocol.Mirrors{URLs: mirrors}}, false, false},
	} {
		s.observeMirrors(n, step.message)
		s.begin(s.now.Add(retryInterval))
		s.syncMirrors()
		if sending := !s.deadline.IsZero(); s.outdated(n) != step.outdated || sending != step.sending {
			t.Errorf("step %d: outdated is %t, sending is %t", i, s.outdated(n), sending)
		}
	}
}
