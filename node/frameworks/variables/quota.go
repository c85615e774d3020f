package variables

import (
	"context"

	"muster/node/leader"
	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/registry"
)

// Quota applies limits.Variables to deployers. The replicated state itself limits each principal and the cluster.
type Quota struct {
	Limits limits.Checker
	ACLs   *acl.Rules
}

// Usage returns the size of the variables of each group's users.
func (q Quota) Usage() limits.Usage {
	var sizes map[string]int64
	q.Limits.Terms.Read(func(s *registry.State) { sizes = s.VariableBytes() })
	usage := limits.Usage{}
	for principal, size := range sizes {
		g, _ := q.ACLs.Grant(principal) // other principals have no group
		usage[g.Group+"/"] += size
	}
	return usage
}

// set calls Set if the change is within the limit.
func (q Quota) set(ctx context.Context, t *leader.Term, principal string, c Change) (View, error) {
	if g, _ := q.ACLs.Grant(principal); g.Role == acl.Deployer {
		k, err := key(principal, c.Space, c.Name)
		if err != nil {
			return View{}, err
		}
		change := limits.Change{Deployer: true}
		v := &registry.Variable{Principal: &k.Principal, Space: &k.Space, Name: &k.Name, Value: c.Value}
		t.Read(func(s *registry.State) {
			change.Growth, change.Update = limits.Usage{g.Group + "/": s.VariableGrowth(v)}, s.Variable(k) != nil
		})
		if err := q.Limits.Check(limits.Variables, change, q.Usage); err != nil {
			return View{}, err
		}
	}
	return Set(ctx, t, principal, c)
}
