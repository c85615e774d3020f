package services

import (
	"fmt"
	"strings"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

const (
	filesID     = "/shop/@files"
	filesBackup = `"backup":{"schedule":"0 3 * * *","to":"/backups"}`
)

// filesWorld has the nodes a and b_1, and tracks the group volumes of /shop.
type filesWorld struct{ moveWorld }

func newFilesWorld(w *world) filesWorld {
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.SetJobs(nil, true)
	files := filesWorld{moveWorld{w}}
	files.steps("nodes a b_1", "lead")
	return files
}

// deploy creates /shop/web, which writes to the volume and to any further ones.
func (w filesWorld) deploy(fields string, volumes ...string) {
	volumes = append(volumes, `{"containerPath":"files","mode":"RW","groupVolume":"files"}`)
	w.steps(fmt.Sprintf(`run :: {"id":"/shop/web","cmd":"serve",%s,"container":{"volumes":[%s]}}`, fields,
		strings.Join(volumes, ",")))
}

// arrange lets the nodes succeed with all due requests.
func (w filesWorld) arrange() {
	for _, a := range w.s.Storage().Arrangements(w.now) {
		w.s.Storage().FinishArrangement(w.now, protection.ArrangementReport{Arrangement: a})
	}
	w.take()
}

func (w filesWorld) expectLaunch(host string, want bool) {
	w.t.Helper()
	got := w.steps("wait 5s", "offer "+host+moveResources, "offer "+host+" cpus:4;mem:4096;ports:[31000-31010]")
	if strings.Contains(got, "launch") != want {
		w.t.Fatalf("want a launch on %s: %v; got\n%s", host, want, got)
	}
}

func (w filesWorld) copies(state string) (found []storage.VolumeSet) {
	for _, v := range w.s.Storage().Volumes(nil) {
		if v.Service == filesID && v.State == state {
			found = append(found, v)
		}
	}
	return found
}

// runOnA starts /shop/web on the node a, which then confirms the volume.
func (w filesWorld) runOnA() {
	w.t.Helper()
	w.expectLaunch("a", true)
	for name := range w.ids {
		w.steps("is " + name + " RUNNING")
	}
	w.steps("wait 5s")
	w.arrange()
}
