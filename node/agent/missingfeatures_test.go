package agent

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestAgentThatCannotRunTasksIsNotOffered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.cfg.MissingFeatures = []string{"the kernel lacks mount_setattr"}
		defer r.ready().end()
		m := r.leader.Registrations()[0]
		if !m.GetDiskFull() || !strings.Contains(strings.Join(m.GetWithheld(), ""), "mount_setattr") {
			t.Errorf("the agent registered as usable, or without the cause: %v", m)
		}
	})
}
