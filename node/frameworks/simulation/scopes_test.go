package simulation

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/recovery"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage"
	"muster/offers/registry"
)

// A scope says which volumes the services of a history have. The generators write histories for persistent volumes,
// and a scope rewrites their definitions.
type scope struct {
	name       string
	persistent bool     // each index has a persistent volume
	groups     []string // each service writes to group volumes with these suffixes
	perNode    bool     // the services are global
}

var (
	indexAndShared = scope{name: "index-and-shared", persistent: true, groups: []string{"wal"}}
	twoShared      = scope{name: "two-shared", groups: []string{"files", "wal"}}

	scopes = []scope{
		{name: "index", persistent: true},
		{name: "shared", groups: []string{"files"}},
		indexAndShared,
		twoShared,
		{name: "node", persistent: true, perNode: true},
		{name: "node-group", groups: []string{"files"}, perNode: true},
		{name: "node-and-node-group", persistent: true, groups: []string{"wal"}, perNode: true},
	}
)

// volumeHistories lists the kinds of history for the data oracle.
var volumeHistories = []struct {
	name     string
	generate func(uint64) scenario
}{
	{"Data", generateData},
	{"Rewind", generateRewind},
	{"Standby", generateStandby},
	{"Project", generateProject},
	{"Replacement", generateReplacement},
	{"Worker", generateWorkerVolumes},
	{"Upgrade", generateVolumeUpgrade},
	{"Instant", generateAttachments},
}

// TestScopeHistories runs every kind of volume history for every scope. Each seed belongs to one such pair.
func TestScopeHistories(t *testing.T) {
	t.Parallel()
	pairs := uint64(len(volumeHistories) * len(scopes))
	seeds := make([][]uint64, pairs)
	for _, seed := range seedRange(*scoped) {
		pair := (seed + seed/pairs) % pairs // the lowest bits select the settings, so they must vary within a pair
		seeds[pair] = append(seeds[pair], seed)
	}

	for k, kind := range volumeHistories {
		for n, s := range scopes {
			t.Run(kind.name+"/"+s.name, func(t *testing.T) {
				playEachSeed(t, seeds[k*len(scopes)+n], func(seed uint64) scenario { return s.apply(kind.generate(seed)) })
			})
		}
	}
}

// TestScopesHaveTheirVolumes checks that the scheduler accepts the rewritten definitions. Otherwise their histories would
// pass without a process.
func TestScopesHaveTheirVolumes(t *testing.T) {
	for _, kind := range volumeHistories {
		for _, s := range scopes {
			sc := s.apply(kind.generate(1))
			w := newWorld(sc, nil)
			w.runServices(sc.steps[slices.IndexFunc(sc.steps, func(st step) bool { return st.op == "run" })])
			w.advance(5 * time.Second)
			w.stopWorker()

			processes := w.processesOf(w.serviceIDs[0])
			if len(processes) == 0 {
				t.Fatalf("%s/%s: no process has started", kind.name, s.name)
			}
			p := processes[0]
			got := [3]bool{len(p.mounts) > 0, len(p.groupMounts()) > 0, w.scheduler().App(p.owner).IsGlobal()}
			if want := [3]bool{s.persistent, len(s.groups) > 0, s.perNode}; got != want {
				t.Errorf("%s/%s: persistent, group and global are %v, want %v", kind.name, s.name, got, want)
			}
		}
	}
}

// apply returns a history with the volumes of the scope.
func (s scope) apply(sc scenario) scenario {
	isProject := sc.has("project")
	if isProject && !s.isShared() {
		sc.settings = slices.DeleteFunc(sc.settings, func(setting string) bool { return setting == "project" })
	}

	var steps []step
	for _, st := range sc.steps {
		switch {
		case st.op == "job" && !s.isShared(): // a job has no index, and no node of its own
			continue
		case strings.HasSuffix(st.op, "-project") && !s.isShared():
			st = step{op: strings.TrimSuffix(st.op, "project") + "volume", args: []string{st.args[0], "0"}}
		case (st.op == "run" || st.op == "update") && strings.Contains(st.body, `"volumes"`):
			st.body = s.rewrite(st, isProject)
		}
		steps = append(steps, st)
	}
	sc.steps = steps
	return sc
}

func (s scope) isShared() bool { return len(s.groups) > 0 && !s.perNode }

// rewrite returns the definition in a step with the volumes of the scope. The services of a project keep the group
// volumes that they have in common, if the scope has any.
func (s scope) rewrite(st step, isProject bool) string {
	var app object
	mustDecode(st.body, &app)
	id, _ := app["id"].(string)
	if st.op == "update" {
		id = st.args[0]
	}
	if app["containers"] != nil { // the other scopes use an app in place of a pod
		if !s.perNode && len(s.groups) == 0 {
			return st.body
		}
		delete(app, "containers")
		delete(app, "volumes")
		app["cmd"] = "serve"
		app["container"] = object{"volumes": []any{object{"containerPath": "data", "persistent": object{"size": 16}}}}
	}

	container := app["container"].(object)
	volumes := slices.DeleteFunc(container["volumes"].([]any), func(v any) bool {
		if v.(object)["persistent"] != nil {
			return !s.persistent
		}
		return len(s.groups) == 0
	})
	for _, suffix := range s.groups {
		if !isProject {
			volumes = append(volumes, object{"containerPath": suffix, "groupVolume": path.Base(id) + "-" + suffix})
		}
	}
	container["volumes"] = volumes

	if isProject && !s.isShared() { // these tie the project to one node
		delete(app, "labels")
		delete(app, "constraints")
	}
	delete(app, "mode")
	if s.perNode {
		app["mode"] = "global"
		delete(app, "instances")
	}
	return string(must(json.Marshal(app)))
}

// hasDataPerNode reports whether the scenario has a global user of group volumes. All of its group volumes then have
// separate data on each node.
func (w *world) hasDataPerNode() bool {
	return slices.ContainsFunc(w.scenario.steps, func(st step) bool {
		return strings.Contains(st.body, `"mode":"global"`) && strings.Contains(st.body, `"groupVolume"`)
	})
}

// groupLine returns the line of the group volume that tasks on a host mount by a key. If the volume has data per node,
// each host has its own.
func (w *world) groupLine(key, host string) *groupLine {
	key = w.groupLineKey(key, host)
	w.groupLines[key] = cmp.Or(w.groupLines[key], &groupLine{})
	return w.groupLines[key]
}

func (w *world) groupLineKey(key, host string) string {
	if w.hasDataPerNode() {
		return key + "@" + host
	}
	return key
}

// waiveUnknownGroupVolumes exempts the data that no recovered leader can know of, until its machine registers. It is
// called after a recovery, and when a node is declared gone during one.
func (w *world) waiveUnknownGroupVolumes() {
	for _, l := range w.groupLines {
		isKnown := func(a *registry.Agent) bool {
			return a.GetPeerId() == l.machine && a.GetStatus() != registry.Agent_GONE
		}
		exists := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.peer() == l.machine })
		if !exists || !slices.ContainsFunc(w.registry.Agents(), isKnown) {
			w.hideIfUnrecorded(l)
		}
	}
}

// hideIfUnrecorded is called when the leader stops waiting for a line's machine. A recorded volume must still wait.
func (w *world) hideIfUnrecorded(l *groupLine) {
	if l.head != 0 && !w.isRecorded(l) {
		l.hidden = true
	}
}

// isRecorded reports whether the state has a live copy of a group volume on the machine with its last write.
func (w *world) isRecorded(l *groupLine) bool {
	return slices.ContainsFunc(w.scheduler().Storage().Volumes(nil), func(v storage.VolumeSet) bool {
		return v.GroupVolume != "" && v.Index >= 0 && w.peers[v.Agent] == l.machine &&
			w.groupLines[w.groupLineKey(keyOf(v.Volumes[0].ID), v.Host)] == l
	})
}

// hideUnreportedGroupVolumes records that a user continues without the node that a difference names.
func (w *world) hideUnreportedGroupVolumes(d recovery.Difference) {
	for agent, peer := range w.peers {
		isNamed := d.ID == recovery.DifferenceID(d.Kind, peer) || d.ID == recovery.DifferenceID(d.Kind, agent)
		for _, l := range w.groupLines {
			if isNamed && l.machine == peer && w.reported[peer] == nil {
				w.hideIfUnrecorded(l)
			}
		}
	}
}

// waiveDispensableCopy records that the node of a group volume is gone. That gives up its data if it has users, and none
// of them waits for it.
func (w *world) waiveDispensableCopy(v storage.VolumeSet) {
	waits := func(user string) bool {
		a := w.scheduler().App(user)
		return a != nil && !w.mayStartEmpty(a, v.Agent)
	}
	users := slices.Concat(v.Users, w.servicesMounting(v.Service)) // a new leader has not indexed the users yet
	if v.GroupVolume != "" && v.Index >= 0 && !v.Shared && len(users) > 0 && !slices.ContainsFunc(users, waits) {
		w.waiveGroupVolume(keyOf(v.Volumes[0].ID), v.Host)
	}
}

// servicesMounting returns the services whose definitions mount the group volume with an ID.
func (w *world) servicesMounting(volume string) (found []string) {
	for _, id := range w.serviceIDs {
		for _, m := range w.scheduler().App(id).GroupMounts() {
			if storage.GroupVolumeID(path.Dir(id), m.Name) == volume {
				found = append(found, id)
			}
		}
	}
	return found
}

// isLostGroupVolume also covers a machine that has left the cluster without being declared gone.
func (w *world) isLostGroupVolume(v storage.VolumeSet) bool {
	return v.GroupVolume != "" && v.Index >= 0 && (v.State == storage.Lost || w.deadAgents[v.Agent])
}

// wipesWhenLost reports whether the simulated user gives up a lost group volume, so that its users start empty. The
// cluster must have reported the loss.
func (w *world) wipesWhenLost(v storage.VolumeSet) bool {
	namesVolume := func(p driver.Problem) bool { return p.ID == v.Service }
	isReported := v.State == storage.Lost || slices.ContainsFunc(w.scheduler().Storage().DegradedVolumes(), namesVolume)
	return w.isLostGroupVolume(v) && isReported && len(w.completeCopiesOf(v)) == 0
}
