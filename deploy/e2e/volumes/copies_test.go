package volumes

import (
	"slices"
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
