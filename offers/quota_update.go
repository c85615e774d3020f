package offers

import (
	"errors"
	"time"

	"muster/offers/core/cluster"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/validate"
	"muster/offers/view"
)

// A quota change is validated (offers/validate), committed, and then applied to the allocator. A new leader applies
// quotas before any agent registers. If quotas exist, it waits for most agents before it makes offers.
//
// A role's quota covers its whole subtree. The guarantees of the children must fit within the parent's, so the parent's
// quota must be set first. The top-level guarantees must fit in the cluster, unless the call is forced. After a change,
// offers that exceed a limit or hold resources needed for a guarantee are rescinded, oldest first. Running tasks are
// not affected, unless Config.Reclaim is set (quota_reclaim.go).
//
// Unlike in Mesos, UPDATE_QUOTA accepts nested roles, a call that lists a role twice is rejected, and revocable
// resources do not count towards quota.

// roles manages the quotas and weights of roles.
type roles struct {
	*Master
	waiting    []func() // queued quota changes
	committing bool     // a quota change is being committed

	unmet map[string]guaranteeWait // by role

	checking   bool      // checkLending is scheduled
	hasLender  bool      // an agent that may have revocable resources has registered
	lastDemand time.Time // for revocable resources
}

// maxQuotaCalls limits the number of queued quota changes.
const maxQuotaCalls = 64

// quotaCall handles a call that changes quotas. Such calls are processed one at a time, because each call must be
// validated against the committed result of the previous calls.
func (r *roles) quotaCall(l cluster.Link, id uint64, call *master.Call) {
	if len(r.waiting) >= maxQuotaCalls {
		r.Reply(l, id, cluster.StatusUnavailable, "Too many quota changes are pending: try again")
		return
	}
	r.waiting = append(r.waiting, func() {
		check := validate.QuotaCheck{Quotas: r.Registry.Quotas(), Capacity: r.capacity, Consumed: r.consumed}
		switch configs, err := check.ValidateChange(call); {
		case errors.Is(err, validate.ErrOvercommitted):
			r.Reply(l, id, cluster.StatusConflict, err.Error())
		case err != nil:
			r.Reply(l, id, cluster.StatusBadRequest, err.Error())
		default:
			r.proposeQuota(l, id, configs)
		}
	})
	r.nextQuotaCalls()
}

// nextQuotaCalls processes the queued quota changes in order. It stops when a change has to wait for a commit.
func (r *roles) nextQuotaCalls() {
	for len(r.waiting) > 0 && !r.committing {
		next := r.waiting[0]
		r.waiting = r.waiting[1:]
		next()
	}
}

// proposeQuota commits quota configurations, applies them and replies to the call.
func (r *roles) proposeQuota(l cluster.Link, id uint64, configs []*quota.QuotaConfig) {
	if len(configs) == 0 {
		r.Reply(l, id, cluster.StatusOK, "")
		return
	}
	r.committing = true
	r.Propose(&registry.Op{Op: &registry.Op_UpdateQuota{UpdateQuota: &registry.UpdateQuota{Configs: configs}}}, func(err error) {
		r.committing = false
		if err != nil {
			r.Reply(l, id, cluster.StatusUnavailable, "update quota: "+err.Error())
		} else {
			for _, c := range configs {
				r.applyQuota(c.GetRole())
			}
			r.rescindExcess()
			r.Reply(l, id, cluster.StatusOK, "")
		}
		r.nextQuotaCalls()
	})
}

// applyQuota passes a role's committed quota to the allocator and the view.
func (r *roles) applyQuota(role string) {
	c := r.Registry.Quota(role)
	if c == nil {
		c = &quota.QuotaConfig{Role: new(role)}
	}
	r.Allocator.SetQuota(r.Now, role, resource.QuantitiesOf(c.GetGuarantees()), resource.LimitsOf(c.GetLimits()))
	r.Publish(view.QuotaEvent(c))
}

// rescindExcess rescinds, oldest first, the offers that exceed a quota limit or hold resources needed for a guarantee.
func (r *roles) rescindExcess() {
	for _, o := range cluster.SortOffers(r.Offers) {
		if !r.Allocator.QuotaExcess(o.Role, o.Resources).Empty() {
			r.RescindOffer(o, nil)
		}
	}
}

// capacity returns the total non-revocable resources of all registered agents, including disconnected ones.
func (r *roles) capacity() (sum resource.Quantities) {
	for _, a := range r.Agents {
		sum = sum.Add(a.Total.NonRevocable().Quantities())
	}
	return sum
}

// consumed returns a function that computes a role's quota consumption, excluding resources that are only offered.
func (r *roles) consumed() func(role string) resource.Quantities {
	offered := map[string]resource.Quantities{}
	for _, o := range r.Offers {
		q := o.Resources.Unreserved().NonRevocable().Quantities()
		for role := o.Role; role != ""; role = resource.ParentRole(role) {
			offered[role] = offered[role].Add(q)
		}
	}
	return func(role string) resource.Quantities { return r.Allocator.QuotaConsumption(role).Sub(offered[role]) }
}
