package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/resource"
)

func reserved(t *testing.T, text string) []*mesos.Resource {
	t.Helper()
	set, err := resource.Parse(text)
	if err == nil {
		set, err = set.Reserve(&mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("db/x")})
	}
	if err != nil {
		t.Fatal(err)
	}
	return set.Proto()
}

func volumeResource(t *testing.T, id string) *mesos.Resource {
	r := reserved(t, "disk:10")[0]
	r.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id},
		Volume:      &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()},
	}
	return r
}

func reserveOp(rs ...*mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: rs}}
}

func createOp(rs ...*mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: rs}}
}

func destroyOp(rs ...*mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: rs}}
}

// apply sends the agent an operation whose UUID is the given letter repeated.
func (r *rig) apply(letter string, op *mesos.Offer_Operation) { r.send(operationNamed(letter, op)) }

func operationNamed(letter string, op *mesos.Offer_Operation) *protocol.MasterToAgent {
	return &protocol.MasterToAgent{Message: &protocol.MasterToAgent_ApplyOperation{ApplyOperation: &protocol.ApplyOperation{
		Info: op, OperationUuid: []byte(strings.Repeat(letter, 16)),
	}}}
}

// operationReported reports whether the leader has received any update for the operation.
func (r *rig) operationReported(letter string) bool {
	r.leader.Lock()
	defer r.leader.Unlock()
	return slices.ContainsFunc(r.leader.Received, func(m *protocol.AgentToMaster) bool {
		return string(m.GetUpdateOperation().GetOperationUuid()) == strings.Repeat(letter, 16)
	})
}

// operationState returns the operation's last state that the leader received.
func (r *rig) operationState(letter string) mesos.OperationState {
	state := mesos.OperationState_OPERATION_UNKNOWN
	r.leader.Lock()
	defer r.leader.Unlock()
	for _, m := range r.leader.Received {
		if u := m.GetUpdateOperation(); u.GetStatus() != nil && string(u.GetOperationUuid()) == strings.Repeat(letter, 16) {
			state = u.GetStatus().GetState()
		}
	}
	return state
}

func (r *rig) total() string {
	set, err := resource.FromProto(r.agent.State().Agent.GetResources())
	if err != nil {
		r.t.Fatal(err)
	}
	return set.String()
}

const volumeDir = "volumes/roles/db x/v1"

// No matter at which point the agent crashes, its recovered state must match what it has reported. A volume that was
// reported as created must exist, and a volume that was reported as destroyed must not.
func TestOperationsSurviveAKillAtEveryWrite(t *testing.T) {
	for at := 1; at < 40; at++ {
		finished := false
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, nil)
			r.start(at)
			r.connect()
			r.apply("r", reserveOp(reserved(t, "cpus:1;disk:10")...))
			r.apply("c", createOp(volumeResource(t, "v1")))
			r.settle()
			dir := filepath.Join(r.cfg.Dir, volumeDir)
			made := r.operationState("c") == mesos.OperationState_OPERATION_FINISHED
			if made {
				if err := os.WriteFile(filepath.Join(dir, "precious"), []byte("x"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r.apply("d", destroyOp(volumeResource(t, "v1")))
			r.settle()
			gone := r.operationState("d") == mesos.OperationState_OPERATION_FINISHED
			finished = !r.world.dead()
			r.kill()
			r.start(0)
			r.connect()
			r.settle()
			total, _ := resource.FromProto(r.agent.State().Agent.GetResources())
			has := !total.PersistentVolumes().Empty()
			_, err := os.Stat(filepath.Join(dir, "precious"))
			switch {
			case gone && (has || err == nil):
				t.Errorf("agent killed at write %d: the volume was reported as destroyed but still exists "+
					"(resources %s, stat error %v)",
					at, total, err)
			case made && has && err != nil:
				t.Errorf("agent killed at write %d: the volume exists, but its data file is missing: %v", at, err)
			case made && !has && err == nil && r.operationState("d") != mesos.OperationState_OPERATION_FINISHED:
				t.Errorf("agent killed at write %d: the volume was destroyed, but its data file remains", at)
			case made && !has && r.operationState("d") != mesos.OperationState_OPERATION_FINISHED:
				t.Errorf("agent killed at write %d: a volume that was reported as created no longer exists", at)
			}
			r.end()
		})
		if finished {
			return
		}
	}
	t.Fatal("the agent crashed in every run, want one run that completes before its crash point")
}

// After a restart, the agent still applies a DESTROY that was waiting for a task, and the operations that were queued
// behind it.
func TestOperationsThatWaitSurviveTheDaemon(t *testing.T) {
	for at := 1; at < 40; at++ {
		complete := false
		synctest.Test(t, func(t *testing.T) { complete = destroyUnderATask(t, at) })
		if complete || t.Failed() {
			return
		}
	}
	t.Fatal("the agent crashed in every run, want one run that completes before its crash point")
}

func destroyUnderATask(t *testing.T, at int) (complete bool) {
	r := newRig(t, nil).ready()
	r.apply("r", reserveOp(reserved(t, "cpus:1;disk:10")...))
	r.apply("c", createOp(volumeResource(t, "v1")))
	r.settle()
	user := command("user")
	user.Resources = append(user.Resources, volumeResource(t, "v1"))
	r.launch(frameworkInfo(), user)
	r.wantStates("user", starting, runs)
	r.world.mu.Lock()
	r.world.crashAt = r.world.effects + at
	r.world.mu.Unlock()
	r.apply("d", destroyOp(volumeResource(t, "v1")))
	r.apply("e", reserveOp(reserved(t, "cpus:1")...))
	r.settle()
	complete = !r.world.dead()
	promised := map[string]bool{"d": r.operationReported("d"), "e": r.operationReported("e")}
	r.kill()
	r.start(0)
	r.connect()
	defer func() { r.end() }()
	waiting := r.agent.State().Operations
	// Two of the four operations are finished. They are still listed because the fake leader never acknowledges
	// operations.
	if complete && len(waiting) != 2+2 {
		t.Errorf("the agent has operations %v, want 4 of them", waiting)
	}
	if !exists(filepath.Join(r.cfg.Dir, volumeDir)) {
		t.Error("the volume was removed while its task was running")
	}
	r.exit("user", isolate.Exit{})
	for _, letter := range []string{"d", "e"} {
		known := slices.ContainsFunc(waiting, func(o *mesos.Operation) bool { return string(o.GetUuid().GetValue()) == strings.Repeat(letter, 16) })
		if promised[letter] && !known {
			t.Errorf("agent killed at write %d: operation %s was acknowledged, but is unknown after the restart",
				at, letter)
		}
		if known && r.operationState(letter) != mesos.OperationState_OPERATION_FINISHED {
			t.Errorf("agent killed at write %d: operation %s has state %v, want OPERATION_FINISHED",
				at, letter, r.operationState(letter))
		}
		if letter == "d" && known == exists(filepath.Join(r.cfg.Dir, volumeDir)) {
			t.Errorf("agent killed at write %d: DESTROY recorded = %v and volume exists = %v, want the volume "+
				"removed exactly if DESTROY is recorded", at, known, known)
		}
	}
	return complete
}

// An operation that failed after it was checkpointed stays failed after a restart.
func TestFailedOperationIsNotAppliedAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		r.apply("r", reserveOp(reserved(t, "cpus:1;disk:10")...))
		r.settle()
		dir := filepath.Join(r.cfg.Dir, volumeDir)
		if err := os.MkdirAll(filepath.Join(dir, "in the way"), 0o755); err != nil {
			t.Fatal(err)
		}
		first, second := operationNamed("c", createOp(volumeResource(t, "v1"))), operationNamed("d", destroyOp(volumeResource(t, "v1")))
		// Send both operations together. Otherwise the first operation would fail before the second arrives.
		r.agent.loop.Post(func() {
			r.agent.handle(first)
			r.agent.handle(second)
		})
		r.settle()
		for range 2 {
			for _, letter := range []string{"c", "d"} {
				if s := r.operationState(letter); s != mesos.OperationState_OPERATION_FAILED {
					t.Errorf("operation %s has state %v, want OPERATION_FAILED", letter, s)
				}
			}
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			r.kill()
			r.start(0)
			r.connect()
			r.settle()
		}
		if exists(dir) {
			t.Error("the restarted agent created the volume of a failed operation, want no volume")
		}
		r.end()
	})
}

// An operation's status is resent when its framework reconnects.
func TestOperationStatusIsResentWhenFrameworkReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		m := operationNamed("r", reserveOp(reserved(t, "cpus:1")...))
		m.GetApplyOperation().FrameworkId = frameworkInfo().GetId()
		r.send(m)
		time.Sleep(time.Hour)
		r.settle()
		reported := func() (n int) {
			r.leader.Lock()
			defer r.leader.Unlock()
			for _, m := range r.leader.Received {
				if m.GetUpdateOperation() != nil {
					n++
				}
			}
			return n
		}
		before := reported()
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_UpdateFramework{UpdateFramework: &protocol.UpdateFramework{Framework: frameworkInfo()}}})
		r.settle()
		if after := reported(); before == 0 || after != before+1 {
			t.Errorf("the operation update was sent %d times before UpdateFramework and %d times after, want "+
				"exactly one more", before, after)
		}
	})
}

// The leader would wait forever for the status of such an operation, and never finish a drain of the agent.
func TestRegistrationOmitsAnAcknowledgedOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.apply("r", reserveOp(reserved(t, "cpus:1")...))
		r.settle()
		register := func() []*mesos.Operation {
			r.connect()
			all := r.leader.Registrations()
			return all[len(all)-1].GetOperations()
		}
		listed := register()
		if len(listed) != 1 {
			t.Fatalf("the agent lists %v before the acknowledgement, want its operation", listed)
		}

		hung := make(chan struct{})
		defer close(hung)
		r.world.during = func() { <-hung }
		ack := &protocol.AcknowledgeOperation{
			OperationUuid: listed[0].GetUuid().GetValue(), StatusUuid: listed[0].GetLatestStatus().GetUuid().GetValue(),
		}
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_AcknowledgeOperation{AcknowledgeOperation: ack}})
		r.settle()
		if listed := register(); len(listed) != 0 {
			t.Errorf("the agent lists %v while it stores the acknowledgement, want nothing", listed)
		}
	})
}

func TestTaskGetsItsVolumesAndWaitsForThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.ready()
		v := volumeResource(t, "v1")
		r.apply("r", reserveOp(reserved(t, "disk:20")...))
		r.apply("c", createOp(v))
		task := needs(command("t1"), "cpus:1")
		task.Resources = append(task.Resources, v)
		r.launch(frameworkInfo(), task)
		r.settle()
		spec, _ := r.driver.Spec(r.container("t1"))
		want := isolate.Volume{Source: filepath.Join(r.cfg.Dir, volumeDir), Target: "data"}
		if len(spec.Volumes) != 1 || spec.Volumes[0] != want {
			t.Fatalf("volumes %v, want %v", spec.Volumes, want)
		}
		// DESTROY waits until the task that uses the volume has exited.
		r.apply("d", destroyOp(v))
		r.settle()
		if s := r.operationState("d"); s != mesos.OperationState_OPERATION_UNKNOWN {
			t.Errorf("DESTROY of a running task's volume has state %s, want OPERATION_UNKNOWN", s)
		}
		r.exit("t1", isolate.Exit{})
		r.settle()
		if s := r.operationState("d"); s != mesos.OperationState_OPERATION_FINISHED || exists(want.Source) {
			t.Errorf("DESTROY has state %s and the volume's directory exists = %t, want OPERATION_FINISHED and false",
				s, exists(want.Source))
		}
		// A task that needs a missing volume is rejected.
		task = needs(command("t2"), "cpus:1")
		task.Resources = append(task.Resources, v)
		r.launch(frameworkInfo(), task)
		r.settle()
		if s := r.last("t2"); s.GetState() != mesos.TaskState_TASK_LOST || !strings.Contains(s.GetMessage(), "is not contained in") {
			t.Errorf("task status = %v, want TASK_LOST because its resources are not available", s)
		}
		r.end()
	})
}

func TestTaskDoesNotWaitForOperationsOnOtherVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		on := func(id string, v *mesos.Resource) {
			task := needs(command(id), "cpus:1")
			task.Resources = append(task.Resources, v)
			r.launch(frameworkInfo(), task)
		}
		old, other, later := volumeResource(t, "old"), volumeResource(t, "other"), volumeResource(t, "later")
		r.apply("r", reserveOp(reserved(t, "disk:60")...))
		r.apply("c1", createOp(old))
		r.apply("c2", createOp(other))
		on("holds", old)
		r.apply("d", destroyOp(old)) // waits for the task "holds"
		r.apply("c3", createOp(later))
		on("beside", other)
		on("behind", later)
		r.wantStates("beside", starting, runs)
		r.wantStates("behind", starting)
		r.exit("holds", isolate.Exit{})
		r.wantStates("behind", starting, runs)
	})
}

// Several tasks can use a shared volume concurrently. It survives the exit of one task and an agent restart, and is
// destroyed only when no task uses it.
func TestSharedVolumeIsUsedByTwoTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		yes := true
		r.cfg.SwitchUser, r.cfg.lookup = &yes, func(string) (int, int, error) { return os.Getuid(), os.Getgid(), nil }
		r.ready()
		v := volumeResource(t, "v1")
		v.Shared = &mesos.Resource_SharedInfo{}
		r.apply("r", reserveOp(reserved(t, "disk:20")...))
		r.apply("c", createOp(v))
		for _, id := range []string{"t1", "t2"} {
			task := needs(command(id), "cpus:1")
			task.Resources = append(task.Resources, v)
			r.launch(frameworkInfo(), task)
			r.settle()
			r.wantStates(id, starting, runs)
			spec, _ := r.driver.Spec(r.container(id))
			if want := (isolate.Volume{Source: filepath.Join(r.cfg.Dir, volumeDir), Target: "data"}); len(spec.Volumes) != 1 || spec.Volumes[0] != want {
				t.Errorf("%s: volumes %v, want %v", id, spec.Volumes, want)
			}
			if first := id == "t1"; slices.Contains(spec.ChownDirs, filepath.Join(r.cfg.Dir, volumeDir)) != first {
				t.Errorf("task %s chowns the directories %v, want the shared volume chowned only by the first task",
					id, spec.ChownDirs)
			}
		}
		r.exit("t1", isolate.Exit{})
		r.kill()
		r.start(0)
		r.connect()
		defer r.end()
		r.apply("d", destroyOp(v))
		r.settle()
		if s := r.operationState("d"); s != mesos.OperationState_OPERATION_UNKNOWN || !exists(filepath.Join(r.cfg.Dir, volumeDir)) {
			t.Errorf("DESTROY has state %s while a task still uses the volume, want OPERATION_UNKNOWN and the "+
				"volume kept", s)
		}
		r.exit("t2", isolate.Exit{})
		r.settle()
		if s := r.operationState("d"); s != mesos.OperationState_OPERATION_FINISHED || exists(filepath.Join(r.cfg.Dir, volumeDir)) {
			t.Errorf("DESTROY has state %s after the last task exited, want OPERATION_FINISHED and the volume removed",
				s)
		}
	})
}

// A pod's own container runs no command, so the pod's volume is owned by the user of the task that mounts it.
func TestPodVolumeIsOwnedByTaskUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		yes := true
		r.cfg.SwitchUser, r.cfg.lookup = &yes, func(string) (int, int, error) { return os.Getuid(), os.Getgid(), nil }
		r.ready()
		defer r.end()
		v := volumeResource(t, "v1")
		r.apply("r", reserveOp(reserved(t, "disk:20")...))
		r.apply("c", createOp(v))
		writes, other, pod := command("writes"), command("other"), defaultExecutor("e")
		writes.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{parentVolume("data", "d")}}
		pod.Resources = append(pod.Resources, v)
		r.group(frameworkInfo(), pod, writes, other)
		for id, want := range map[string]bool{"writes": true, "other": false} {
			spec, _ := r.driver.Spec(r.container(id))
			if slices.Contains(spec.ChownDirs, filepath.Join(r.cfg.Dir, volumeDir)) != want {
				t.Errorf("task %s chowns the directories %v, want the volume included = %v", id, spec.ChownDirs, want)
			}
		}
	})
}

// rigWithForeignVolume returns a test fixture in which the directory of a new volume already contains unrelated data.
func rigWithForeignVolume(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, nil)
	if err := os.MkdirAll(filepath.Join(r.cfg.Dir, volumeDir, "foreign"), 0o755); err != nil {
		t.Fatal(err)
	}
	return r.ready()
}

// CREATE fails if the directory is not empty, and operations that depend on it fail too.
func TestCreateFailsOnNonEmptyDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rigWithForeignVolume(t)
		before := r.total()
		r.apply("r", reserveOp(reserved(t, "disk:10")...))
		create, destroy := operationNamed("c", createOp(volumeResource(t, "v1"))), operationNamed("d", destroyOp(volumeResource(t, "v1")))
		// Send both together. A DESTROY that arrives after CREATE has failed is dropped instead.
		r.agent.loop.Post(func() {
			r.agent.handle(create)
			r.agent.handle(destroy)
		})
		r.settle()
		for letter, want := range map[string]mesos.OperationState{
			"r": mesos.OperationState_OPERATION_FINISHED, "c": mesos.OperationState_OPERATION_FAILED, "d": mesos.OperationState_OPERATION_FAILED,
		} {
			if s := r.operationState(letter); s != want {
				t.Errorf("operation %s: %s, want %s", letter, s, want)
			}
		}
		if !exists(filepath.Join(r.cfg.Dir, volumeDir, "foreign")) || r.total() == before {
			t.Errorf("the agent's resources are %s, want them changed and the existing file kept", r.total())
		}
		r.end()
	})
}

// If the CREATE of a task's volume fails, the task is dropped with a message that names the missing resources.
func TestTaskWhoseVolumeCannotBeMadeIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rigWithForeignVolume(t)
		r.apply("r", reserveOp(reserved(t, "disk:10")...))
		r.settle()
		task, member, pod := needs(command("t1"), "cpus:1"), needs(command("t2"), "cpus:1"), defaultExecutor("e")
		task.Resources = append(task.Resources, volumeResource(t, "v1"))
		pod.Resources, member.Executor = append(pod.Resources, volumeResource(t, "v1")), pod
		for id, run := range map[string]*protocol.RunTask{
			"t1": {Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{task}},
			"t2": {Framework: frameworkInfo(), Tasks: []*mesos.TaskInfo{member}, Executor: pod},
		} {
			create := operationNamed(id[1:], createOp(volumeResource(t, "v1")))
			// Send both messages together, so that CREATE fails while the task is being checkpointed.
			r.agent.loop.Post(func() {
				r.agent.handle(create)
				r.agent.handle(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
			})
			r.settle()
			if s := r.last(id); s.GetState() != mesos.TaskState_TASK_LOST || !strings.HasPrefix(s.GetMessage(), "task needs cpus:1") {
				t.Errorf("task %s has status %v, want TASK_LOST with a message about the resources it needs", id, s)
			}
		}
		r.end()
	})
}

// The agent dies after checkpointing a pod but before creating its volume. The next agent must not run the pod without
// the volume.
func TestPodWhoseVolumeWasNotMadeIsDroppedByTheNextAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		r.apply("r", reserveOp(reserved(t, "disk:10")...))
		r.settle()
		member, pod := needs(command("t1"), "cpus:1"), defaultExecutor("e")
		pod.Resources = append(pod.Resources, volumeResource(t, "v1"))
		a := r.agent
		a.loop.Post(func() { a.disks.Do("", func() { <-a.ctx.Done() }) })
		r.apply("c", createOp(volumeResource(t, "v1")))
		r.group(frameworkInfo(), pod, member)
		r.kill()
		r.start(0)
		r.connect()
		r.settle()
		if s := r.last("t1"); s.GetState() != mesos.TaskState_TASK_LOST {
			t.Errorf("task status = %v, want TASK_LOST", s)
		}
		r.end()
	})
}

func TestChangedResourcesMustCoverReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.ready()
		r.apply("r", reserveOp(reserved(t, "cpus:3;disk:10")...))
		r.settle()
		r.end()
		r.cfg.Resources = "cpus:3;mem:100;disk:500;ports:[1-2]"
		r.start(0)
		if got := r.total(); !strings.Contains(got, "cpus(reservations: [(DYNAMIC,db/x)]):3") {
			t.Errorf("the agent's resources are %s, want 3 CPUs reserved for db/x", got)
		}
		r.end()
		cfg := r.cfg
		cfg.Resources = "cpus:2;mem:100;disk:500;ports:[1-2]"
		if _, err := New(cfg, r.driver, nil, r.world, r.log); err == nil || !strings.Contains(err.Error(), "which lacks cpus:1") {
			t.Errorf("agent with too few CPUs: got %v, want an error", err)
		}
	})
}
