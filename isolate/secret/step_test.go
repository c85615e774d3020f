package secret

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/offers/mesos"
)

// node is a Step whose leader serves the versions "pw" and "tree" until it goes offline.
type node struct {
	Step
	t       *testing.T
	dir     string
	fetches int
	offline bool
}

func newNode(t *testing.T) *node {
	n := &node{t: t, dir: filepath.Join(t.TempDir(), "secrets")}
	n.restart()
	return n
}

func (n *node) restart() {
	n.Step = Step{Dir: kept(n.t), Cache: NewCache(n.dir)}
	err := n.Cache.Connect([]byte("node key"), func(_ context.Context, g Grant) ([]isolate.File, error) {
		if n.fetches++; n.offline {
			return nil, errors.New("no leader")
		}
		return map[string][]isolate.File{"pw": {{Data: []byte("marker\n")}}, "tree": {{Path: "a"}, {Path: "b", Mode: 0o755}}}[g.ID], nil
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) prepare(spec isolate.Spec, grants ...Grant) (isolate.Spec, error) {
	if len(grants) > 0 {
		var err error
		if spec.SecretGrants, err = json.Marshal(grants); err != nil {
			n.t.Fatal(err)
		}
	}
	err := n.Prepare(n.t.Context(), &spec)
	return spec, err
}

func withVariable(id isolate.ID, name string) isolate.Spec {
	return isolate.Spec{ID: id, Command: &mesos.CommandInfo{Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("PW"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: reference(name, "")},
	}}}}
}

func (n *node) wantPassword(spec isolate.Spec, grants ...Grant) {
	n.t.Helper()
	spec, err := n.prepare(spec, grants...)
	if err != nil || !slices.Equal(spec.Env, []string{"PW=marker"}) || !slices.Equal(spec.PrivateEnv, []string{"PW"}) {
		n.t.Errorf("container %s got %q (private: %q), %v", spec.ID, spec.Env, spec.PrivateEnv, err)
	}
}

func TestCopyIsEncryptedSharedAndRemovedWithItsLastContainer(t *testing.T) {
	n, g := newNode(t), Grant{Name: "/pw", ID: "pw"}
	n.wantPassword(withVariable("a", "/pw"), g)
	stored, err := os.ReadFile(filepath.Join(n.dir, "a", "pw"))
	if err != nil || bytes.Contains(stored, []byte("marker")) || bytes.Contains(stored, []byte("bWFya2Vy")) {
		t.Errorf("the stored copy is %q, %v", stored, err)
	}
	n.offline = true
	n.restart()
	n.wantPassword(withVariable("a", "/pw"), g)
	n.wantPassword(withVariable("b", "/pw"), g)
	if err := n.Cleanup(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	n.wantPassword(isolate.Spec{ID: "check", Parent: "b", Debug: true})
	if err := n.Cleanup(t.Context(), "b"); err != nil {
		t.Fatal(err)
	}
	if left, err := n.List(); err != nil || len(left) > 0 || n.fetches != 1 {
		t.Errorf("got containers %q, %v after %d fetches; want none after 1", left, err, n.fetches)
	}
}

func TestContainerCannotUseAnotherContainersGrant(t *testing.T) {
	n := newNode(t)
	n.wantPassword(withVariable("a", "/pw"), Grant{Name: "/pw", ID: "pw"})
	if spec, err := n.prepare(withVariable("b", "/pw")); !errors.Is(err, isolate.ErrStart) {
		t.Errorf("got %q, %v", spec.Env, err)
	}
	nested := withVariable("a.c", "/pw")
	nested.Parent = "a"
	n.wantPassword(nested)
}

func TestDeniedPlainNameFallsBackToSecretDir(t *testing.T) {
	n := newNode(t)
	spec, err := n.prepare(withVariable("a", "token"), Grant{Name: "token", Denied: "out of scope", SecretDir: true})
	if err != nil || !slices.Equal(spec.Env, []string{"PW=abc"}) {
		t.Errorf("got %q, %v", spec.Env, err)
	}
	_, err = n.prepare(withVariable("b", "other"), Grant{Name: "other", Denied: "out of scope", SecretDir: true})
	if err == nil || !strings.Contains(err.Error(), "environment variable PW: out of scope") {
		t.Errorf("got %v", err)
	}
}

func TestVolumesAndPullCredentialsAreResolved(t *testing.T) {
	image := &mesos.Image{Docker: &mesos.Image_Docker{Config: reference("/pw", "")}}
	container := &mesos.ContainerInfo{Mesos: &mesos.ContainerInfo_MesosInfo{Image: image}, Volumes: []*mesos.Volume{
		{ContainerPath: new("/etc/a"), Mode: mesos.Volume_RO.Enum(), Source: &mesos.Volume_Source{Secret: reference("config:/a", "")}},
	}}
	spec, err := newNode(t).prepare(isolate.Spec{ID: "a", Container: container},
		Grant{Name: "/pw", ID: "pw"}, Grant{Name: "config:/a", ID: "tree", Config: true, UID: new(70)})
	if err != nil {
		t.Fatal(err)
	}
	if f := spec.SecretFiles["/etc/a"]; *f.UID != 70 || !f.Executable || f.List[0].Mode != 0o444 || f.List[1].Mode != 0o755 {
		t.Errorf("got files %+v", f)
	}
	if got := spec.Container.GetMesos().GetImage().GetDocker().GetConfig().GetValue().GetData(); string(got) != "marker\n" {
		t.Errorf("got credentials %q", got)
	}
	if image.GetDocker().GetConfig().GetValue() != nil {
		t.Error("the value was written into the task's own message, which is checkpointed")
	}
}

func TestContainersThatStartTogetherFetchAVersionOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fetches atomic.Int32
		cache, respond := NewCache(t.TempDir()), make(chan struct{})
		err := cache.Connect([]byte("node key"), func(context.Context, Grant) ([]isolate.File, error) {
			fetches.Add(1)
			<-respond
			return []isolate.File{{Path: "a"}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}

		var starting sync.WaitGroup
		for _, id := range []isolate.ID{"a", "b", "c"} {
			starting.Go(func() {
				if files, err := cache.acquire(t.Context(), id, Grant{ID: "pw"}); len(files) != 1 || err != nil {
					t.Errorf("container %s got %v, %v", id, files, err)
				}
			})
		}
		synctest.Wait()
		close(respond)
		starting.Wait()
		if got := fetches.Load(); got != 1 {
			t.Errorf("got %d fetches, want 1", got)
		}
	})
}

func TestCheckReadsTheManifestOnlyAfterARestart(t *testing.T) {
	n, g := newNode(t), Grant{Name: "/pw", ID: "pw"}
	check := isolate.Spec{ID: "check", Parent: "a", Debug: true}
	n.wantPassword(withVariable("a", "/pw"), g)
	n.restart()
	n.wantPassword(check)

	n.wantPassword(withVariable("a", "/pw"), g)
	if err := os.Remove(filepath.Join(n.dir, "a", manifestFile)); err != nil {
		t.Fatal(err)
	}
	n.wantPassword(check)

	if err := n.Cleanup(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if spec, err := n.prepare(check); err != nil || len(spec.Env) > 0 {
		t.Errorf("the check of a removed container got %q, %v; want no variables", spec.Env, err)
	}
}
