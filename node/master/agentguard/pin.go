package agentguard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/extension/privilege"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

const (
	maxPinned = 128 << 10 // bytes
	// Detected memory and disk sizes vary, for example with the kernel. Growth of up to this many percent is ignored
	// without a report.
	unreportedGrowth = 5
	maxComparedRoles = 256 // comparing two lists of roles takes quadratic time
)

// pinnedInfo returns the description that is stored for a node. If there is none, it stores the reported one.
func (t *term) pinnedInfo(peer string, stored *record, reported *mesos.AgentInfo, approvals []Approval) (*mesos.AgentInfo, error) {
	if stored.Pinned == nil {
		own := &mesos.AgentInfo{
			Hostname: new(reported.GetHostname()), Attributes: reported.Attributes, Domain: reported.Domain,
			Resources: resource.Of(reported.Resources...).Unallocate().Original().Proto(),
		}
		for _, a := range approvals {
			a.removeFrom(own)
		}
		encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(own)
		if err != nil {
			return nil, err
		}
		if len(encoded) > maxPinned {
			return nil, fmt.Errorf("the agent's configured resources and attributes have %d bytes, but the limit is %d",
				len(encoded), maxPinned)
		}
		err = t.table.UpdateRecord(context.Background(), peer, func(r *record) {
			if r.Pinned == nil {
				r.Pinned, r.PinnedTexts = encoded, nil
			}
			*stored = *r
		})
		if err != nil {
			return nil, err
		}
	}
	pinned := &mesos.AgentInfo{}
	return pinned, proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(stored.Pinned, pinned)
}

// applyPinned limits a registration to the node's pinned description, and reports the differences as a problem.
func (l *agentLink) applyPinned(r *protocol.Register, stored record) error {
	info := r.GetAgent()
	total, err := resource.FromProto(info.GetResources())
	if info == nil || err != nil {
		return err // the master rejects a registration without a description
	}
	approvals, err := l.approvals()
	if err != nil {
		return err
	}
	pinned, err := l.term.pinnedInfo(l.peer, &stored, info, approvals)
	if err != nil {
		return err
	}
	for _, a := range approvals {
		a.apply(pinned, info)
	}
	if err := l.checkVolumeSizes(info, total, resource.Of(pinned.Resources...)); err != nil {
		return err
	}
	pinned.Attributes = limitPrivilegedRoles(pinned.Attributes, privilege.Advertised(info.Attributes))
	ignored := changedProperties(info, pinned)
	texts := stored.PinnedTexts
	if len(r.AttributeTexts) > 0 && equalAttributes(info.Attributes, pinned.Attributes) {
		if texts, err = l.acceptedTexts(r.AttributeTexts, stored, approvals); err != nil {
			return err
		}
		if !maps.Equal(texts, r.AttributeTexts) {
			ignored = append(ignored, "changed attributes")
		}
	}
	r.AttributeTexts = texts
	info.Hostname, info.Attributes, info.Domain = pinned.Hostname, pinned.Attributes, pinned.Domain

	total = total.Unallocate()
	accepted := limitResources(total, resource.Of(pinned.Resources...))
	l.capacity = accepted.Quantities()
	if excess := total.Sub(accepted); !excess.Empty() {
		if info.Resources = accepted.Proto(); !isSmallGrowth(excess, l.capacity) {
			ignored = append(ignored, fmt.Sprintf("additional resources %.200q", excess.String()))
		}
	}
	r.Oversubscribed = limitRevocable(r.Oversubscribed, l.capacity)
	if len(ignored) > 0 {
		r.Withheld = slices.Insert(r.Withheld, 0, fmt.Sprintf(
			"ignoring its %s: if you made this change, run `muster node accept --resources %s`",
			strings.Join(ignored, ", "), l.peer))
	}
	return nil
}

// acceptedTexts returns the typed form of a node's numeric attributes. Constraints match it, so it is pinned too. That
// happens when it is first reported, because a pinned description may lack it.
func (l *agentLink) acceptedTexts(reported map[string]string, stored record, approvals []Approval) (map[string]string, error) {
	if slices.ContainsFunc(approvals, func(a Approval) bool { return maps.Equal(a.AttributeTexts, reported) }) {
		return reported, nil
	}
	if stored.PinnedTexts != nil || proto.Size(&protocol.Register{AttributeTexts: reported}) > maxPinned {
		return stored.PinnedTexts, nil
	}
	err := l.term.table.UpdateRecord(context.Background(), l.peer, func(r *record) {
		if r.PinnedTexts == nil {
			r.PinnedTexts = reported
		}
		stored = *r
	})
	return stored.PinnedTexts, err
}

// errOversizedVolumes closes the link, like errNotAccepted. Volumes count toward quotas, but cannot be left out of a
// registration, because their instances could start empty.
var errOversizedVolumes = errors.New("the node's volumes are larger than its accepted disk space: " +
	"if you have added disk space, run `muster node accept --resources NODE`")

// HasOversizedVolumes reports whether a node cannot register until an admin accepts its resources.
func (g *Guard) HasOversizedVolumes(peer string) (oversized bool) {
	if t := g.term.Load(); t != nil {
		_, oversized = t.oversized.Load(peer)
	}
	return oversized
}

// checkVolumeSizes returns an error if a node's volumes together exceed all its pinned disks, and records that.
func (l *agentLink) checkVolumeSizes(info *mesos.AgentInfo, total, pinned resource.Set) error {
	var gone bool // the master rejects such an agent, which then kills its tasks
	l.term.Read(func(s *registry.State) { gone = s.Agent(info.GetId().GetValue()).GetStatus() == registry.Agent_GONE })
	size, limit := total.PersistentVolumes().Scalar("disk"), pinned.Scalar("disk")
	if gone || size-limit <= limit/100*unreportedGrowth {
		l.term.oversized.Delete(l.peer)
		return nil
	}
	if _, logged := l.term.oversized.Swap(l.peer, true); !logged {
		l.term.guard.cfg.Log.Warn("an agent's registration waits for an admin", "peer", l.peer, "err", errOversizedVolumes)
	}
	return errOversizedVolumes
}

// limitPrivilegedRoles returns the pinned attributes without the roles that the node no longer allows. The node would
// otherwise keep receiving tasks that it rejects.
func limitPrivilegedRoles(pinned []*mesos.Attribute, reported privilege.Roles) []*mesos.Attribute {
	accepted := privilege.Advertised(pinned)
	if len(accepted) == 0 || len(reported) > maxComparedRoles {
		return pinned
	}
	remaining := slices.DeleteFunc(accepted, func(role string) bool { return !reported.Allow(role) })
	return withPrivilegedRoles(pinned, remaining)
}

func changedProperties(info, pinned *mesos.AgentInfo) (changes []string) {
	if info.GetHostname() != pinned.GetHostname() {
		changes = append(changes, fmt.Sprintf("new hostname %.100q", info.GetHostname()))
	}
	if !equalAttributes(info.Attributes, pinned.Attributes) {
		changes = append(changes, "changed attributes or privileged_roles")
	}
	if !proto.Equal(info.Domain, pinned.Domain) {
		changes = append(changes, "changed region or zone")
	}
	return changes
}

// limitResources returns the part of total that fits in limit. Dynamic reservations have priority. Volumes are always
// kept, because their instances could otherwise start empty.
func limitResources(total, limit resource.Set) resource.Set {
	converted := total.Converted()
	plain := total.Sub(converted)
	original := converted.Original()
	if !limit.Contains(original) { // proofs do not cover amounts
		converted = limitReservations(converted, limit)
		original = converted.Original()
	}
	return converted.Add(intersect(plain, limit.Sub(original)))
}

// limitReservations returns all volumes, and the other reservations that fit in limit. An honest node exceeds its limit
// after the restore of a snapshot from before it grew, and its instances need their reservations to restart.
func limitReservations(converted, limit resource.Set) resource.Set {
	volumes := converted.PersistentVolumes()
	kept, free := volumes.Proto(), limit.Sub(volumes.Original())
	for _, r := range converted.Sub(volumes).Proto() {
		if needed := resource.Of(r).Original(); free.Contains(needed) {
			kept, free = append(kept, r), free.Sub(needed)
		}
	}
	return resource.Of(kept...)
}

func intersect(a, b resource.Set) resource.Set { return a.Sub(a.Sub(b)) }

// limitRevocable limits an estimate to the node's capacity, because only allocated resources can be oversubscribed.
func limitRevocable(estimate []*mesos.Resource, capacity resource.Quantities) []*mesos.Resource {
	return intersect(resource.Of(estimate...), capacity.AsRevocable()).Proto()
}

func isSmallGrowth(excess resource.Set, capacity resource.Quantities) bool {
	return !slices.ContainsFunc(excess.Names(), func(name string) bool {
		return name != "mem" && name != "disk" || excess.Scalar(name) > capacity.Get(name)/100*unreportedGrowth
	})
}
