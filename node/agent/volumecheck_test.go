package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/offers/mesos"
)

// withVolume creates the volume v1. It returns two functions: the first replaces the volume's directory with an empty
// directory, and the second restores the original.
func (r *rig) withVolume() (replace, restore func()) {
	r.apply("r", reserveOp(reserved(r.t, "disk:10")...))
	r.apply("c", createOp(volumeResource(r.t, "v1")))
	r.settle()
	dir := filepath.Join(r.cfg.Dir, volumeDir)
	must := func(err error) {
		if err != nil {
			r.t.Fatal(err)
		}
	}
	replace = func() {
		must(os.Rename(dir, dir+".real"))
		must(os.Mkdir(dir, 0o755))
	}
	restore = func() {
		must(os.Remove(dir))
		must(os.Rename(dir+".real", dir))
	}
	return replace, restore
}

func TestReplacedVolumeIsNotGivenToTasks(t *testing.T) {
	for name, launch := range map[string]func(r *rig, id string, v *mesos.Resource){
		"command": func(r *rig, id string, v *mesos.Resource) {
			task := command(id)
			task.Resources = append(task.Resources, v)
			r.launch(frameworkInfo(), task)
		},
		"pod": func(r *rig, id string, v *mesos.Resource) {
			e := defaultExecutor("pod-" + id)
			e.Resources = append(e.Resources, v)
			task := command(id)
			task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), Volumes: []*mesos.Volume{{
				Mode: mesos.Volume_RW.Enum(), ContainerPath: new("db"), Source: &mesos.Volume_Source{
					Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
						Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: new("data"),
					},
				},
			}}}
			r.group(frameworkInfo(), e, task)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil).ready()
				defer func() { r.end() }()
				replace, restore := r.withVolume()
				launch(r, "before", volumeResource(t, "v1"))
				r.kill()
				replace()
				r.ready()
				r.wantStates("before", tSTARTING, tRUNNING) // a running container keeps its mount
				r.exit("before", isolate.Exit{})

				launch(r, "during", volumeResource(t, "v1"))
				s := r.last("during")
				if s.GetState() != tFAILED || !strings.Contains(s.GetMessage(), "`muster volume accept host v1`") {
					t.Errorf("a task on the replaced volume has status %v, want TASK_FAILED with a hint to run "+
						"`muster volume accept`", s)
				}
				if n := r.agent.State().UnavailableVolumes; n != 1 {
					t.Errorf("%d volumes are unavailable, want 1", n)
				}

				restore()
				synctest.Sleep(volumeCheckInterval)
				if n := r.agent.State().UnavailableVolumes; n != 0 {
					t.Errorf("%d volumes are unavailable, want 0", n)
				}
				launch(r, "after", volumeResource(t, "v1"))
				r.wantStates("after", tSTARTING, tRUNNING)
			})
		})
	}
}

func TestDestroyOfReplacedVolumeDoesNotBlockOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		replace, _ := r.withVolume()
		replace()
		r.apply("d", destroyOp(volumeResource(t, "v1")))
		r.apply("e", reserveOp(reserved(t, "cpus:1")...))
		r.settle()
		s := r.operationState("d")
		if s != mesos.OperationState_OPERATION_FAILED || !strings.Contains(r.total(), "v1") {
			t.Errorf("DESTROY has state %v and the agent has resources %s, want the operation to fail and the "+
				"volume kept", s, r.total())
		}
		if s := r.operationState("e"); s != mesos.OperationState_OPERATION_FINISHED {
			t.Errorf("the next operation has state %v, want OPERATION_FINISHED", s)
		}
		if _, err := r.agent.AcceptVolume("v1"); err != nil {
			t.Fatal(err)
		}
		r.apply("f", destroyOp(volumeResource(t, "v1")))
		r.settle()
		if problems := r.agent.CheckVolumes(); exists(filepath.Join(r.cfg.Dir, volumeDir)) || len(problems) > 0 {
			t.Errorf("CheckVolumes() = %v, want no problems and the accepted volume destroyed", problems)
		}
	})
}
