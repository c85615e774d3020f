package services

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/placement/placementtest"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// Services stored by earlier versions keep running unchanged. Each file in testdata/stored holds the entries of one
// version and is named after its commit.
func TestServicesOfEarlierVersionsKeepRunning(t *testing.T) {
	files, err := filepath.Glob("testdata/stored/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no state files of earlier versions: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			var stored map[string]json.RawMessage
			if err := json.Unmarshal(text, &stored); err != nil {
				t.Fatal(err)
			}
			entries := map[string][]byte{}
			for key, value := range stored {
				entries[key] = value
			}
			now := time.Date(2026, 1, 1, 12, 0, 1, 0, time.UTC)
			s, err := New([32]byte{}, entries, placementtest.EmptyPolicy())
			if err != nil {
				t.Fatal(err)
			}
			s.Handle(now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
			for _, sv := range s.Services(now, func(string) bool { return true }) {
				for _, i := range sv.Instances {
					s.Handle(now, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: &mesos.TaskStatus{
						TaskId: taskID(i.Task), AgentId: &mesos.AgentID{Value: &i.Agent}, State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: proto.Bool(true),
					}}})
				}
				again := *sv.App
				steps, err := s.Plan(now, Update{Services: Change{sv.App.ID: &again}, Force: true})
				if err != nil {
					t.Fatal(err)
				}
				if len(sv.Instances) == sv.App.Instances && len(steps) > 0 {
					t.Errorf("%s is unchanged, but has deployment steps: %v", sv.App.ID, steps)
				}
			}
			s.Tick(now)
			_, calls, _ := s.TakeOutput()
			if len(calls) == 0 {
				t.Error("the scheduler made no calls, want it to request task reconciliation")
			}
			for _, c := range calls {
				if c.GetKill() != nil {
					t.Errorf("%s was killed unexpectedly", c.GetKill().GetTaskId().GetValue())
				}
			}
		})
	}
}
