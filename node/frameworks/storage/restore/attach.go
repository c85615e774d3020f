package restore

import (
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// Copies knows which copies of a writer's volumes are from one instant, and attaches them.
type Copies interface {
	PlanAttachment(
		r storage.MoveRequest, single bool, machines []placement.Machine,
	) ([]storage.RestorePart, storage.Omission, error)
	RunningCopies(r storage.MoveRequest) []storage.RestorePart
	AttachVolumes(now time.Time, id string, index int, machines []placement.Machine) error
}

// AttachRequest is a user's request to give an index the data of a named copy.
type AttachRequest struct {
	Copy  string // its instance ID
	Index int

	SingleVolume bool // the user accepts that the writer's other volumes keep their data
	OnDamage     protection.DamagePolicy
	WithinQuota  bool // see storage.MoveRequest
	Authorize    Authorizer
}

// Attachment is the plan for an AttachRequest.
type Attachment struct {
	// InPlace has the copies to try without a move, in order. It is empty if several copies must switch together.
	InPlace  []storage.RestorePart
	Move     storage.MoveRequest // applies if AttachInPlace returns storage.ErrNeedsMove
	Warnings []string
}

// PlanAttachment adds the copies of the same instant to a named one. It rejects a copy on which a writer would start with
// the current data of another protected volume.
func PlanAttachment(r AttachRequest, c Copies, machines []placement.Machine) (Attachment, error) {
	mayChange := func(id string) error { return r.Authorize("change", id) }
	plan := Attachment{Move: storage.MoveRequest{
		Kind: storage.Attachment, Service: placement.ServiceOf(r.Copy), Index: &r.Index, Copy: r.Copy,
		OnDamage: r.OnDamage, WithinQuota: r.WithinQuota, Authorize: mayChange,
	}}
	if err := mayChange(plan.Move.Service); err != nil {
		return Attachment{}, err
	}

	parts, omitted, err := c.PlanAttachment(plan.Move, r.SingleVolume, machines)
	if err != nil {
		return Attachment{}, err
	}
	if len(omitted.AtRisk) > 0 {
		return Attachment{}, errUnmatchedCopy(r.Copy, omitted)
	}
	if len(omitted.Volumes) > 0 {
		others := strings.Join(omitted.Volumes, ", ")
		plan.Warnings = []string{"the recovery omits other volumes of the same writer: " + others}
	}
	if parts != nil {
		plan.Move.Parts = parts
		return plan, nil
	}

	// The copies that a writer is running on are of one instant, so one choice covers all.
	plan.InPlace = c.RunningCopies(plan.Move)
	if plan.InPlace == nil || r.SingleVolume {
		plan.InPlace = []storage.RestorePart{{Service: plan.Move.Service, Index: r.Index, Copy: r.Copy}}
	}
	for _, p := range plan.InPlace {
		if err := mayChange(p.Service); err != nil {
			return Attachment{}, err
		}
	}
	return plan, nil
}

// AttachInPlace applies a plan without a move, or returns storage.ErrNeedsMove. The catalog must not have changed since
// PlanAttachment.
func (a Attachment) AttachInPlace(now time.Time, c Copies, machines []placement.Machine) error {
	if len(a.InPlace) == 0 {
		return storage.ErrNeedsMove
	}
	for _, p := range a.InPlace {
		if err := c.AttachVolumes(now, p.Copy, p.Index, machines); err != nil {
			return err
		}
	}
	return nil
}
