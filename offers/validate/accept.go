package validate

import (
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/operation"
)

// These constants limit the size of one ACCEPT call.
const (
	maxConversions   = 200      // maximum number of operations other than launches
	maxPieces        = 50_000   // maximum total number of resources, ranges and set items
	maxLaunched      = 10_000   // maximum number of tasks; each gets a status, and their messages must fit in the agent link's queue
	maxExecutorBytes = 16 << 20 // maximum total size of task group executors; each task counts one copy
)

// validateAccept checks the size of an ACCEPT.
func validateAccept(call *scheduler.Call_Accept) error {
	if err := tooMany("accept.offer_ids", len(call.GetOfferIds()), maxAccepted); err != nil {
		return err
	}
	conversions, pieces, tasks, carried := 0, 0, 0, 0
	count := func(list []*mesos.Resource) {
		for _, r := range list {
			pieces += 1 + len(r.GetRanges().GetRange()) + len(r.GetSet().GetItem())
		}
	}
	for _, op := range call.GetOperations() {
		if !op.Launches() {
			conversions++
		}
		for _, list := range operation.Resources(op) {
			count(list)
		}
		count(op.GetLaunchGroup().GetExecutor().GetResources())
		tasks += len(op.Launched())
		carried += len(op.GetLaunchGroup().GetTaskGroup().GetTasks()) * proto.Size(op.GetLaunchGroup().GetExecutor())
		for _, t := range op.Launched() {
			count(t.GetResources())
			count(t.GetExecutor().GetResources())
		}
	}
	switch {
	case conversions > maxConversions:
		return mesos.Errorf("'accept.operations' has %d operations other than launches; the limit is %d",
			conversions, maxConversions)
	case pieces > maxPieces:
		return mesos.Errorf("'accept.operations' names %d resources, ranges and items of sets; the limit is %d", pieces, maxPieces)
	case tasks > maxLaunched:
		return mesos.Errorf("'accept.operations' launches %d tasks; the limit is %d", tasks, maxLaunched)
	case carried > maxExecutorBytes:
		return mesos.Errorf("'accept.operations' has task groups whose executors, counted once per task, total %d bytes; the limit is %d", carried, maxExecutorBytes)
	}
	return nil
}
