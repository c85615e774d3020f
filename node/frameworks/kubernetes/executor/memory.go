package executor

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/mesos"
	"muster/offers/resource"
)

const (
	mib = 1 << 20

	evictionInterval  = 2 * time.Second // time for the kernel to free an evicted pod's memory
	evictionThreshold = 100 * mib       // the kubelet's default for memory.available
	criticalPriority  = 2_000_000_000   // the kubelet never evicts pods of the system's PriorityClasses
)

// machineMemory is the memory of the whole machine, in bytes.
type machineMemory struct{ total, available int64 }

func readMachineMemory() (machineMemory, error) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return machineMemory{}, err
	}
	total, totalErr := parseCounter(string(text), "MemTotal:")
	available, availableErr := parseCounter(string(text), "MemAvailable:")
	return machineMemory{total << 10, available << 10}, errors.Join(totalErr, availableErr)
}

// parseCounter returns the number that follows name at the start of a line.
func parseCounter(text, name string) (int64, error) {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == name {
			return strconv.ParseInt(fields[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("counter %q is missing", name)
}

// relieveMemoryPressure evicts a pod that is above its memory request if the machine is low on memory. The kubelet
// cannot do this, because it sees only the memory usage of its own container. The victim has the lowest priority, and
// then the largest excess. Kubernetes: pkg/kubelet/eviction/helpers.go, rankMemoryPressure.
func (ts *tasks) relieveMemoryPressure(memory machineMemory) {
	if memory.available >= evictionThreshold || time.Since(ts.lastEviction) < evictionInterval {
		return
	}
	requested := map[string]int64{} // a resized pod can have several tasks
	for _, t := range ts.live {
		requested[t.PodUID] += memoryBytes(t.info.GetResources())
	}
	var victim *task
	var largest int64
	for _, t := range ts.filter((*task).isPod) {
		used, err := ts.cgroups.workingSet(t.PodUID)
		switch excess := used - requested[t.PodUID]; {
		case err != nil:
			ts.log.Warn("failed to read a pod's memory usage", "pod_uid", t.PodUID, "err", err)
		case excess <= 0 || t.priority() >= criticalPriority:
		case victim == nil || t.priority() < victim.priority() || t.priority() == victim.priority() && excess > largest:
			victim, largest = t, excess
		}
	}
	if victim == nil {
		return
	}
	ts.log.Warn("evicting pod because the machine is low on memory", "task_id", victim.id())
	ts.lastEviction = time.Now()
	for _, t := range ts.filter(func(t *task) bool { return t.PodUID == victim.PodUID }) {
		t.reason = mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY.Enum()
		t.message = fmt.Sprintf("Evicted: the machine had %d MiB of memory available, "+
			"and the pod used %d MiB more than it requested", memory.available/mib, largest/mib)
		ts.startGracePeriod(t, 0)
	}
}

// priority returns the priority of a task's pod.
func (t *task) priority() int {
	for _, l := range t.info.GetLabels().GetLabels() {
		if priority, err := strconv.Atoi(l.GetValue()); err == nil && l.GetKey() == protocol.PriorityLabel {
			return priority
		}
	}
	return 0
}

func memoryBytes(resources []*mesos.Resource) int64 {
	return resource.Of(resources...).Scalar("mem") * mib / resource.Milli
}
