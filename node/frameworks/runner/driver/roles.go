package driver

import (
	"maps"
	"slices"
	"time"

	"muster/offers/mesos/scheduler"
)

const defaultRole = "*"

// maxRoles is the maximum number of roles that the framework has at one time. It keeps the FrameworkInfo within the
// leader's limits. If more roles need offers, the framework subscribes to them in rotation.
const maxRoles = 200

// roleSet tracks which roles the framework has subscribed to, and which of these roles receive offers.
type roleSet struct {
	member    map[string]bool // the framework's roles
	active    map[string]bool // roles whose offers are not suppressed
	starved   map[string]bool // active roles that got no offer since the last check
	limited   map[string]bool // whether a role is limited to its wanted agents; no entry if it never had any
	nextCheck time.Time       // zero while no role is active
	newDemand bool            // offers that were declined earlier may be useful now
	turn      int             // round-robin position among the wanted roles, if they exceed maxRoles
}

// reset restores the state of a new subscription, in which the default role receives offers.
func (r *roleSet) reset() {
	*r = roleSet{
		member: map[string]bool{defaultRole: true}, active: map[string]bool{defaultRole: true},
		starved: map[string]bool{}, limited: map[string]bool{}, newDemand: true,
	}
}

func (r *roleSet) recordOffer(role string) { delete(r.starved, role) }

// Revive makes the next Tick clear the filters on declined offers. Call it when there are new tasks to launch.
func (d *Driver) Revive() { d.roles.newDemand = true }

// rolesInTurn returns at most maxRoles of the roles that need offers.
func (d *Driver) rolesInTurn(unlimited []string) []string {
	roles := slices.AppendSeq(slices.Clone(unlimited), maps.Keys(d.agents.wanted))
	slices.Sort(roles)
	roles = slices.Compact(roles)
	if n := len(roles); n > maxRoles {
		return slices.Concat(roles[d.roles.turn%n:], roles)[:maxRoles]
	}
	return roles
}

// updateRoles requests offers of all agents for the unlimited roles, and of the wanted agents for other roles. It
// suppresses the rest.
func (d *Driver) updateRoles(now time.Time, unlimited []string) {
	r := &d.roles
	check := !r.nextCheck.IsZero() && due(now, r.nextCheck, RetryInterval)
	if check {
		r.turn += maxRoles
	}
	wanted := map[string]bool{}
	var revive, suppress []string
	var agentCalls []*scheduler.Call
	update := d.revocable.declare(check)
	for _, role := range d.rolesInTurn(unlimited) {
		wanted[role] = true
		retry := check && r.starved[role] // the call that requested the role's offers may have been lost
		update = update || !r.member[role] || retry && role != defaultRole
		limit := len(d.agents.wanted[role]) > 0 && !slices.Contains(unlimited, role)
		// Once a role has named agents, an offer does not prove that all calls have arrived, so each check repeats them.
		limited, everLimited := r.limited[role]
		switch renew := retry || r.newDemand || !r.active[role] || limit != limited || check && everLimited; {
		case !renew:
			agentCalls = append(agentCalls, d.agents.reviveChanged(role)...)
		case limit:
			agentCalls = append(agentCalls, d.agents.reviveOnlyWanted(role)...)
		case r.member[role]:
			revive = append(revive, role)
		}
		if len(d.agents.changed[role]) > 0 || limit || everLimited {
			r.limited[role] = limit
		}
		if check || !r.active[role] {
			r.starved[role] = true
		}
	}
	for _, role := range slices.Sorted(maps.Keys(r.active)) {
		if !wanted[role] {
			suppress = append(suppress, role)
		}
	}
	r.active, r.newDemand = wanted, false
	clear(d.agents.changed)
	if update {
		d.updateFramework() // updating the framework also suppresses the inactive roles
	} else if len(suppress) > 0 {
		d.Call(suppressCall(suppress...))
	}
	if len(revive) > 0 {
		d.Call(&scheduler.Call{Type: scheduler.Call_REVIVE.Enum(), Revive: &scheduler.Call_Revive{Roles: revive}})
	}
	d.Call(agentCalls...)
	if len(wanted) == 0 {
		r.nextCheck = time.Time{}
	} else if check || r.nextCheck.IsZero() {
		r.nextCheck = now.Add(RetryInterval)
	}
}

// updateFramework adds the active roles to the framework. It keeps inactive roles as long as the total stays within
// maxRoles, because each change of the roles causes a write to the replicated state.
func (d *Driver) updateFramework() {
	r := &d.roles
	if maps.Copy(r.member, r.active); len(r.member) > maxRoles {
		r.member = maps.Clone(r.active)
		r.member[defaultRole] = true
	}
	info := d.Framework()
	info.Roles = slices.Sorted(maps.Keys(r.member))
	suppressed := slices.DeleteFunc(slices.Clone(info.Roles), func(role string) bool { return r.active[role] })
	d.Call(&scheduler.Call{
		Type:            scheduler.Call_UPDATE_FRAMEWORK.Enum(),
		UpdateFramework: &scheduler.Call_UpdateFramework{FrameworkInfo: info, SuppressedRoles: suppressed},
	})
}

func suppressCall(roles ...string) *scheduler.Call {
	return &scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum(), Suppress: &scheduler.Call_Suppress{Roles: roles}}
}
