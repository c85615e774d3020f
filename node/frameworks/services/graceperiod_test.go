package services

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

func TestFailureInGracePeriodRecordsOnlyItsCause(t *testing.T) {
	var i Instance
	updater{}.applyHealth(&i, &mesos.TaskStatus{
		Reason: mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED.Enum(), Message: proto.String("refused"),
	})
	if i.Cause != "refused" || i.Healthy != nil || i.Failures != 0 {
		t.Errorf("got instance %+v, want the cause \"refused\", unknown health and no failures", i)
	}
}
