package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/node/agent"
	"muster/node/client"
	"muster/node/images"
	"muster/node/images/transfer"
	"muster/node/link"
	"muster/node/peers"
	"muster/node/volumes/csi"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
	"muster/p2p/host"
)

// scriptedAgent is a worker that sends only the messages that a test gives it.
type scriptedAgent struct {
	*attacker
	uplink    *link.Uplink[*protocol.AgentToMaster, *protocol.MasterToAgent]
	connected chan struct{}
	received  chan *protocol.MasterToAgent
	proofs    [][]byte
}

func (a *scriptedAgent) Connected(uint64)                        { a.connected <- struct{}{} }
func (a *scriptedAgent) Receive(m *protocol.MasterToAgent) error { a.received <- m; return nil }
func (a *scriptedAgent) Disconnected()                           {}

func (p *testLeader) joinScriptedAgent() *scriptedAgent {
	a := &scriptedAgent{
		attacker:  p.joinAttacker(registry.RoleWorker),
		connected: make(chan struct{}, 100), received: make(chan *protocol.MasterToAgent, 1000),
	}
	dial := func(ctx context.Context, _, name string) (link.Stream, error) { return a.Dial(ctx, p.mesh.ID(), name) }
	a.uplink = link.NewUplink[*protocol.AgentToMaster, *protocol.MasterToAgent](
		string(a.ID()), agentProtocol, leaderLocator{p.mesh.Directory()}, dial, nil, slog.New(slog.DiscardHandler))
	var running sync.WaitGroup
	running.Go(func() { _ = a.uplink.Run(p.t.Context(), a) }) // returns only when the test ends
	p.t.Cleanup(running.Wait)
	return a
}

func (a *scriptedAgent) check(err error) {
	if a.t.Helper(); err != nil {
		a.t.Fatal(err)
	}
}

// await returns the next message that has one of the given fields.
func (a *scriptedAgent) await(fields ...string) *protocol.MasterToAgent {
	a.t.Helper()
	for {
		select {
		case m := <-a.received:
			a.proofs = slices.AppendSeq(a.proofs, maps.Values(m.Proofs))
			r := m.ProtoReflect()
			if slices.Contains(fields, string(r.WhichOneof(r.Descriptor().Oneofs().Get(0)).Name())) {
				return m
			}
		case <-time.After(30 * time.Second):
			a.t.Fatalf("timed out waiting for %v", fields)
		}
	}
}

// register waits for a new link. It returns the agent ID, or nil if the leader rejects the registration.
func (a *scriptedAgent) register(r *protocol.Register) *mesos.AgentID {
	a.t.Helper()
	eventually(a.t, "a link", func() bool { return len(a.connected) > 0 })
	<-a.connected
	a.check(a.uplink.Send(&protocol.AgentToMaster{
		Message: &protocol.AgentToMaster_Register{Register: proto.CloneOf(r)}, Proofs: a.proofs,
	}))
	return a.await("registered", "refused").GetRegistered().GetAgentId()
}

func (a *scriptedAgent) openStream(name string) host.Stream {
	s, err := a.Dial(a.t.Context(), a.of.mesh.ID(), name)
	a.check(err)
	a.check(s.SetDeadline(time.Now().Add(30 * time.Second)))
	a.t.Cleanup(func() { wire.Abort(s) })
	return s
}

// placedWork is a secured cluster with two services. /db has a volume on the leader's node. /web has a secret, a config
// and a pushed image, and is placed on owner. thief knows everything that the leader has sent to owner.
type placedWork struct {
	*testLeader
	owner, thief *scriptedAgent
	db           *mesos.Task
	web          *protocol.RunTask
	image        images.Image
}

const placedContent, placedContentBase64 = "confidential", "Y29uZmlkZW50aWFs"

func startPlacedWork(t *testing.T) *placedWork {
	store, err := image.Open(image.Config{Dir: t.TempDir(), Registry: t.TempDir()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w := &placedWork{testLeader: startSecuredCluster(t, nil, func(m *Machine) { m.Images = store })}
	w.putAsAdmin("/v2/apps/db", `{"cmd": "db", "cpus": 0.1, "mem": 32,
		"container": {"volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 8}}]}}`)
	eventually(t, "/db to run", func() bool {
		for _, task := range w.currentView().Tasks() {
			w.db = task
		}
		return w.db.GetState() == mesos.TaskState_TASK_RUNNING
	})
	w.owner, w.thief = w.joinScriptedAgent(), w.joinScriptedAgent()
	w.pushImage()
	for _, kind := range []string{"secrets", "configs"} {
		w.putAsAdmin("/muster/v1/"+kind+"/web", `{"files": [{"data": "`+placedContentBase64+`"}]}`)
	}
	features := w.record()
	features.Name, features.API, features.AgentAPI = "stolen-worker", "", ""
	features.Labels[peers.RoleLabel] = registry.RoleWorker
	for _, label := range []string{peers.AgentLabel, peers.HostLabel} {
		delete(features.Labels, label)
	}
	w.owner.check(w.owner.Publish(features))
	info := &mesos.AgentInfo{Hostname: new("owner")}
	for _, name := range []string{"cpus", "mem", "disk"} {
		info.Resources = append(info.Resources,
			&mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(512.)}})
	}
	w.owner.register(&protocol.Register{Agent: info, Capabilities: agent.Capabilities()})
	w.putAsAdmin("/v2/apps/web", `{"cmd": "web", "cpus": 2, "mem": 32, "portDefinitions": [],
		"secrets": {"s": {"source": "/web"}}, "configs": {"c": {"source": "/web"}}, "env": {"S": {"secret": "s"}},
		"container": {"docker": {"image": "`+w.image.Name+`"}, "volumes": [{"containerPath": "/c", "config": "c"}]}}`)
	w.web = w.owner.await("run_task").GetRunTask()
	w.thief.proofs = slices.Clone(w.owner.proofs)
	return w
}

func (w *placedWork) putAsAdmin(path, body string) {
	w.t.Helper()
	api, err := client.New(client.Config{Address: w.cfg.API, Token: w.adminToken})
	if err == nil {
		defer api.Close()
		err = api.SendJSON(w.t.Context(), http.MethodPut, path, json.RawMessage(body), nil)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *placedWork) currentView() *view.View {
	v, err := w.views.Snapshot(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return v
}

func (w *placedWork) pushImage() {
	ctx, blobs := w.t.Context(), w.machine.Images.Blobs()
	w.image.Name = "index.docker.io/office/web:1"
	for i := range 3 {
		data := fmt.Append(nil, placedContent, i)
		ref := blob.Ref{Scope: blob.PushedScope, Digest: fmt.Sprintf("sha256:%x", sha256.Sum256(data)), Size: int64(len(data))}
		w.t.Cleanup(blobs.Pin(ref))
		w.owner.check(blobs.Fetch(ctx, ref, func(d *blob.Download) error { return d.Append(ctx, bytes.NewReader(data)) }))
		w.image.Blobs = append(w.image.Blobs, ref)
	}
	w.owner.check(w.images.Catalog.Put(ctx, w.image, string(w.mesh.ID())))
}

// Each request that the thief is denied is also sent by the owner where it can be, which shows that it is well-formed.
func TestStolenWorkerObtainsNothingOfOtherNodes(t *testing.T) {
	w := startPlacedWork(t)
	w.checkAgentProtocol()
	for a, want := range map[*scriptedAgent]bool{w.owner: true, w.thief: false} {
		w.checkSecretsAndImages(a, want)
	}
	w.checkVolumeProtocol()
	_, response := w.thief.request("POST", csi.Path+"/calls/claim", `{"argument": {"plugin": "p", "volume": "v"}}`, "")
	if !strings.Contains(response, "no task that the leader has placed") {
		t.Errorf("claim of a CSI volume: got %s", response)
	}
	for _, path := range []string{
		"/members/" + string(w.thief.ID()) + "/accept", "/images/prefetch", "/images/resolve",
		"/images/platforms",
		"/images/pushed/lease?name=" + w.image.Name + "&peer=" + string(w.thief.ID()),
	} {
		status, response := w.thief.request("POST", "/muster/v1"+path, "", "")
		if status != http.StatusUnauthorized && status != http.StatusForbidden {
			t.Errorf("POST %s: got %d %s, want a denial", path, status, response)
		}
	}
}

func TestSecretGrantExpiresWithItsTask(t *testing.T) {
	w := startPlacedWork(t)
	w.owner.check(w.owner.uplink.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{
		Update: &protocol.Update{FrameworkId: w.web.Framework.Id, Status: &mesos.TaskStatus{
			TaskId: w.web.Tasks[0].TaskId, State: mesos.TaskState_TASK_FAILED.Enum(), Uuid: make([]byte, 16),
		}},
	}}))
	w.owner.await("acknowledge")
	var grants [1]json.RawMessage
	w.owner.check(json.Unmarshal(w.web.SecretGrants[w.web.Tasks[0].TaskId.GetValue()], &grants))
	if _, got := w.owner.request("POST", "/muster/v1/secrets-redeem", string(grants[0]), ""); !strings.Contains(got, "expired") {
		t.Errorf("got %s, want a denial", got)
	}
}

func (w *placedWork) checkAgentProtocol() {
	t, thief := w.t, w.thief
	tasks, _ := claim.Launched(w.web)
	tasks = append(tasks, w.db)
	r := proto.CloneOf(&protocol.Register{
		Agent: &mesos.AgentInfo{Hostname: new("thief"), Resources: w.db.Resources},
		Tasks: tasks, Frameworks: []*mesos.FrameworkInfo{w.web.Framework},
	})
	for _, task := range r.Tasks {
		if r.Agent.Id = task.AgentId; thief.register(r) != nil {
			t.Fatalf("the thief has registered as the agent of %s", task.GetName())
		}
		r.Agent.Id, task.AgentId = nil, &mesos.AgentID{Value: new("")}
	}
	id := thief.register(r)
	for _, task := range tasks {
		thief.check(thief.uplink.Send(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{
			Update: &protocol.Update{FrameworkId: task.FrameworkId, Status: &mesos.TaskStatus{
				TaskId: task.TaskId, AgentId: task.AgentId, State: mesos.TaskState_TASK_GONE.Enum(), Uuid: make([]byte, 16),
			}},
		}}))
		// A scheduler that received the update would send the acknowledgement to the agent that the status names.
		if m := thief.await("acknowledge", "run_task", "kill_task"); m.GetAcknowledge() == nil {
			t.Errorf("the leader has acted on the thief's reports: %v", m)
		}
	}
	w.quorum.Read(func(s *registry.State) {
		if a := s.Agent(id.GetValue()); a == nil || len(a.GetInfo().GetResources()) > 0 {
			t.Errorf("got the agent %v, want one without the reservation of /db", a)
		}
	})
	unchanged := 0
	for _, task := range w.currentView().Tasks() {
		if !task.GetState().Terminal() && !proto.Equal(task.AgentId, id) {
			unchanged++
		}
	}
	if unchanged != len(tasks) {
		t.Errorf("%d tasks are still on their nodes, want %d", unchanged, len(tasks))
	}
}

func (w *placedWork) checkSecretsAndImages(a *scriptedAgent, want bool) {
	expect := func(what, response, content string) {
		if w.t.Helper(); strings.Contains(response, content) != want {
			w.t.Errorf("%s: got %q, want access: %v", what, response, want)
		}
	}
	var grants [2]json.RawMessage
	a.check(json.Unmarshal(w.web.SecretGrants[w.web.Tasks[0].TaskId.GetValue()], &grants))
	for _, g := range grants {
		_, response := a.request("POST", "/muster/v1/secrets-redeem", string(g), "")
		expect("grant", response, placedContentBase64)
	}
	for _, path := range []string{"usable", "lookup?name=" + w.image.Name} {
		_, response := a.request("GET", "/muster/v1/images/pushed/"+path, "", "")
		expect(path, response, w.image.Digest())
	}
	for _, ref := range w.image.Blobs {
		s := a.openStream(transfer.Protocol)
		a.check(host.WriteFrame(s, 1<<10, map[string]any{"read": map[string]any{"blob": ref}}))
		response, err := io.ReadAll(s)
		expect("blob", fmt.Sprint(string(response), err), placedContent)
	}
}

func (w *placedWork) checkVolumeProtocol() {
	r := wire.Request{Peer: string(w.thief.ID()), Ticket: "ticket", Generation: 100}
	_, r.Term = w.master.Leading()
	for _, res := range w.db.Resources {
		if p := res.GetDisk().GetPersistence(); p != nil {
			r.Volumes = []wire.Volume{{Role: res.Reservations[0].GetRole(), ID: p.GetId(), Path: "data"}}
		}
	}
	call := func(s io.ReadWriter) error {
		w.thief.check(wire.NewWriter(s).Send(r))
		_, err := wire.NewReader(s).Await(func(wire.Progress) {}, io.Discard)
		return err
	}
	for _, r.Operation = range []string{
		wire.Check, wire.Measure, wire.Idle, wire.Backup, wire.Restore, wire.List, wire.Verify,
		wire.Merge, wire.Publish, wire.Follow, wire.Fill,
	} {
		if err := call(w.thief.openStream(wire.Protocol)); !strings.Contains(fmt.Sprint(err), "only the leader") {
			w.t.Errorf("%s: got %v, want a denial", r.Operation, err)
		}
	}

	export, err := w.volumes.Dial(w.t.Context(), string(w.mesh.ID()))
	w.owner.check(err)
	defer export.Close()
	r.Operation, r.Peer, r.ForFill = wire.Publish, string(w.owner.ID()), true
	w.owner.check(call(export))
	r.Operation = wire.Read
	for a, want := range map[*scriptedAgent]bool{w.owner: true, w.thief: false} {
		s := a.openStream(wire.Protocol)
		a.check(wire.NewWriter(s).Send(r))
		target := mirror.Target{Replicas: make([]*mirror.Replica, 1)}
		if _, err := target.Connect(s, "", "1"); (err == nil) != want {
			w.t.Errorf("reading a volume that is exported to the owner: got %v, want access: %v", err, want)
		}
	}
}
