package acl

import (
	"cmp"
	"strconv"
	"strings"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// AuthorizeTask checks that a framework's principal may run tasks as the task's user. If the task has an executor, it
// also checks the executor's user.
func (r *Rules) AuthorizeTask(f *mesos.FrameworkInfo, t *mesos.TaskInfo, e *mesos.ExecutorInfo) error {
	var users []string
	for _, c := range []*mesos.CommandInfo{t.GetCommand(), e.GetCommand()} {
		if c != nil {
			users = append(users, cmp.Or(c.GetUser(), f.GetUser()))
		}
	}
	if users == nil {
		users = []string{f.GetUser()}
	}
	for i, user := range users {
		name, known := UserName(user)
		if !known && r.Restricts(RunTasks) {
			return mesos.Errorf("Principal '%s' is not authorized to launch as user '%s': when ACLs restrict who may run tasks, users must be given by name", f.GetPrincipal(), user)
		}
		users[i] = name
	}
	return r.Authorize(f.GetPrincipal(), RunTasks, users...)
}

// AuthorizeLaunch checks that a principal may launch a container as the given user through the agent API. If the action
// has no ACL and would be allowed by default, the run_tasks ACLs apply instead. Otherwise a principal that may run
// tasks only as "nobody" could use the agent API to become root. Users have exactly the actions of their roles.
func (r *Rules) AuthorizeLaunch(principal string, do Action, user string) error {
	if _, isUser := r.Grant(principal); !isUser && r != nil && r.allowsByDefault(do) && len(r.Of[do]) == 0 {
		do = RunTasks
	}
	name, known := UserName(user)
	if !known && r.Restricts(do) {
		return mesos.Errorf("Principal '%s' is not authorized to launch as user '%s': when ACLs restrict this action, users must be given by name", principal, user)
	}
	return r.Authorize(principal, do, name)
}

// AuthorizeChange checks that a principal may change a service or job whose tasks run as user. The run_tasks ACL
// controls every kind of change, so the error message also describes the attempted change, such as "scale service
// /web".
func (r *Rules) AuthorizeChange(principal, change, user string) error {
	name, _ := UserName(user)
	if r.Allows(principal, RunTasks, name) {
		return nil
	}
	return mesos.Errorf("Principal '%s' is not authorized to %s (%s, user '%s')",
		principal, change, r.source(principal, RunTasks), name)
}

// UserName normalizes a user name for ACL matching. Agents also accept a numeric UID and a ":group" suffix. The suffix
// is removed, and an empty name or UID 0 becomes "root". For any other UID, known is false, because the UID could
// belong to any user.
func UserName(user string) (name string, known bool) {
	name, _, _ = strings.Cut(user, ":")
	switch id, err := strconv.Atoi(name); {
	case name == "" || err == nil && id == 0:
		return "root", true
	case err != nil:
		return name, true
	}
	return name, false
}

// AuthorizeOperation authorizes an operation that converts resources. The operation's resources must already be
// upgraded to the reservations[] format.
func (r *Rules) AuthorizeOperation(principal string, op *mesos.Offer_Operation) error {
	var err error
	check := func(do Action, of func(*mesos.Resource) string, list ...*mesos.Resource) {
		for _, one := range list {
			err = cmp.Or(err, r.Authorize(principal, do, of(one)))
		}
	}
	switch op.GetType() {
	case mesos.Offer_Operation_RESERVE:
		check(unreserveResources, reserver, op.GetReserve().GetSource()...)
		check(reserveResources, reservedFor, op.GetReserve().GetResources()...)
	case mesos.Offer_Operation_UNRESERVE:
		check(unreserveResources, reserver, op.GetUnreserve().GetResources()...)
	case mesos.Offer_Operation_CREATE:
		check(createVolumes, reservedFor, op.GetCreate().GetVolumes()...)
	case mesos.Offer_Operation_DESTROY:
		check(destroyVolumes, func(r *mesos.Resource) string { return r.GetDisk().GetPersistence().GetPrincipal() }, op.GetDestroy().GetVolumes()...)
	case mesos.Offer_Operation_GROW_VOLUME:
		check(resizeVolumes, reservedFor, op.GetGrowVolume().GetVolume())
	case mesos.Offer_Operation_SHRINK_VOLUME:
		check(resizeVolumes, reservedFor, op.GetShrinkVolume().GetVolume())
	}
	return err
}

func reservedFor(r *mesos.Resource) string { return r.LastReservation().GetRole() }
func reserver(r *mesos.Resource) string    { return r.LastReservation().GetPrincipal() }

// AuthorizeCall authorizes an operator API call, except for resource operations (see AuthorizeOperation). For TEARDOWN,
// f is the target framework, or nil if it does not exist.
func (r *Rules) AuthorizeCall(principal string, call *master.Call, f *mesos.FrameworkInfo) error {
	switch call.GetType() {
	case master.Call_TEARDOWN:
		if g, _ := r.Grant(principal); g.Role == Deployer && GroupOf(f) != "" && g.CoversFramework(f) {
			return nil
		}
		if f != nil {
			return r.Authorize(principal, teardownFrameworks, f.GetPrincipal())
		}
	case master.Call_MARK_AGENT_GONE:
		return r.Authorize(principal, markAgentsGone)
	case master.Call_DRAIN_AGENT:
		err := r.Authorize(principal, drainAgents)
		if call.GetDrainAgent().GetMarkGone() {
			err = cmp.Or(err, r.Authorize(principal, markAgentsGone))
		}
		return err
	case master.Call_DEACTIVATE_AGENT:
		return r.Authorize(principal, deactivateAgents)
	case master.Call_REACTIVATE_AGENT:
		return r.Authorize(principal, reactivateAgents)
	case master.Call_UPDATE_MAINTENANCE_SCHEDULE:
		return r.Authorize(principal, updateMaintenanceSchedules)
	case master.Call_START_MAINTENANCE:
		return r.Authorize(principal, startMaintenances)
	case master.Call_STOP_MAINTENANCE:
		return r.Authorize(principal, stopMaintenances)
	case master.Call_UPDATE_QUOTA:
		var roles []string
		for _, c := range call.GetUpdateQuota().GetQuotaConfigs() {
			roles = append(roles, c.GetRole())
		}
		return r.Authorize(principal, updateQuotas, roles...)
	case master.Call_SET_QUOTA:
		return r.Authorize(principal, updateQuotas, call.GetSetQuota().GetQuotaRequest().GetRole())
	case master.Call_REMOVE_QUOTA:
		return r.Authorize(principal, updateQuotas, call.GetRemoveQuota().GetRole())
	case master.Call_UPDATE_WEIGHTS:
		var roles []string
		for _, w := range call.GetUpdateWeights().GetWeightInfos() {
			roles = append(roles, strings.TrimSpace(w.GetRole())) // the role is also trimmed when the weight is applied
		}
		return r.Authorize(principal, changeWeights, roles...)
	}
	return nil
}
