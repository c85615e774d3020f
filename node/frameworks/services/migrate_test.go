package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
)

// downgrade rewrites the stored entries as a release without indexes would have stored them.
func (w *world) downgrade() {
	for key, value := range w.entries {
		if strings.HasPrefix(key, vacancyKeys) {
			delete(w.entries, key)
		}
		if !strings.HasPrefix(key, instanceKeys) {
			continue
		}
		var fields map[string]any
		if err := json.Unmarshal(value, &fields); err != nil {
			w.t.Fatal(err)
		}
		for _, name := range []string{"index", "spare", "restart", "provisional"} {
			delete(fields, name)
		}
		var err error
		if w.entries[key], err = json.Marshal(fields); err != nil {
			w.t.Fatal(err)
		}
	}
}

func TestStoredInstancesGetIndexesWithoutRestart(t *testing.T) {
	const offer = "> offer a,b,c cpus:4;mem:4096;disk:1000;ports:[31000-32000]"
	const db = `> run :: {"id":"/db","cmd":"x","instances":3,"container":{"volumes":[{"containerPath":"d","persistent":{"size":9}}]}}`
	for name, c := range map[string]struct {
		history []string
		want    map[string]int
	}{
		"serving volumes come before spare ones": {
			[]string{db, offer + " role=services", "> is db#1 db#2 db#3 RUNNING", "> shrink db#1 db#2", "> is db#1 db#2 KILLED"},
			map[string]int{"db#3": 0},
		},
		"an update in progress": {
			[]string{
				`> run :: {"id":"/web","cmd":"x","instances":2}`, offer, "> is web#1 web#2 RUNNING", "> restart /web", offer,
			},
			map[string]int{"web#1": -1, "web#2": -1, "web#3": -1, "web#4": -1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.play(strings.Join(c.history, "\n") + "\n")
			w.downgrade()
			maps.DeleteFunc(w.entries, func(key string, _ []byte) bool { return strings.HasPrefix(key, indexKeys) })
			w.now = w.now.Add(time.Second)
			if out := w.play("> lead\n"); strings.Contains(out, "kill") {
				t.Errorf("the migration killed a task, want no restarts:\n%s", out)
			}
			indexes, used := InstanceIndexes(w.entries), map[string]bool{}
			for name, want := range c.want {
				i := w.s.instanceOfTask(w.ids[name])
				got, stored := indexes[i.Task]
				if !stored || want >= 0 && got != want || got >= w.s.App(i.Service).Instances {
					t.Errorf("%s has index %d (stored: %t), want %d", name, got, stored, want)
				}
				if key := fmt.Sprint(i.Config, got); used[key] {
					t.Errorf("two instances of the same version have index %d, want unique indexes", got)
				} else {
					used[key] = true
				}
			}
			if w.play("> lead\n"); !maps.Equal(InstanceIndexes(w.entries), indexes) {
				t.Errorf("the instance indexes changed from %v to %v after a failover, want them unchanged",
					indexes, InstanceIndexes(w.entries))
			}
		})
	}
}
