package offers

import (
	"muster/offers/core/cluster"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/validate"
	"muster/offers/view"
)

// updateWeights handles UPDATE_WEIGHTS. If any of the affected roles is in use, all offers are rescinded, because these
// offers were based on the old weights. Mesos: src/master/weights_handler.cpp, WeightsHandler::_updateWeights.
func (r *roles) updateWeights(l cluster.Link, id uint64, call *master.Call_UpdateWeights) {
	weights, err := validate.Weights(call.GetWeightInfos())
	if err != nil {
		r.Reply(l, id, cluster.StatusBadRequest, "Failed to validate update weights request JSON"+err.Error())
		return
	}
	if len(weights) == 0 {
		r.Reply(l, id, cluster.StatusOK, "")
		return
	}
	r.Propose(updateWeights(weights), func(err error) {
		if err != nil {
			r.Reply(l, id, cluster.StatusUnavailable, "update weights: "+err.Error())
			return
		}
		r.applyWeights(weights)
		r.Reply(l, id, cluster.StatusOK, "")
	})
}

func updateWeights(weights []*mesos.WeightInfo) *registry.Op {
	return &registry.Op{Op: &registry.Op_UpdateWeights{UpdateWeights: &registry.UpdateWeights{Weights: weights}}}
}

// applyWeights applies committed role weights. It rescinds all offers if any of the affected roles is in use.
func (r *roles) applyWeights(weights []*mesos.WeightInfo) {
	active, inUse := false, r.rolesInUse()
	for _, w := range weights {
		r.applyWeight(w)
		active = active || inUse[w.GetRole()]
	}
	if !active {
		return
	}
	for _, o := range cluster.SortOffers(r.Offers) {
		r.RescindOffer(o, nil)
	}
}

func (r *roles) applyWeight(w *mesos.WeightInfo) {
	r.Allocator.SetWeight(r.Now, w.GetRole(), w.GetWeight())
	r.Publish(view.WeightEvent(w))
}

// rolesInUse returns the roles that frameworks subscribe to or hold resources in, together with all ancestors of these
// roles.
func (r *roles) rolesInUse() map[string]bool {
	inUse := map[string]bool{}
	for _, f := range r.Frameworks {
		for _, roles := range [][]string{f.Roles, f.Used.AllocatedRoles(), f.Offered.AllocatedRoles()} {
			for _, role := range roles {
				for ; role != "" && !inUse[role]; role = resource.ParentRole(role) {
					inUse[role] = true
				}
			}
		}
	}
	return inUse
}

// recoverRoles loads the quotas and weights from the replicated state. If the replicated state has no weights,
// recoverRoles commits the weights from the configuration.
func (r *roles) recoverRoles() {
	for _, w := range r.Registry.Weights() {
		r.applyWeight(w)
	}
	for _, c := range r.Registry.Quotas() {
		r.applyQuota(c.GetRole())
	}
	if len(r.Registry.Weights()) > 0 || len(r.Config.Weights) == 0 {
		return
	}
	var first []*mesos.WeightInfo
	for _, role := range cluster.SortedKeys(r.Config.Weights) {
		first = append(first, &mesos.WeightInfo{Role: new(role), Weight: new(r.Config.Weights[role])})
	}
	r.ProposeWithRetry(updateWeights(first), func() { r.applyWeights(r.Registry.Weights()) })
}
