package simulation

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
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
)

// apply returns a history with the volumes of the scope.
func (s scope) apply(sc scenario) scenario {
	if s.perNode {
		sc.settings = append(sc.settings, "per-node")
	}
	// The step "unmount" affects only persistent volumes.
	sc.steps = slices.DeleteFunc(slices.Clone(sc.steps), func(st step) bool {
		return st.op == "unmount" && len(s.groups) > 0
	})
	for n, st := range sc.steps {
		if !strings.Contains(st.body, `"persistent"`) || strings.Contains(st.body, `"containers"`) {
			continue
		}
		var app object
		mustDecode(st.body, &app)
		id, _ := app["id"].(string)
		if st.op == "update" {
			id = st.args[0]
		}
		s.rewrite(id, app)
		sc.steps[n].body = string(must(json.Marshal(app)))
	}
	return sc
}

func (s scope) rewrite(id string, app object) {
	container := app["container"].(object)
	volumes := container["volumes"].([]any)
	if !s.persistent {
		volumes = nil
	}
	for _, suffix := range s.groups {
		volumes = append(volumes, object{"containerPath": suffix, "groupVolume": path.Base(id) + "-" + suffix})
	}
	container["volumes"] = volumes

	if s.perNode {
		app["mode"] = "global"
		delete(app, "instances")
	} else if len(s.groups) > 0 {
		delete(app, "mode")
	}
}

// groupLine returns the line of the group volume that tasks on a host mount by a key. If the volume has data per node,
// each host has its own.
func (w *world) groupLine(key, host string) *groupLine {
	if w.scenario.has("per-node") {
		key += "@" + host
	}
	w.groupLines[key] = cmp.Or(w.groupLines[key], &groupLine{})
	return w.groupLines[key]
}

// waiveDispensableCopy records that the node of a group volume is gone, which gives up its data unless a writer waits
// for it.
func (w *world) waiveDispensableCopy(v services.VolumeSet) {
	waits := func(user string) bool {
		a := w.scheduler().App(user)
		return a != nil && !w.mayStartEmpty(a, v.Agent)
	}
	if v.GroupVolume != "" && v.Index >= 0 && !v.Shared && !slices.ContainsFunc(v.Users, waits) {
		w.waiveGroupVolume(keyOf(v.Volumes[0].ID), v.Host)
	}
}

// isLostGroupVolume also covers a machine that has left the cluster without being declared gone.
func (w *world) isLostGroupVolume(v services.VolumeSet) bool {
	return v.GroupVolume != "" && v.Index >= 0 && (v.State == services.Lost || w.deadAgents[v.Agent])
}

// awaitsFile reports whether a service needs a group volume whose data is lost, and that has no copy to replace it with.
// The simulated user has no file to restore it from.
func (w *world) awaitsFile(service string) bool {
	return slices.ContainsFunc(w.scheduler().Volumes(nil), func(v services.VolumeSet) bool {
		return w.isLostGroupVolume(v) && slices.Contains(v.Users, service) && len(w.completeCopiesOf(v)) == 0
	})
}

// separatedVolumes returns two live volumes that a service needs on one node, if they are on different ones. A request
// for a single volume can cause that. The second is a group volume.
func (w *world) separatedVolumes(service string) []services.VolumeSet {
	if w.oracle == nil || w.scenario.has("per-node") {
		return nil
	}
	ids := w.volumeIDsOf(service)
	live := slices.DeleteFunc(w.scheduler().Volumes(nil), func(v services.VolumeSet) bool {
		return !slices.Contains(ids, v.Service) || (v.State != services.InUse && v.State != services.Waiting)
	})
	for _, v := range live {
		for _, other := range live {
			if other.GroupVolume != "" && other.Agent != v.Agent {
				return []services.VolumeSet{v, other}
			}
		}
	}
	return nil
}

// reuniteWriters runs the move that the obstacle of a service with separated volumes suggests.
func (w *world) reuniteWriters() {
	for _, id := range w.serviceIDs {
		pair := w.separatedVolumes(id)
		if pair == nil || w.scenario.has("project") { // see reuniteProject
			continue
		}
		w.request(func(s *services.Scheduler, now time.Time) error {
			r := services.MoveRequest{Kind: protection.Relocation, Service: pair[1].Service, Agent: pair[0].Agent}
			_, err := s.StartMove(now, r, w.machines())
			return err
		})
	}
}
