package volumes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// notesService does nothing, so that a test can write to its volume with `muster exec`.
const notesService = `
id: /db
cmd: exec sleep 1000
cpus: 0.1
mem: 64
container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
`

type shownCopy struct {
	Name, State, Node, Lineage string
	Time                       time.Time
}

// awaitCopy waits until `muster volume show` lists a copy in a state, with data that is not older than since.
func awaitCopy(t *testing.T, run func(...string) string, service, state string, since time.Time) shownCopy {
	t.Helper()
	var all []shownCopy
	e2e.AwaitFor(t, 2*testbed.Timeout, "a "+state+" copy", func() bool {
		all = nil
		e2e.ParseJSON(t, []byte(run("volume", "show", service, "-o", "json")), &all)
		all = slices.DeleteFunc(all, func(c shownCopy) bool { return c.State != state || c.Time.Before(since) })
		return len(all) > 0
	})
	return all[0]
}

// addNote waits until the instance's volume has exactly the given files, and creates another.
func (l *ledger) addNote(want, name string) {
	l.t.Helper()
	var task string // the service's name is ambiguous while a lost node seems to run the old instance
	e2e.Await(l.t, "a volume with the files "+want, func() bool {
		tasks := l.Nodes[0].Service("db").Tasks
		if len(tasks) != 1 || tasks[0].State != "TASK_RUNNING" {
			return false
		}
		task = tasks[0].ID
		out, err := e2e.TryCLI("exec", "--api", l.api(), task, "--", "ls", "data")
		return err == nil && strings.Join(strings.Fields(string(out)), " ") == want
	})
	l.Nodes[0].AsAdmin("exec", task, "--", "touch", "data/"+name)
}

func TestInstanceContinuesFromAnyCopy_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, Cluster: e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Workers: 1})}
	office, shop := l.Nodes[0], l.Nodes[1]
	l.run("deactivate", office.Name)
	office.RunService(notesService + "standby: {intervalSeconds: 3600}")
	l.addNote("", "a")
	began := time.Now()
	l.run("reactivate", office.Name)
	standby, live := awaitCopy(t, l.run, "db", "standby", began), awaitCopy(t, l.run, "db", "live", time.Time{})
	if standby.Node != office.IP || standby.Lineage != live.Lineage {
		t.Fatalf("got the copy %+v of %+v, want the same lineage on %s", standby, live, office.IP)
	}
	l.addNote("a", "b")
	l.reject("is available on", "volume", "recover", "db")

	shop.Kill() // its instance keeps running
	t.Log(l.run("volume", "recover", "db"))
	l.addNote("a", "c")
	office.RunService(notesService) // further copies would only make the test longer
	shop.MustStart()
	l.AwaitLeader()
	if kept := awaitCopy(t, l.run, "db", "retained", began); kept.Name != live.Name {
		t.Fatalf("got the retained copy %+v, want %+v", kept, live)
	}
	t.Log(l.run("service", "attach", "db", live.Name, "0")) // waits until the old instance has stopped
	l.addNote("a b", "d")

	l.run("service", "wipe", "db", standby.Name)
	awaitCopy(t, l.run, "db", "trashed", began)
	t.Log(l.run("volume", "show", "db"))
	t.Log(l.run("service", "attach", "db", standby.Name, "0"))
	l.addNote("a c", "e")
}
