package app

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
)

// PodForm is a pod in the format of the API.
type PodForm struct {
	ID                  string              `json:"id"`
	Labels              map[string]string   `json:"labels"`
	Version             string              `json:"version,omitempty"`
	User                string              `json:"user,omitempty"`
	Environment         map[string]Variable `json:"environment"`
	Containers          []PodContainer      `json:"containers"`
	Secrets             map[string]Secret   `json:"secrets"`
	Volumes             []PodVolume         `json:"volumes"`
	Networks            []Network           `json:"networks"`
	Scaling             Scaling             `json:"scaling"`
	Scheduling          Scheduling          `json:"scheduling"`
	ExecutorResources   Amounts             `json:"executorResources"`
	Role                string              `json:"role,omitempty"`
	LinuxInfo           *LinuxInfo          `json:"linuxInfo,omitempty"`
	LegacySharedCgroups bool                `json:"legacySharedCgroups,omitempty"`
}

// Scaling sets the number of instances of a pod.
type Scaling struct {
	Kind      string `json:"kind" enum:"fixed"`
	Instances int    `json:"instances"`
}

// Scheduling controls how a pod's instances are placed, restarted and updated.
type Scheduling struct {
	Backoff struct {
		Backoff        float64 `json:"backoff"`
		BackoffFactor  float64 `json:"backoffFactor"`
		MaxLaunchDelay float64 `json:"maxLaunchDelay"`
	} `json:"backoff"`
	Upgrade             UpgradeStrategy `json:"upgrade"`
	KillSelection       string          `json:"killSelection" enum:"YOUNGEST_FIRST OLDEST_FIRST"`
	UnreachableStrategy Unreachable     `json:"unreachableStrategy"`
	Placement           struct {
		Constraints           []PodConstraint `json:"constraints"`
		AcceptedResourceRoles []string        `json:"acceptedResourceRoles"`
	} `json:"placement"`
}

// PodConstraint is a Constraint written as an object.
type PodConstraint struct {
	FieldName string   `json:"fieldName"`
	Operator  string   `json:"operator"`
	Value     Variable `json:"value,omitzero"`
}

// IsPod: the fields are those of a pod.
func IsPod(f map[string]any) bool {
	_, ok := f["containers"].([]any)
	return ok
}

// ParsePod reads the definition of a pod, with all defaults.
func ParsePod(body []byte) (*App, error) {
	var fields map[string]any
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	if fields == nil {
		return nil, fmt.Errorf("%w: expecting an object", ErrSyntax)
	}
	return PodOf(fields)
}

// PodOf does what ParsePod does for an object that was read already.
func PodOf(fields map[string]any) (*App, error) {
	fields = withoutNulls(fields)
	text, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	f := PodForm{Scaling: Scaling{"fixed", 1}, ExecutorResources: Amounts{CPUs: 0.1, Mem: 32, Disk: 10}, Role: "*"}
	f.Scheduling.Backoff.Backoff, f.Scheduling.Backoff.BackoffFactor, f.Scheduling.Backoff.MaxLaunchDelay = 1, 1.15, 300
	f.Scheduling.Upgrade, f.Scheduling.KillSelection = UpgradeStrategy{1, 1}, YoungestFirst
	if resident := (&Pod{Volumes: volumesOf(text)}).resident(); resident {
		f.Scheduling.Upgrade, f.Scheduling.UnreachableStrategy = UpgradeStrategy{0.5, 0}, Unreachable{Disabled: true}
	}
	if err := json.Unmarshal(text, &f); err != nil {
		return nil, typeError(err)
	}
	a := f.app()
	a.complete()
	return a, a.validate()
}

// volumesOf is read first: defaults depend on it.
func volumesOf(text []byte) []PodVolume {
	var f struct{ Volumes []PodVolume }
	_ = json.Unmarshal(text, &f) // whatever is wrong is said later
	return f.Volumes
}

func (p *Pod) resident() bool {
	return slices.ContainsFunc(p.Volumes, func(v PodVolume) bool { return v.Persistent != nil })
}

// app is the App that a form defines.
func (f PodForm) app() *App {
	a := &App{
		ID: f.ID, User: f.User, Env: f.Environment, Secrets: f.Secrets, Labels: f.Labels, Instances: f.Scaling.Instances, Role: f.Role, Networks: f.Networks,
		BackoffSeconds: f.Scheduling.Backoff.Backoff, BackoffFactor: f.Scheduling.Backoff.BackoffFactor, MaxLaunchDelaySeconds: f.Scheduling.Backoff.MaxLaunchDelay,
		UpgradeStrategy: f.Scheduling.Upgrade, KillSelection: f.Scheduling.KillSelection, UnreachableStrategy: f.Scheduling.UnreachableStrategy,
		AcceptedResourceRoles: f.Scheduling.Placement.AcceptedResourceRoles,
		Pod:                   &Pod{Containers: f.Containers, Volumes: f.Volumes, Executor: f.ExecutorResources},
	}
	for _, c := range f.Scheduling.Placement.Constraints {
		one := Constraint{c.FieldName, c.Operator}
		if c.Value.Value != "" {
			one = append(one, c.Value.Value)
		}
		a.Constraints = append(a.Constraints, one)
	}
	return a
}

// PodForm returns the definition of an App that is a pod.
func (a *App) PodForm() PodForm {
	f := PodForm{
		ID: a.ID, Version: a.Version, User: a.User, Environment: a.Env, Secrets: a.Secrets, Labels: a.Labels, Scaling: Scaling{"fixed", a.Instances}, Role: a.Role,
		Networks: a.Networks, Containers: a.Pod.Containers, Volumes: a.Pod.Volumes, ExecutorResources: a.Pod.Executor,
	}
	if f.Environment == nil {
		f.Environment = map[string]Variable{}
	}
	if f.Secrets == nil {
		f.Secrets = map[string]Secret{}
	}
	if f.Volumes == nil {
		f.Volumes = []PodVolume{}
	}
	s := &f.Scheduling
	s.Backoff.Backoff, s.Backoff.BackoffFactor, s.Backoff.MaxLaunchDelay = a.BackoffSeconds, a.BackoffFactor, a.MaxLaunchDelaySeconds
	s.Upgrade, s.KillSelection, s.UnreachableStrategy = a.UpgradeStrategy, a.KillSelection, a.UnreachableStrategy
	s.Placement.Constraints, s.Placement.AcceptedResourceRoles = []PodConstraint{}, append([]string{}, a.AcceptedResourceRoles...)
	for _, c := range a.Constraints {
		s.Placement.Constraints = append(s.Placement.Constraints, PodConstraint{c[0], c[1], Variable{Value: c.Value()}})
	}
	return f
}

// complete fills in what depends on other fields, and the App's sums.
func (p *Pod) complete(a *App) {
	host := a.Mode() == HostNetwork
	sum := p.Executor
	for n := range p.Containers {
		c := &p.Containers[n]
		sum.CPUs, sum.Mem, sum.Disk, sum.GPUs = sum.CPUs+c.Resources.CPUs, sum.Mem+c.Resources.Mem, sum.Disk+c.Resources.Disk, sum.GPUs+c.Resources.GPUs
		if c.Image != nil && c.Image.Kind == "" {
			c.Image.Kind = "DOCKER"
		}
		for m := range c.Endpoints {
			e := &c.Endpoints[m]
			if len(e.Protocol) == 0 {
				e.Protocol = []string{"tcp"}
			}
			if host && e.HostPort == nil {
				e.HostPort = new(int)
			}
		}
	}
	exact := func(v float64) float64 { return math.Round(v*1000) / 1000 } // 0.1 + 0.2 is no 0.3 else
	a.CPUs, a.Mem, a.Disk, a.GPUs = exact(sum.CPUs), exact(sum.Mem), exact(sum.Disk), sum.GPUs
}
