package agentapi

import (
	"net/http"
	"slices"
	"strings"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/encode"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/offers/resource"
	"muster/telemetry"
)

// container is a running container, with its resource usage if that has been measured yet. Containers that were
// launched by an API call have no framework.
type container struct {
	*agentv1.Response_GetContainers_Container
	source string // copied from ExecutorInfo.source
}

// running lists the containers of tasks and executors. If nested is set, it includes pod tasks and other nested
// containers. If standalone is set, it includes standalone containers.
func (h *agentAPI) running(s *state.Agent, nested, standalone bool) (all []container) {
	units := s.TopLevelContainers()
	if nested {
		units = s.MeasuredContainers()
	}
	for _, t := range units {
		if !t.Running {
			continue
		}
		c := container{&agentv1.Response_GetContainers_Container{
			FrameworkId: t.Framework.GetId(), ExecutorId: &mesos.ExecutorID{Value: &t.ExecutorID}, ExecutorName: new(executorName(t)),
			ContainerId: containerOf(t), ContainerStatus: lastStatus(t), ResourceStatistics: h.usage(t.ContainerID, t.Task.GetResources()),
		}, t.ExecutorID}
		if t.Executor != nil {
			c.source = t.Executor.GetSource()
		}
		if d, ok := s.Disks[t.ContainerID]; ok && c.ResourceStatistics != nil {
			c.ResourceStatistics.DiskUsedBytes, c.ResourceStatistics.DiskLimitBytes = &d.Used, &d.Limit
		}
		all = append(all, c)
	}
	for _, c := range s.Containers {
		if below := c.ID.GetParent() != nil; below && nested || !below && standalone {
			all = append(all, container{&agentv1.Response_GetContainers_Container{
				ContainerId: c.ID, ContainerStatus: statusOf(c.ID, c.PID, c.Networks), ResourceStatistics: h.usage(c.DriverID, c.Resources),
			}, ""})
		}
	}
	return all
}

// containerOf returns the ID of t's container, including its parents. A pod's task is nested in its executor.
func containerOf(t *state.Task) *mesos.ContainerID {
	var id *mesos.ContainerID
	for value := range strings.SplitSeq(t.ContainerID, ".") {
		id = id.Nested(value)
	}
	return id
}

// lastStatus returns the most recent container status in the task's status updates.
func lastStatus(t *state.Task) *mesos.ContainerStatus {
	for _, s := range slices.Backward(t.Task.GetStatuses()) {
		if c := s.GetContainerStatus(); c != nil {
			return c
		}
	}
	return statusOf(&mesos.ContainerID{Value: &t.ContainerID}, t.PID, nil)
}

func statusOf(id *mesos.ContainerID, pid int, networks []*mesos.NetworkInfo) *mesos.ContainerStatus {
	s := &mesos.ContainerStatus{ContainerId: id, NetworkInfos: networks}
	if pid > 0 {
		s.ExecutorPid = new(uint32(pid))
	}
	return s
}

// describe writes the container's framework, executor and statistics.
func (c container) describe(w *encode.Writer) {
	if c.FrameworkId != nil {
		w.Key("framework_id").Str(c.GetFrameworkId().GetValue())
		w.Key("executor_id").Str(c.GetExecutorId().GetValue())
		w.Key("executor_name").Str(c.GetExecutorName())
		w.Key("source").Str(c.source)
	}
	w.Field("statistics", c.ResourceStatistics)
}

// statistics serves /monitor/statistics, the resource usage of each running container.
func (h *agentAPI) statistics(w *encode.Writer, s *state.Agent) {
	known := slices.DeleteFunc(h.running(s, false, false), func(c container) bool { return c.ResourceStatistics == nil })
	encode.List(w, known, func(w *encode.Writer, c container) { w.Object(func() { c.describe(w) }) })
}

// containers serves /containers, the list of running containers. Mesos: src/slave/http.cpp, Http::_containers.
func (h *agentAPI) containers(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	id, framework, executor := q.Get("container_id"), q.Get("framework_id"), q.Get("executor_id")
	if id != "" && framework+executor != "" || executor != "" && framework == "" {
		return api.Errorf(http.StatusBadRequest, "Supported query parameters are container_id only, framework_id only, or executor_id and framework_id only")
	}
	all := h.running(visibleContainers(h.cfg.Visibility(r), h.agent.State()), q.Get("show_nested") == "true", q.Get("show_standalone") == "true")
	chosen := slices.DeleteFunc(all, func(c container) bool {
		return id != "" && c.GetContainerId().GetValue() != id || framework != "" && c.GetFrameworkId().GetValue() != framework || executor != "" && c.GetExecutorId().GetValue() != executor
	})
	return api.WriteObject(w, r, func(out *encode.Writer) {
		encode.List(out, chosen, func(w *encode.Writer, c container) {
			w.Object(func() {
				w.Key("container_id").Str(c.GetContainerId().GetValue())
				c.describe(w)
				w.Key("status").Message(c.GetContainerStatus())
			})
		})
	})
}

// usage returns a container's resource statistics, or nil if they are unknown. If the telemetry source cannot separate
// user time from system time, all of it is reported as user time.
func (h *agentAPI) usage(container string, allocated []*mesos.Resource) *mesos.ResourceStatistics {
	if u, known := h.meter.Usage(container); known {
		if u.Total != nil {
			u.Sample = *u.Total // in the Mesos API, an executor includes all of its tasks
		}
		return statisticsOf(resource.Of(allocated...), u)
	}
	return nil
}

func statisticsOf(allocated resource.Set, u telemetry.Usage) *mesos.ResourceStatistics {
	cpus := float64(allocated.Scalar("cpus")) / resource.Milli
	return &mesos.ResourceStatistics{
		Timestamp:             new(float64(u.At.UnixNano()) / 1e9),
		Processes:             new(uint32(u.Processes)),
		CpusLimit:             &cpus,
		CpusSoftLimit:         &cpus,
		CpusUserTimeSecs:      new(max(u.CPU-u.CPUSys, 0).Seconds()),
		CpusSystemTimeSecs:    new(u.CPUSys.Seconds()),
		CpusNrPeriods:         new(uint32(u.Periods)),
		CpusNrThrottled:       new(uint32(u.ThrottledPeriods)),
		CpusThrottledTimeSecs: new(u.Throttled.Seconds()),
		MemTotalBytes:         &u.MemTotal,
		MemRssBytes:           &u.MemRSS,
		MemAnonBytes:          &u.MemRSS, // the name of MemRssBytes before Mesos 0.23
		MemCacheBytes:         &u.MemCache,
		MemFileBytes:          &u.MemCache, // the name of MemCacheBytes before Mesos 0.23
		MemMappedFileBytes:    &u.MemMapped,
		MemUnevictableBytes:   &u.MemUnevictable,
		MemSoftLimitBytes:     new(uint64(allocated.Scalar("mem")) << 20 / resource.Milli),
		MemLimitBytes:         &u.MemLimit,
		MemSwapBytes:          &u.MemSwap,
		NetRxBytes:            &u.RxBytes,
		NetTxBytes:            &u.TxBytes,
		NetRxPackets:          &u.RxPackets,
		NetTxPackets:          &u.TxPackets,
	}
}
