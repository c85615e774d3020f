package services

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// A resident instance has persistent volumes: what it needs is reserved on its agent, under its name. When its task
// ends it lies dormant, and starts again there and nowhere else, with its data.

// reservedFor labels reservations with the instance that they are for, as Marathon's do.
const reservedFor = "marathon_task_id"

// LocalVolume is a persistent volume of an instance.
type LocalVolume struct {
	Path string `json:"path"` // in its sandbox
	ID   string `json:"id"`
}

// CheckResident says what may not change of a service while it has volumes.
func checkResident(before, next *app.App) error {
	if before == nil || next == nil || !before.Resident() {
		return nil
	}
	var errs app.Errors
	for path, same := range map[string]bool{
		"/cpus": before.CPUs == next.CPUs, "/mem": before.Mem == next.Mem, "/disk": before.Disk == next.Disk, "/gpus": before.GPUs == next.GPUs,
		"/container/volumes": reflect.DeepEqual(persistent(before), persistent(next)),
	} {
		if !same {
			errs = append(errs, app.FieldError{Path: path, Errors: []string{"cannot be changed while the service has persistent volumes: they are reserved together"}})
		}
	}
	if len(errs) == 0 {
		return nil
	}
	slices.SortFunc(errs, func(a, b app.FieldError) int { return strings.Compare(a.Path, b.Path) })
	return errs
}

// instanceOf is the instance that a resource is reserved for, "" for none.
func instanceOf(r *mesos.Resource) string {
	for _, info := range r.GetReservations() {
		for _, l := range info.GetLabels().GetLabels() {
			if l.GetKey() == reservedFor {
				return l.GetValue()
			}
		}
	}
	return ""
}

// separate takes out of an offer what is reserved for instances.
func separate(list []*mesos.Resource) (free []*mesos.Resource, held map[string][]*mesos.Resource) {
	held = map[string][]*mesos.Resource{}
	for _, r := range list {
		if id := instanceOf(r); id != "" {
			held[id] = append(held[id], r)
		} else {
			free = append(free, r)
		}
	}
	return free, held
}

// dormant are a service's instances that lie so, by the time they were started first.
func (sv *Service) dormant() (out []*Instance) {
	for _, i := range sv.Instances {
		if i.Dormant {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(a, b *Instance) int { return strings.Compare(a.Task, b.Task) })
	return out
}

// wake starts dormant instances where their volumes are offered. It returns how many may be made anew.
func (s *Scheduler) wake(now time.Time, sv *Service, offers []*offer) int {
	sleeping := sv.dormant()
	left := len(sleeping)
	for _, i := range sleeping {
		for _, o := range offers {
			held := o.held[i.ID()]
			if sv.starts == 0 || len(held) == 0 {
				continue
			}
			ports, short := pickPorts(o.left, sv.Active, rand.New(s.random))
			if short != "" {
				sv.refusals[i.Agent] = Refusal{Agent: i.Agent, Host: i.Host, Reason: InsufficientPorts, Text: short, Time: now}
				continue
			}
			mine := portsOf(o.left, ports)
			o.left = o.left.Sub(mine)
			delete(o.held, i.ID())
			s.restartInstance(now, sv, i, ports)
			o.start(sv.Active, i, held, mine)
			sv.starts--
			left--
			break
		}
		if i.Dormant {
			sv.refusals[i.Agent] = Refusal{Agent: i.Agent, Host: i.Host, Reason: "NoCorrespondingReservationFound", Text: "its volume is there, and is not offered", Time: now}
		}
	}
	return max(sv.starts-left, 0)
}

// restartInstance gives an instance another task.
func (s *Scheduler) restartInstance(now time.Time, sv *Service, i *Instance, ports []uint64) {
	s.delist(sv, i)
	s.write(instanceKey(i.Task), nil)
	_, run, _ := strings.Cut(i.Task, "._app.")
	n, _ := strconv.Atoi(run) // this package's own
	a := sv.Active
	*i = Instance{
		Service: i.Service, Task: fmt.Sprintf("%s._app.%d", i.ID(), n+1), Agent: i.Agent, Host: i.Host, Region: i.Region, Zone: i.Zone, Role: i.Role, At: i.At,
		Volumes: i.Volumes, Version: a.Version, Config: a.VersionInfo.LastConfigChange, Ports: ports, State: mesos.TaskState_TASK_STAGING.String(), Staged: now,
	}
	i.Members = membersOf(a, i)
	s.enlist(sv, i)
	s.storeInstance(i)
}

// reserve has what a new instance uses reserved for it, with volumes on the disks chosen for them, and returns that.
func reserve(a *app.App, i *Instance, o *offer, uses resource.Set, disks []*mesos.Resource) []*mesos.Resource {
	info := &mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &a.Role, Principal: proto.String(acl.Services), Labels: labels(map[string]string{reservedFor: i.ID()})}
	reserved := uses.Proto()
	for _, r := range reserved {
		r.Reservations = []*mesos.Resource_ReservationInfo{info}
	}
	all, volumes := slices.Clone(reserved), []*mesos.Resource(nil)
	for n, v := range persistent(a) {
		disk := disks[n]
		disk.AllocationInfo, disk.Reservations = o.GetAllocationInfo(), []*mesos.Resource_ReservationInfo{info}
		all = append(all, disk)
		id := strings.ReplaceAll(strings.Trim(a.ID, "/"), "/", "_") + "#" + strings.ReplaceAll(v.path, "/", "_") + "#" + strings.TrimPrefix(i.ID()[strings.Index(i.ID(), ".instance-"):], ".instance-")
		made := proto.CloneOf(disk)
		made.Disk = &mesos.Resource_DiskInfo{
			Source:      disk.GetDisk().GetSource(),
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id, Principal: info.Principal}, Volume: &mesos.Volume{ContainerPath: &v.path, Mode: mesos.Volume_RW.Enum()},
		}
		volumes = append(volumes, made)
		i.Volumes = append(i.Volumes, LocalVolume{v.path, id})
	}
	o.operations = append(o.operations,
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: all}},
		&mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes}},
	)
	return slices.Concat(reserved, volumes)
}

// sleep keeps an ended instance with its data, or gives both up where the service is gone.
func (s *Scheduler) sleep(sv *Service, i *Instance) {
	if i.Wipe || sv.App == nil {
		s.release(sv, i)
		return
	}
	i.Dormant, i.Killed, i.Unreachable, i.Healthy = true, time.Time{}, time.Time{}, nil
	s.storeInstance(i)
	s.changed[sv.id] = true
}

// release gives up an instance's volumes and reservations, when they are offered next.
func (s *Scheduler) release(sv *Service, i *Instance) {
	s.delist(sv, i)
	i.Dormant, i.Wipe = true, true
	s.releasing[i.ID()] = i
	s.storeInstance(i)
	s.changed[sv.id], s.more = true, true
}

// free gives back what was reserved for released instances. They are forgotten when their agent is offered
// without it.
func (s *Scheduler) free(offers []*offer) {
	for _, o := range offers {
		for id, i := range s.releasing {
			held := o.held[id]
			if i.Agent != o.GetAgentId().GetValue() {
				continue
			}
			if len(held) == 0 {
				delete(s.releasing, id)
				s.write(instanceKey(i.Task), nil)
				continue
			}
			var volumes, plain []*mesos.Resource
			for _, r := range held {
				p := proto.Clone(r).(*mesos.Resource)
				if r.GetDisk().GetPersistence() != nil {
					volumes = append(volumes, r)
					if p.Disk = nil; r.Disk.Source != nil {
						p.Disk = &mesos.Resource_DiskInfo{Source: r.Disk.Source}
					}
				}
				plain = append(plain, p)
			}
			if len(volumes) > 0 {
				o.operations = append(o.operations, &mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: volumes}})
			}
			o.operations = append(o.operations, &mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE.Enum(), Unreserve: &mesos.Offer_Operation_Unreserve{Resources: plain}})
		}
	}
}
