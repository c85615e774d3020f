package marathon

import (
	"cmp"
	"fmt"
	"strconv"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/offers/extension/tasklabel"
)

// PodStatus is a pod's definition with its status.
type PodStatus struct {
	ID           string              `json:"id"`
	Spec         definition.PodForm  `json:"spec"`
	Status       string              `json:"status"` // STABLE, DEGRADED, TERMINAL
	StatusSince  string              `json:"statusSince"`
	Message      string              `json:"message,omitempty"`
	Instances    []PodInstance       `json:"instances"`
	Images       tasklabel.ImagePins `json:"images,omitempty"` // not in Marathon
	Terminations []Termination       `json:"terminationHistory"`
	LastUpdated  string              `json:"lastUpdated"`
	LastChanged  string              `json:"lastChanged"`
}

// Termination describes an instance that failed.
type Termination struct {
	Instance   string `json:"instanceID"`
	Started    string `json:"startedAt"`
	Terminated string `json:"terminatedAt"`
	Message    string `json:"message"`
}

// PodInstance is the status of one instance of a pod.
type PodInstance struct {
	ID          string             `json:"id"`
	Status      string             `json:"status"` // PENDING, STAGING, or one of the pod's statuses
	StatusSince string             `json:"statusSince"`
	Hostname    string             `json:"agentHostname"`
	AgentID     string             `json:"agentId"`
	Region      string             `json:"agentRegion,omitempty"`
	Zone        string             `json:"agentZone,omitempty"`
	Role        string             `json:"role"`
	Resources   definition.Amounts `json:"resources"`
	Networks    []PodNetwork       `json:"networks"`
	Spec        string             `json:"specReference"`
	Containers  []PodContainer     `json:"containers"`
	LastUpdated string             `json:"lastUpdated"`
	LastChanged string             `json:"lastChanged"`
}

// PodNetwork is a network that an instance has joined.
type PodNetwork struct {
	Name      string   `json:"name,omitempty"`
	Addresses []string `json:"addresses"`
}

// PodContainer is the status of one container of an instance.
type PodContainer struct {
	Name        string                `json:"name"`
	Status      string                `json:"status"`
	StatusSince string                `json:"statusSince"`
	ContainerID string                `json:"containerId"`
	Endpoints   []EndpointStatus      `json:"endpoints"`
	Conditions  []Condition           `json:"conditions"`
	Termination *ContainerTermination `json:"termination,omitempty"`
	LastUpdated string                `json:"lastUpdated"`
	LastChanged string                `json:"lastChanged"`
}

// EndpointStatus describes how to reach an endpoint of a running pod.
type EndpointStatus struct {
	Name     string `json:"name"`
	HostPort uint64 `json:"allocatedHostPort,omitempty"`
	Healthy  *bool  `json:"healthy,omitempty"`
}

// Condition is a named state of a container. The only condition is "healthy".
type Condition struct {
	Name        string `json:"name"`
	Value       string `json:"value"`
	Reason      string `json:"reason,omitempty"`
	LastChanged string `json:"lastChanged"`
	LastUpdated string `json:"lastUpdated"`
}

// ContainerTermination describes how a container exited.
type ContainerTermination struct {
	ExitCode *int   `json:"exitCode,omitempty"`
	Message  string `json:"message,omitempty"`
}

func podStatusOf(st services.Status) PodStatus {
	v := PodStatus{
		ID: st.App.ID, Spec: st.App.PodForm(), Status: "DEGRADED", StatusSince: st.App.Version,
		Instances: []PodInstance{}, Terminations: []Termination{}, Images: st.Images,
		LastUpdated: st.App.Version, LastChanged: st.App.VersionInfo.LastConfigChange,
	}
	for _, i := range st.Instances {
		one := podInstanceOf(st.App, i)
		v.Instances = append(v.Instances, one)
		v.StatusSince = max(v.StatusSince, one.StatusSince)
	}
	v.LastUpdated = v.StatusSince
	switch {
	case st.App.Instances == 0 && len(st.Instances) == 0:
		v.Status = "TERMINAL"
	case st.Problem != "":
		v.Message = "quarantined: " + st.Problem
	case st.Ready >= st.App.Instances:
		v.Status, v.Message = "STABLE", st.Pulling
	case st.BackoffUntil.After(st.WaitingSince) && st.LastFailure != nil:
		v.Message = "the next start is delayed after failures: " + st.LastFailure.Message
	case st.Waiting > 0 && len(st.Refusals) > 0:
		v.Message = fmt.Sprintf("%d to start, but not on %s: %s", st.Waiting, st.Refusals[0].Host, st.Refusals[0].Text)
	case st.Waiting > 0:
		v.Message = fmt.Sprintf("%d to start", st.Waiting)
	}
	if f := st.LastFailure; f != nil {
		started := cmp.Or(f.Started, f.Time) // a stored failure may lack the start time
		v.Terminations = []Termination{{instanceID(f.Task), definition.Timestamp(started), definition.Timestamp(f.Time), f.Message}}
	}
	return v
}

func podInstanceOf(a *definition.App, i services.Instance) PodInstance {
	v := PodInstance{
		ID: i.ID(), Status: "STABLE", Hostname: i.Host, AgentID: i.Agent, Region: i.Region, Zone: i.Zone, Role: i.Role,
		Resources: definition.Amounts{CPUs: a.CPUs, Mem: a.Mem, Disk: a.Disk, GPUs: a.GPUs},
		Networks:  []PodNetwork{}, Spec: "/v2/pods" + i.Service + "::versions/" + i.Version, Containers: []PodContainer{},
	}
	for _, n := range a.Networks {
		v.Networks = append(v.Networks, PodNetwork{n.Name, append([]string{}, i.Addresses...)})
	}
	since, port := i.Staged, 0
	for n, m := range i.Members {
		var endpoints []definition.Endpoint
		// If the names differ, the container belongs to an earlier definition of the pod.
		if n < len(a.Pod.Containers) && a.Pod.Containers[n].Name == m.Name {
			endpoints = a.Pod.Containers[n].Endpoints
		}
		v.Containers = append(v.Containers, podContainerOf(m, i, endpoints, port))
		port += len(endpoints)
		if m.Since.After(since) {
			since = m.Since
		}
	}
	switch state := i.State; {
	case !i.Killed.IsZero():
		v.Status = "TERMINAL"
	case state == "TASK_STAGING" || state == "TASK_STARTING":
		v.Status = "STAGING"
	case state != "TASK_RUNNING", i.Healthy != nil && !*i.Healthy, !i.Unreachable.IsZero(), anyOver(i):
		v.Status = "DEGRADED"
	}
	v.StatusSince = definition.Timestamp(since)
	v.LastUpdated, v.LastChanged = v.StatusSince, v.StatusSince
	return v
}

func anyOver(i services.Instance) bool {
	for _, m := range i.Members {
		if m.Terminated() {
			return true
		}
	}
	return false
}

func podContainerOf(m services.Member, i services.Instance, endpoints []definition.Endpoint, port int) PodContainer {
	since := m.Since
	if since.IsZero() {
		since = i.Staged
	}
	stamp := definition.Timestamp(since)
	v := PodContainer{
		Name: m.Name, Status: m.State, StatusSince: stamp, ContainerID: m.Task,
		Endpoints: []EndpointStatus{}, Conditions: []Condition{}, LastUpdated: stamp, LastChanged: stamp,
	}
	for n, e := range endpoints {
		one := EndpointStatus{Name: e.Name, Healthy: m.Healthy}
		if port+n < len(i.Ports) {
			one.HostPort = i.Ports[port+n]
		}
		v.Endpoints = append(v.Endpoints, one)
	}
	if m.Healthy != nil {
		v.Conditions = append(v.Conditions, Condition{"healthy", strconv.FormatBool(*m.Healthy), m.Message, stamp, stamp})
	}
	if m.Terminated() {
		v.Termination = &ContainerTermination{Message: m.Message}
		if m.State == "TASK_FINISHED" {
			v.Termination.ExitCode = new(int)
		}
	}
	return v
}
