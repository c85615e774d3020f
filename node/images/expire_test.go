package images

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"testing"

	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

func TestRunningImagesCoversAllTasksOrFails(t *testing.T) {
	f, v := &Feature{}, view.New()
	container := func(image string) *mesos.ContainerInfo {
		return &mesos.ContainerInfo{Docker: &mesos.ContainerInfo_DockerInfo{Image: &image}}
	}
	tasks := map[string]*mesos.Task{
		"running": {Container: container("shop/web:running")}, "unreachable": {Container: container("shop/web:unreachable")},
		"pod": {Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(claim.ImagesLabel), Value: new("pause shop/web:pod")}}}},
	}
	for id, task := range tasks {
		task.TaskId, task.FrameworkId = &mesos.TaskID{Value: &id}, &mesos.FrameworkID{Value: new("f")}
		update := &protocol.ViewEvent_TaskUpdated{Task: task, Unreachable: new(id == "unreachable")}
		v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Task{Task: update}})
	}
	names, err := f.RunningImages(t.Context(), v)
	used := rightsTo(names)
	for id := range tasks {
		if err != nil || !used.allowName("index.docker.io/shop/web:"+id) {
			t.Errorf("%s: got %v, %v", id, used, err)
		}
	}
	v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_RecoveredAgent{RecoveredAgent: &mesos.AgentInfo{}}})
	if _, err := f.RunningImages(t.Context(), v); err == nil {
		t.Error("got no error while a node's tasks are unknown")
	}
}

func TestExpiryNeedsForceWhileKubernetesExists(t *testing.T) {
	admitted := errors.New("admitted")
	f := &Feature{cfg: Config{
		HasKubernetes: func() bool { return true },
		UsedImages:    func(context.Context) ([]string, error) { return nil, admitted },
	}}
	for _, force := range []bool{false, true} {
		_, err := f.serveExpire(httptest.NewRequest("POST", fmt.Sprint("/?name=shop/web&keep=1&tags=*&force=", force), nil))
		if errors.Is(err, admitted) != force {
			t.Errorf("force=%v: got %v", force, err)
		}
	}
}
