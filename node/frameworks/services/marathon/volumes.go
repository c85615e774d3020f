package marathon

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/frameworks/storage/restore"
	"muster/node/volumes/wire"
)

// The routes below /v2/volumes are a muster extension. Marathon does not have them.

// VolumeSet describes the persistent volumes of one instance.
type VolumeSet struct {
	InstanceID string        `json:"instanceId"`
	ServiceID  string        `json:"serviceId"`
	Index      *int          `json:"index,omitempty"` // absent if the volumes are orphaned or being wiped
	State      string        `json:"state"`
	Host       string        `json:"host"`
	AgentID    string        `json:"agentId"`
	Role       string        `json:"role"`
	Ports      []uint64      `json:"ports"`
	Volumes    []LocalVolume `json:"volumes"`

	// See storage.VolumeSet for these fields.
	CopyOf   *int      `json:"copyOf,omitempty"`
	Live     bool      `json:"live,omitempty"`
	Diverged bool      `json:"diverged,omitempty"`
	Time     time.Time `json:"time,omitzero"`
	Lineage  string    `json:"lineage,omitempty"`

	// These are set for a copy of a group volume, whose ServiceID has the form /GROUP/@NAME.
	GroupVolume string   `json:"groupVolume,omitempty"` // such as /shop/uploads
	Shared      bool     `json:"shared,omitempty"`      // it has the Compose scope shared
	Global      bool     `json:"global,omitempty"`      // each node has its own data, because of a global service
	Users       []string `json:"users,omitempty"`       // the services that mount it

	Progress     wire.Progress `json:"progress,omitzero"`      // of a standby copy's current pass
	StandbyError string        `json:"standbyError,omitempty"` // why the standby copy of these volumes is not being updated

	// These describe a complete standby copy. See storage.Readiness.
	Ready    bool      `json:"ready,omitempty"`
	NotReady string    `json:"notReady,omitempty"` // why a recovery would not work
	Remedy   string    `json:"remedy,omitempty"`
	Replaces string    `json:"replaces,omitempty"` // the copy is for the machine that replaces this node
	Verified time.Time `json:"verified,omitzero"`
	Frozen   float64   `json:"frozenSeconds,omitempty"`
}

// LocalVolume is one persistent volume of an instance.
type LocalVolume struct {
	Path      string  `json:"containerPath"`
	ID        string  `json:"persistenceId"`
	ServiceID string  `json:"runSpecId"`
	UUID      string  `json:"uuid"`
	Size      float64 `json:"size,omitempty"` // in MiB; not in Marathon
}

func localVolumes(service string, volumes []placement.Volume) []LocalVolume {
	out := []LocalVolume{}
	for _, v := range volumes {
		if v.ID != "" {
			out = append(out, LocalVolume{v.Path, v.ID, service, v.ID[strings.LastIndex(v.ID, "#")+1:], v.Size})
		}
	}
	return out
}

// currentMachines returns the current agents, bypassing the cache. With cached data, a reservation that was just
// released would look orphaned.
func (a *API) currentMachines(r *http.Request) []placement.Machine {
	if a.info.Machines == nil {
		return nil
	}
	return a.info.Machines(r.Context())
}

// VolumeList is the response of GET /v2/volumes.
type VolumeList struct {
	Volumes []VolumeSet `json:"volumes"`
	// AwaitedHosts lists the nodes that have not reported since a recovery. They may have further volumes.
	AwaitedHosts []string `json:"awaitedHosts,omitempty"`
	// CompleteDeletions makes the CLI of 0.7.0 delete the copies of a group volume together with it.
	CompleteDeletions bool `json:"completeDeletions,omitempty"`
}

// listVolumes serves GET /v2/volumes[?service=ID][&related=true][&groupVolumes=true]. It lists the copies of group
// volumes only on request, because a client could take their IDs for those of services. The CLI of 0.7.0 also requests
// them with untracked=true.
func (a *API) listVolumes(w http.ResponseWriter, r *http.Request) error {
	machines := a.currentMachines(r)
	if err := a.learnCopies(r.Context(), machines); err != nil {
		return err
	}
	var selects func(string) bool
	var all []storage.VolumeSet
	var awaited []string
	obstacles, readiness := map[string]string{}, map[string]storage.Readiness{}
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		s.Storage().ConfirmSplitVolumes(now) // the CLI lists the volumes after each deletion
		all, selects = s.Storage().Volumes(machines), a.selection(r, s, false)
		awaited = s.AwaitedHosts()
		for _, st := range s.Storage().Standbys() {
			obstacles[st.Instance] = st.Obstacle
		}
		for _, one := range s.Storage().Readiness() {
			readiness[one.Copy] = one
		}
		return nil
	}); err != nil {
		return err
	}
	groups := r.URL.Query().Get("service") != "" || flag(r, "groupVolumes", false) || flag(r, "untracked", false)
	out := []VolumeSet{}
	for _, v := range all {
		if !selects(v.Service) || v.GroupVolume != "" && !groups {
			continue
		}
		set := VolumeSet{
			InstanceID: v.Instance, ServiceID: v.Service, State: v.State, Host: v.Host, AgentID: v.Agent, Role: v.Role,
			Ports: hostPorts(v.Ports), Volumes: localVolumes(v.Service, v.Volumes),
			Live: v.Live, Time: v.AsOf, Lineage: v.CopyLineage, StandbyError: obstacles[v.Instance], Diverged: v.Diverged,
		}
		if one, known := readiness[v.Instance]; known {
			set.Ready, set.NotReady, set.Remedy = one.Obstacle == "", one.Obstacle, one.Remedy
			set.Replaces, set.Verified, set.Frozen = one.GlobalHost, one.Verified, one.Frozen.Seconds()
		}
		set.GroupVolume, set.Shared, set.Global, set.Users = v.GroupVolume, v.Shared, v.PerNode, v.Users
		if v.CopyOf >= 0 {
			set.CopyOf = &v.CopyOf
		}
		if v.State == storage.Standby && a.info.Volumes != nil {
			set.Progress, _ = a.info.Volumes.Progress(v.Instance)
		}
		if v.Index >= 0 {
			set.Index = &v.Index
		}
		out = append(out, set)
	}

	return write(w, http.StatusOK, VolumeList{Volumes: out, AwaitedHosts: awaited, CompleteDeletions: groups})
}

// attachVolumes serves POST /v2/volumes/{instance}/attach?index=N[&force=true][&groupVolumes=false].
func (a *API) attachVolumes(w http.ResponseWriter, r *http.Request) error {
	index, err := strconv.Atoi(r.URL.Query().Get("index"))
	if err != nil {
		return invalid("/index", "%q is not an instance index", r.URL.Query().Get("index"))
	}
	id := r.PathValue("instance")
	if !flag(r, "force", false) {
		if err := a.checkOrphan(w, r, id, index); err != nil {
			return err
		}
	}

	request := restore.AttachRequest{
		Copy: id, Index: index, SingleVolume: !flag(r, "groupVolumes", true),
		OnDamage: protection.DamagePolicy(flag(r, "force", false)), WithinQuota: a.grant(r).Group != "",
	}
	machines := a.currentMachines(r)
	var plan restore.Attachment
	var replaced []storage.VolumeSet
	err = a.withWriters(r, func(s *services.Scheduler, now time.Time) (err error) {
		request.Authorize = a.authorizer(r, s)
		plan, err = restore.PlanAttachment(request, s.Storage(), machines)
		if err != nil {
			return err
		}
		replaced = replacedVolumes(s, plan.InPlace)
		return plan.AttachInPlace(now, s.Storage(), machines)
	})
	needsMove := errors.Is(err, storage.ErrNeedsMove) && a.info.Volumes != nil
	if err != nil && !needsMove {
		return err
	}
	warn(w, plan.Warnings)
	if !needsMove {
		if a.info.Volumes != nil {
			warn(w, describeOldTasks(replaced, a.findUnavailable(r.Context(), replaced)))
		}
		return write(w, http.StatusOK, map[string]string{"instanceId": id})
	}

	m, err := a.startFromCopy(w, r, plan.Move)
	if err != nil {
		return err
	}
	return write(w, http.StatusOK, map[string]string{"instanceId": id, "moveId": m.ID})
}

// wipeVolumes serves DELETE /v2/volumes/{instance}.
func (a *API) wipeVolumes(w http.ResponseWriter, r *http.Request) error {
	return a.changeVolumes(w, r, func(s *services.Scheduler, now time.Time, machines []placement.Machine) error {
		return s.Storage().WipeVolumes(now, r.PathValue("instance"), machines)
	})
}

// cancelWipe serves POST /v2/volumes/{instance}/undelete. A copy of a group volume needs the parameter host.
func (a *API) cancelWipe(w http.ResponseWriter, r *http.Request) error {
	return a.changeVolumes(w, r, func(s *services.Scheduler, now time.Time, machines []placement.Machine) error {
		if q := r.URL.Query(); q.Has("host") {
			generation, _ := strconv.ParseUint(q.Get("generation"), 10, 32) // the node reports a higher one
			return s.Storage().RecallCopy(now, r.PathValue("instance"), q.Get("host"), generation)
		}
		s.Storage().CancelWipe(now, r.PathValue("instance"))
		s.Storage().RecordUndeleted(r.PathValue("instance"), machines)
		return nil
	})
}

// changeVolumes authorizes and applies a change to volumes. Changing the volumes of a deleted service requires
// permission to run tasks as root.
func (a *API) changeVolumes(
	w http.ResponseWriter, r *http.Request, change func(*services.Scheduler, time.Time, []placement.Machine) error,
) error {
	machines, id := a.currentMachines(r), r.PathValue("instance")
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		if err := a.mayUseVolumes(r, s, "change", placement.ServiceOf(id)); err != nil {
			return err
		}
		return change(s, now, machines)
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, map[string]string{"instanceId": id})
}
