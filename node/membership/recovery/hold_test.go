package recovery

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/node/config"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/offers/registry"
)

func storedInstance(service string, n int, extra string) (key, value string) {
	task := fmt.Sprintf("%s.instance-00000000-0000-4000-8000-%012d._app.1", service, n)
	return "instance/" + task, fmt.Sprintf(`{"service":"/%s","index":0,"task":%q,"agent":"a","role":"services",`+
		`"dormant":true,"volumes":[{"path":"data","id":"v%d"}]%s}`, service, task, n, extra)
}

func TestRestoreHoldsStoredMovesAndDeletions(t *testing.T) {
	state := released(t)
	write := func(entries ...*registry.Entry) {
		update := &registry.UpdateEntries{Entries: entries}
		if err := state.Apply(&registry.Op{Op: &registry.Op_UpdateEntries{UpdateEntries: update}}); err != nil {
			t.Fatal(err)
		}
	}
	put := func(store, key, value string) { write(&registry.Entry{Store: &store, Key: &key, Value: []byte(value)}) }
	putService := func(key, value string) { put(services.Store, key, value) }
	putService("service/db", `{"app":{"id":"/db","instances":1},"same":true}`)
	putService(storedInstance("db", 1, `,"provisional":true`))
	putService(storedInstance("db", 2, `,"wipe":true`))
	_, standby := storedInstance("db", 3, "")
	putService("move/a", `{"id":"a","service":"/db","kind":"move","phase":"copying","standby":`+standby+`}`)
	putService("move/b", `{"id":"b","service":"/db","index":1,"kind":"restore","phase":"reserving"}`)
	putService("service/old", `{"active":{"id":"/old"}}`)
	putService(storedInstance("old", 4, ""))
	putService("deployment/d", `{"id":"d","previous":{"/db":null},"undo":"2020-01-01T00:00:00Z",`+
		`"steps":[{"actions":[{"action":"ScaleApplication","app":"/db"}]}]}`)
	put("kubernetes", "k", `{"name":"k","deleting":true}`)
	put("kubernetes/k", "volume/pvc-1", `{"name":"pvc-1","deleting":true}`)
	put("csi", "p/1", `{"plugin":"p","id":"1","name":"disk","deleting":true}`)

	cfg, err := config.Config{Dir: t.TempDir(), Name: "new"}.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(t.Context(), cfg, state); err != nil {
		t.Fatal(err)
	}
	stored, err := ReadStoredState(cfg)
	if err != nil {
		t.Fatal(err)
	}
	state = stored.state
	for _, store := range []string{services.Store, "kubernetes", "kubernetes/k", "csi"} {
		for key, value := range state.Entries(store) {
			for _, field := range []string{`"deleting"`, `"provisional"`, `"undo"`} {
				if bytes.Contains(value, []byte(field)) {
					t.Errorf("%s %s can still cause a deletion: %s", store, key, value)
				}
			}
		}
	}
	for leader := range 2 {
		s, err := services.New([32]byte{}, state.Entries(services.Store), placementtest.EmptyPolicy())
		if err != nil {
			t.Fatal(err)
		}
		s.Tick(time.Now().Add(time.Hour))
		var held, volumes []string
		for _, h := range s.HeldOperations() {
			held = append(held, h.Kind)
		}
		for _, v := range s.Storage().Volumes(nil) {
			volumes = append(volumes, v.Service+" "+v.State)
		}
		want := []string{"kubernetes", "kubernetes", "csi", "push", "wipe", "move", "restore", "deletion"}
		if !slices.Equal(held, want) || len(s.Storage().Moves()) > 0 {
			t.Errorf("leader %d holds %q and runs %d moves, want %q and none", leader, held, len(s.Storage().Moves()), want)
		}
		if want := []string{"/db waiting", "/old spare"}; !slices.Equal(volumes, want) {
			t.Errorf("leader %d has the volumes %q, want %q", leader, volumes, want)
		}
		writes, _, _ := s.TakeOutput()
		write(writes...)
	}
}

func TestRecoveryWarnsAboutLaterPushes(t *testing.T) {
	if recoverAndDiscard(t, registry.NewState(), recovery.LaterPushes, "muster image push")[0].Open() {
		t.Error("the notice counts as an open difference")
	}
}
