package monitoring

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/node/agent/state"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/tenant"
	"muster/telemetry"
)

func (f *Feature) usageReport(query url.Values) (view apitypes.UsageView, err error) {
	if view = f.usage(); query.Get("machine") == "true" {
		view.Machine, err = measureMachine()
	}
	return view, err
}

// authorizeUsage denies the load of a whole machine to a user who is limited to a group.
func (f *Feature) authorizeUsage(r *http.Request, principal string) error {
	if g, _ := f.ACLs.Grant(principal); g.Group != "" && r.URL.Query().Get("machine") == "true" {
		return fmt.Errorf("a user that is limited to group %s is not authorized to read the load of machines: "+
			"see `muster task usage`", g.Group)
	}
	return nil
}

func restrictUsage(view *apitypes.UsageView, g acl.Grant) {
	view.Tasks = slices.DeleteFunc(view.Tasks, func(t apitypes.TaskUsage) bool { return !g.CoversGroup(t.Group) })
}

// executorKey identifies an executor on this node.
type executorKey struct{ framework, executor string }

// groupsOfExecutors returns the group of each executor's tasks. An executor's own ID does not show it.
func groupsOfExecutors(tasks []*state.Task) map[executorKey]string {
	groups := map[executorKey]string{}
	for _, t := range tasks {
		path := tenant.PathOfTask(t.Framework, t.Task.GetTaskId().GetValue())
		groups[executorKey{t.Framework.GetId().GetValue(), t.ExecutorID}] = path[:max(strings.LastIndex(path, "/"), 0)]
	}
	return groups
}

// measureMachine takes two samples on request, so that an idle node pays nothing for the rate.
func measureMachine() (*apitypes.MachineUsage, error) {
	const window = 250 * time.Millisecond // the kernel counts CPU time in steps of 10 ms
	first, err := telemetry.ReadMachine(nil)
	if err != nil {
		return nil, err
	}
	time.Sleep(window)
	m, err := telemetry.ReadMachine(nil)
	if err != nil {
		return nil, err
	}
	return &apitypes.MachineUsage{
		CPUs: m.CPUs, CPUsUsed: min(max(float64(m.Busy-first.Busy)/float64(m.At.Sub(first.At)), 0), float64(m.CPUs)),
		Mem: m.MemTotal, MemUsed: m.MemTotal - min(m.MemAvailable, m.MemTotal),
	}, nil
}

func (f *Feature) usage() apitypes.UsageView {
	out := apitypes.UsageView{Node: f.Name, Source: f.Monitor.Source(), Tasks: []apitypes.TaskUsage{}}
	agent := f.Agent.State()
	groups := groupsOfExecutors(agent.Tasks)
	for _, t := range agent.SplitTaskCgroups().MeasuredContainers() {
		u, ok := f.Monitor.Usage(t.ContainerID)
		if !ok || u.Final || !t.Running {
			continue
		}
		row := usageOf(u)
		row.FrameworkID, row.TaskID = t.Framework.GetId().GetValue(), t.Task.GetTaskId().GetValue()
		row.ContainerID, row.PID, row.Revocable = t.ContainerID, t.PID, t.Revocable
		row.Batch = t.Batch
		row.Group = groups[executorKey{row.FrameworkID, t.ExecutorID}]
		if t.Nested() {
			row.Pod = t.ExecutorID
		}
		minute, _ := f.Oversubscriber.History().Recent(t.ContainerID)
		row.CPUsMinute, row.CPUsMinuteMax = minute.Mean, minute.Max
		day, _ := f.Oversubscriber.History().Day(t.ContainerID)
		row.CPUsDayP99, row.CPUsDayMax = day.P99, day.Max
		for _, r := range t.Task.GetResources() {
			switch r.GetName() {
			case "cpus":
				row.CPUsAllocated += r.GetScalar().GetValue()
			case "mem":
				row.MemAllocated += uint64(r.GetScalar().GetValue() * (1 << 20))
			}
		}
		out.Tasks = append(out.Tasks, row)
	}
	return out
}

// usageHistory serves the tasks' usage over the last day as CSV.
func (f *Feature) usageHistory(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	if err := f.Oversubscriber.History().WriteCSV(feature.DeadlineWriter(w), f.Name); err != nil {
		panic(http.ErrAbortHandler) // the client must not mistake a partial response for a complete one
	}
}

func usageOf(u telemetry.Usage) apitypes.TaskUsage {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	return apitypes.TaskUsage{
		At: u.At, CPUs: u.Rate.CPUs, CPUSeconds: u.CPU.Seconds(), WaitSeconds: u.RunQueue.Seconds(), PreemptedSeconds: u.Preempted.Seconds(), Throttled: u.Throttled.Seconds(),
		WaitP50: ms(u.Rate.WaitP50), WaitP99: ms(u.Rate.WaitP99),
		Switches: u.Switches, MinorFaults: u.MinorFlt, MajorFaults: u.MajorFlt,
		MemWorkingSet: u.MemWorkingSet, MemTotal: u.MemTotal, ReadBytes: u.ReadBytes, WriteBytes: u.WriteBytes,
		RxBytes: u.RxBytes, TxBytes: u.TxBytes, OOMKills: u.OOMKills, Processes: u.Processes,
	}
}

// containerUsage is the response of GET /muster/v1/usage/container?id=: one container's usage over the last day, in intervals
// of Step seconds. An entry is null if the container was not measured in that interval.
type containerUsage struct {
	Last time.Time  `json:"last"` // start of the last interval
	Step float64    `json:"step_seconds"`
	CPUs []*float64 `json:"cpus"`
	Mem  []*float64 `json:"mem_bytes"`
}

func (f *Feature) containerUsageHistory(query url.Values) (none containerUsage, _ error) {
	id := query.Get("id")
	if id == "" {
		return none, fmt.Errorf("id: expected a container ID, as listed by /muster/v1/usage")
	}
	last, day := f.Oversubscriber.History().Steps(id)
	out := containerUsage{Last: last, Step: telemetry.StepLen.Seconds(), CPUs: make([]*float64, len(day)), Mem: make([]*float64, len(day))}
	for i, s := range day {
		if s.Seen {
			cpus, mem := float64(s.CPUs), float64(s.Mem)
			out.CPUs[i], out.Mem[i] = &cpus, &mem
		}
	}
	return out, nil
}

// usageSeries returns the data of the web UI's charts. It selects this node's tasks by the parameters "service", "job",
// "framework" and "task", all of which must match. With recent=only it omits the last day.
func (f *Feature) usageSeries(query url.Values) (none telemetry.Series, _ error) {
	service, job, framework, task := query.Get("service"), query.Get("job"), query.Get("framework"), query.Get("task")
	if service+job+task == "" {
		return none, errors.New("expected the parameter service, job or task")
	}
	selects := func(u telemetry.Reading) bool {
		owner := placement.ServiceOf(u.Task)
		return (u.Task == task || task == "" && !u.Nested) && (framework == "" || u.Framework == framework) &&
			(service == "" || owner == service) &&
			(job == "" || owner == "" && strings.HasPrefix(u.Task, job+"_") && tenant.IsReservedTaskID(u.Task))
	}
	return f.Oversubscriber.History().Series(selects, query.Get("recent") != "only"), nil
}

// authorizeSeries makes a user who is limited to a group select a service or job of that group.
func (f *Feature) authorizeSeries(r *http.Request, principal string) error {
	g, _ := f.ACLs.Grant(principal) // other principals have no group
	if q := r.URL.Query(); !g.Covers(q.Get("service")) && !g.CoversJob(q.Get("job")) {
		return errors.New("select a service or job in your group " + g.Group)
	}
	return nil
}
