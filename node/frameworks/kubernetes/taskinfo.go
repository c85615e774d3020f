package kubernetes

import (
	"fmt"
	"math"
	"strings"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/claim"
	"muster/offers/extension/claimvolume"
	"muster/offers/mesos"
)

// A node's own processes are charged to its executor and its node task.
var (
	executorAmount = amount{cpus: 10, mem: 32 * mib}
	nodeTaskAmount = amount{cpus: 90, mem: 224 * mib}
	nodeOverhead   = executorAmount.plus(nodeTaskAmount)
)

const (
	nodeGracePeriod   = 30 * time.Second
	maxPodGracePeriod = 24 * time.Hour
)

// executorInfo is a storable ExecutorInfo. Every task of an executor must repeat it exactly, even if a later release
// would build another one.
type executorInfo struct{ *mesos.ExecutorInfo }

func (e executorInfo) MarshalJSON() ([]byte, error) { return mesos.MarshalJSON(e.ExecutorInfo) }

func (e *executorInfo) UnmarshalJSON(data []byte) error {
	e.ExecutorInfo = &mesos.ExecutorInfo{}
	return mesos.UnmarshalJSON(data, e.ExecutorInfo)
}

func (s *Scheduler) newExecutorInfo(n *node, a *agent) executorInfo {
	return executorInfo{&mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: &mesos.ExecutorID{Value: &n.ID},
		FrameworkId: a.offers[0].GetFrameworkId(), Name: new("Kubernetes node " + n.Name),
		Command:   &mesos.CommandInfo{Shell: new(false), Value: &protocol.Command[0], Arguments: protocol.Command[1:]},
		Resources: a.take(executorAmount), ShutdownGracePeriod: durationInfo(nodeGracePeriod),
		Container: &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_DOCKER.Enum(), Hostname: &n.Name,
			Docker: &mesos.ContainerInfo_DockerInfo{
				Image: &n.Image, Privileged: new(true), Network: mesos.ContainerInfo_DockerInfo_USER.Enum(),
				// The oldest node images keep their state here, instead of in nodestate.MountPath.
				Parameters: []*mesos.Parameter{{Key: new("volume"), Value: new("/var/lib/node")}},
			},
			NetworkInfos: []*mesos.NetworkInfo{{Name: new("muster"), Labels: label("muster.subnet", "true")}},
		},
		Data: encode(protocol.NodeConfig{
			Name: n.Name, APIServer: s.cluster.APIServer(), ServiceCIDR: s.cluster.ServiceCIDR,
			Labels: n.Labels, RegistryMirrors: n.Mirrors, NetworkPolicy: true,
		}),
	}}
}

func (n *node) taskInfo(id, name string, data protocol.Task, resources []*mesos.Resource) *mesos.TaskInfo {
	return &mesos.TaskInfo{
		TaskId: &mesos.TaskID{Value: &id}, Name: &name, AgentId: &mesos.AgentID{Value: &n.Agent},
		Executor: n.Executor.ExecutorInfo, Data: encode(data), Resources: resources,
	}
}

func (n *node) nodeTaskInfo(resources []*mesos.Resource) *mesos.TaskInfo {
	info := n.taskInfo(n.ID, "node", protocol.Task{}, resources)
	info.Limits = limits(math.Inf(1), math.Inf(1)) // the kubelet enforces the limits of each pod
	info.KillPolicy = &mesos.KillPolicy{GracePeriod: durationInfo(nodeGracePeriod)}
	return info
}

func (s *Scheduler) podTaskInfo(p *pod, t *task, resources []*mesos.Resource) *mesos.TaskInfo {
	info := s.nodes[t.Node].taskInfo(t.ID, p.Ref().String(), t.Task, resources)
	limit, request := p.Limits(), t.Amount
	info.Limits = limits(
		max(float64(limit.CPU), units(request[cpus])), max(float64(limit.Memory)/(1<<20), units(request[mem])))
	if request[cpus]+request[revocableCPUs] == 0 || request[mem]+request[revocableMem] == 0 {
		info.Limits = nil // a limit needs a request, but a resize can add a single resource
	}
	grace := min(max(p.Spec.GraceSeconds, 0), int64(maxPodGracePeriod.Seconds()))
	info.KillPolicy = &mesos.KillPolicy{GracePeriod: durationInfo(time.Duration(grace) * time.Second)}
	info.Labels = label("muster.cgroup", protocol.PodCgroup(p.Status.QOSClass, p.uid))
	info.Labels.Labels = append(info.Labels.Labels, label(claim.ImagesLabel, strings.Join(p.Images(), " ")).Labels...)
	info.Labels.Labels = append(info.Labels.Labels, label(protocol.PriorityLabel, fmt.Sprint(p.Spec.Priority)).Labels...)
	for _, name := range p.Claims() {
		if c := s.claims[name]; c != nil {
			info.Labels.Labels = append(info.Labels.Labels, label(claimvolume.UserLabel, volumeName(c)).Labels...)
		}
	}
	if len(p.Claims()) > 0 {
		info.Labels.Labels = append(info.Labels.Labels, label("muster.stateful", "true").Labels...)
	}
	return info
}

func limits(cpus, mem float64) map[string]*mesos.Value_Scalar {
	return map[string]*mesos.Value_Scalar{"cpus": {Value: &cpus}, "mem": {Value: &mem}}
}

func label(key, value string) *mesos.Labels {
	return &mesos.Labels{Labels: []*mesos.Label{{Key: &key, Value: &value}}}
}

func durationInfo(d time.Duration) *mesos.DurationInfo {
	return &mesos.DurationInfo{Nanoseconds: new(int64(d))}
}
