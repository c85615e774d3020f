package offers

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"muster/offers/cluster"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/validate"
	"muster/offers/view"
)

// Quotas are checked (offers/validate), then in the registry, then the allocator's: a new leader gives it them before any
// agent comes, and with a quota waits for most agents before it offers. A role's quota is for all below it
// together: guarantees of children lie within their parent's, so the parent's is set first, and their sum at
// the top within the cluster unless forced. A changed quota takes back, oldest first, the offers that are
// beyond a limit or hold what a guarantee lacks; running tasks stay. Other than in Mesos, UPDATE_QUOTA takes
// roles below roles, a role named twice in one call is refused, and revocable resources are not consumed.

// roles are the quotas and weights of roles.
type roles struct {
	*Master
	waiting  []func() // changes of quotas that wait for their turn
	underWay bool     // one is on its way into the registry
}

// maxQuotaCalls bounds the changes of quotas that wait for one under way.
const maxQuotaCalls = 64

// quotaCall carries out a call that changes quotas. One is looked at when those
// before it are in the registry, for it is judged by what they left.
func (r *roles) quotaCall(l cluster.Link, id uint64, call *master.Call) {
	if len(r.waiting) >= maxQuotaCalls {
		r.Reply(l, id, cluster.StatusUnavailable, "Too many changes of quotas wait: try again")
		return
	}
	r.waiting = append(r.waiting, func() {
		check := validate.QuotaCheck{Known: r.Registry.Quotas(), Capacity: r.capacity, Consumed: r.consumed}
		switch configs, err := check.Change(call); {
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

// nextQuotaCalls carries out what waits until one is on its way into the registry.
func (r *roles) nextQuotaCalls() {
	for len(r.waiting) > 0 && !r.underWay {
		next := r.waiting[0]
		r.waiting = r.waiting[1:]
		next()
	}
}

// proposeQuota has the registry take quotas in; then they hold.
func (r *roles) proposeQuota(l cluster.Link, id uint64, configs []*quota.QuotaConfig) {
	if len(configs) == 0 {
		r.Reply(l, id, cluster.StatusOK, "")
		return
	}
	r.underWay = true
	r.Propose(&registry.Op{Op: &registry.Op_UpdateQuota{UpdateQuota: &registry.UpdateQuota{Configs: configs}}}, func(err error) {
		r.underWay = false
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

// applyQuota tells the allocator and the view of a role's quota as the registry has it.
func (r *roles) applyQuota(role string) {
	c := r.Registry.Quota(role)
	if c == nil {
		c = &quota.QuotaConfig{Role: proto.String(role)}
	}
	r.Allocator.SetQuota(r.Now, role, resource.QuantitiesOf(c.GetGuarantees()), resource.LimitsOf(c.GetLimits()))
	r.Publish(view.QuotaEvent(c))
}

// rescindExcess takes back, oldest first, the offers that are beyond a limit or
// hold what is missing for a guarantee.
func (r *roles) rescindExcess() {
	for _, o := range cluster.ByNumber(r.Offers) {
		if !r.Allocator.Excess(o.Role, o.Resources).Empty() {
			r.Rescind(o, nil)
		}
	}
}

// capacity is what all agents have that are registered, be they linked or not.
func (r *roles) capacity() (sum resource.Quantities) {
	for _, a := range r.Agents {
		sum = sum.Add(a.Total.NonRevocable().Quantities())
	}
	return sum
}

// consumed tells what counts against a role's quota without what is only offered.
func (r *roles) consumed() func(role string) resource.Quantities {
	offered := map[string]resource.Quantities{}
	for _, o := range r.Offers {
		q := o.Resources.Unreserved().NonRevocable().Quantities()
		for role := o.Role; role != ""; role = resource.ParentRole(role) {
			offered[role] = offered[role].Add(q)
		}
	}
	return func(role string) resource.Quantities { return r.Allocator.Charged(role).Sub(offered[role]) }
}
