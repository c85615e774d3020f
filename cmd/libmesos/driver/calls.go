package driver

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// schedulerCall converts a MesosSchedulerDriver method call to a v1 scheduler call.
func schedulerCall(method string, p Parameters) (*scheduler.Call, error) {
	make, ok := schedulerCalls[method]
	if !ok {
		return nil, fmt.Errorf("unknown method %s", method)
	}
	call := &scheduler.Call{}
	if err := make(p, call); err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return call, nil
}

var schedulerCalls = map[string]func(Parameters, *scheduler.Call) error{
	"requestResources": func(p Parameters, c *scheduler.Call) error {
		requests, err := messages[mesos.Request](p, 0)
		c.Type, c.Request = scheduler.Call_REQUEST.Enum(), &scheduler.Call_Request{Requests: requests}
		return err
	},
	"launchTasks": launchTasks,
	"acceptOffers": func(p Parameters, c *scheduler.Call) error {
		offers, bad := messages[mesos.OfferID](p, 0)
		operations, worse := messages[mesos.Offer_Operation](p, 1)
		filters, worst := message(p, 2, &mesos.Filters{})
		c.Type, c.Accept = scheduler.Call_ACCEPT.Enum(), &scheduler.Call_Accept{OfferIds: offers, Operations: operations, Filters: filters}
		return errors.Join(bad, worse, worst)
	},
	"declineOffer": decline,
	"killTask": func(p Parameters, c *scheduler.Call) error {
		task, err := message(p, 0, &mesos.TaskID{})
		c.Type, c.Kill = scheduler.Call_KILL.Enum(), &scheduler.Call_Kill{TaskId: task}
		return err
	},
	"reviveOffers": func(p Parameters, c *scheduler.Call) error {
		c.Type, c.Revive = scheduler.Call_REVIVE.Enum(), &scheduler.Call_Revive{Roles: p.strings(0)}
		return nil
	},
	"suppressOffers": func(p Parameters, c *scheduler.Call) error {
		c.Type, c.Suppress = scheduler.Call_SUPPRESS.Enum(), &scheduler.Call_Suppress{Roles: p.strings(0)}
		return nil
	},
	"acknowledgeStatusUpdate": func(p Parameters, c *scheduler.Call) error {
		status, err := message(p, 0, &mesos.TaskStatus{})
		if len(status.GetUuid()) == 0 {
			return err // a status without a UUID needs no acknowledgement
		}
		c.Type, c.Acknowledge = scheduler.Call_ACKNOWLEDGE.Enum(), &scheduler.Call_Acknowledge{
			AgentId: status.GetAgentId(), TaskId: status.GetTaskId(), Uuid: status.GetUuid(),
		}
		return err
	},
	"sendFrameworkMessage": func(p Parameters, c *scheduler.Call) error {
		executor, bad := message(p, 0, &mesos.ExecutorID{})
		agent, worse := message(p, 1, &mesos.AgentID{})
		c.Type, c.Message = scheduler.Call_MESSAGE.Enum(), &scheduler.Call_Message{ExecutorId: executor, AgentId: agent, Data: p.bytes(2)}
		return errors.Join(bad, worse)
	},
	"reconcileTasks": func(p Parameters, c *scheduler.Call) error {
		statuses, err := messages[mesos.TaskStatus](p, 0)
		c.Type, c.Reconcile = scheduler.Call_RECONCILE.Enum(), &scheduler.Call_Reconcile{}
		for _, s := range statuses {
			c.Reconcile.Tasks = append(c.Reconcile.Tasks, &scheduler.Call_Reconcile_Task{TaskId: s.GetTaskId(), AgentId: s.GetAgentId()})
		}
		return err
	},
	"updateFramework": func(p Parameters, c *scheduler.Call) error {
		info, err := message(p, 0, &mesos.FrameworkInfo{})
		fillDefaults(info)
		c.Type, c.UpdateFramework = scheduler.Call_UPDATE_FRAMEWORK.Enum(), &scheduler.Call_UpdateFramework{FrameworkInfo: info, SuppressedRoles: p.strings(1)}
		if err != nil || len(p[2]) == 0 {
			return err
		}
		c.UpdateFramework.OfferConstraints, err = message(p, 2, &scheduler.OfferConstraints{})
		return err
	},
}

// launchTasks builds an ACCEPT call, or a DECLINE call if there are no tasks.
func launchTasks(p Parameters, c *scheduler.Call) error {
	if len(p[1]) == 0 {
		return decline(Parameters{0: p[0], 1: p[2]}, c)
	}
	offers, bad := messages[mesos.OfferID](p, 0)
	tasks, worse := messages[mesos.TaskInfo](p, 1)
	filters, worst := message(p, 2, &mesos.Filters{})
	launch := &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}}
	c.Type = scheduler.Call_ACCEPT.Enum()
	c.Accept = &scheduler.Call_Accept{OfferIds: offers, Operations: []*mesos.Offer_Operation{launch}, Filters: filters}
	return errors.Join(bad, worse, worst)
}

func decline(p Parameters, c *scheduler.Call) error {
	offers, bad := messages[mesos.OfferID](p, 0)
	filters, worse := message(p, 1, &mesos.Filters{})
	c.Type, c.Decline = scheduler.Call_DECLINE.Enum(), &scheduler.Call_Decline{OfferIds: offers, Filters: filters}
	return errors.Join(bad, worse)
}

// fillDefaults sets the framework's user and host name if they are empty, as Mesos's driver does.
func fillDefaults(info *mesos.FrameworkInfo) {
	if info.GetUser() == "" {
		name := os.Getenv("USER")
		if u, err := user.Current(); err == nil {
			name = u.Username
		}
		info.User = new(cmp.Or(name, "root"))
	}
	if host, err := os.Hostname(); err == nil && info.GetHostname() == "" {
		info.Hostname = &host
	}
}

// launched returns the tasks that a call launches.
func launched(call *scheduler.Call) (tasks []*mesos.TaskInfo) {
	for _, op := range call.GetAccept().GetOperations() {
		tasks = append(append(tasks, op.GetLaunch().GetTaskInfos()...), op.GetLaunchGroup().GetTaskGroup().GetTasks()...)
	}
	return tasks
}
