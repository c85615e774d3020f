package services

import (
	"slices"
	"testing"
	"time"
)

func TestTaskVersionsIgnoreScaling(t *testing.T) {
	const offer = "> offer a cpus:4;mem:4096;ports:[31000-32000]\n"
	w := newWorld(t)
	w.play(`> run :: {"id":"/web","cmd":"old"}` + "\n" + offer + "> is web#1 RUNNING\n")
	w.play(`> change /web :: {"instances":2}` + "\n" + offer + "> is web#2 RUNNING\n> wait 1m\n")
	w.play(`> change /web :: {"cmd":"new"}` + "\n" + offer)

	versions := w.s.TaskVersions("/web")
	status, _, _ := w.s.Service(time.Time{}, "/web")
	var got []int
	for _, i := range status.Instances {
		got = append(got, versions[i.Task], versions[i.ID()])
	}
	slices.Sort(got)
	if !slices.Equal(slices.Compact(got), []int{1, 3}) || w.s.TaskVersions("/missing") != nil {
		t.Errorf("got the versions %v, want 1 and 3", versions)
	}
}
