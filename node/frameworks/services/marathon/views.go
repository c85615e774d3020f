package marathon

import (
	"net/http"
	"strings"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

// Ident names a deployment.
type Ident struct {
	ID string `json:"id"`
}

// App is an app with what is so of it.
type App struct {
	*app.App
	Staged      int      `json:"tasksStaged"`
	Running     int      `json:"tasksRunning"`
	Healthy     int      `json:"tasksHealthy"`
	Unhealthy   int      `json:"tasksUnhealthy"`
	Deployments []Ident  `json:"deployments"`
	Tasks       *[]Task  `json:"tasks,omitempty"`
	Readiness   *[]Ready `json:"readinessCheckResults,omitempty"`
	LastFailure *Failure `json:"lastTaskFailure,omitempty"`
}

// Task is an instance.
type Task struct {
	ID           string        `json:"id"`
	AppID        string        `json:"appId"`
	Host         string        `json:"host"`
	Ports        []uint64      `json:"ports"`
	ServicePorts []int         `json:"servicePorts,omitempty"`
	SlaveID      string        `json:"slaveId"`
	State        string        `json:"state"`
	StagedAt     string        `json:"stagedAt"`
	StartedAt    string        `json:"startedAt,omitempty"`
	Version      string        `json:"version"`
	IPAddresses  []Address     `json:"ipAddresses"`
	Health       []Health      `json:"healthCheckResults,omitempty"`
	CheckResult  any           `json:"checkResult,omitempty"`
	LocalVolumes []LocalVolume `json:"localVolumes"`
	Region       string        `json:"region,omitempty"`
	Zone         string        `json:"zone,omitempty"`
	Role         string        `json:"role"`
	Containers   []Container   `json:"containers,omitempty"` // of a pod, whose instance it is; not Marathon's
}

// Container is one of a pod's instance.
type Container struct {
	Name  string `json:"name"`
	Task  string `json:"taskId"`
	State string `json:"state"`
}

// LocalVolume is a persistent one of an instance.
type LocalVolume struct {
	Path string `json:"containerPath"`
	ID   string `json:"persistenceId"`
}

// Address is one of an instance.
type Address struct {
	IP       string `json:"ipAddress"`
	Protocol string `json:"protocol"`
}

// Health is what the check of an instance saw last.
type Health struct {
	Alive            bool   `json:"alive"`
	Failures         int    `json:"consecutiveFailures"`
	FirstSuccess     string `json:"firstSuccess,omitempty"`
	LastSuccess      string `json:"lastSuccess,omitempty"`
	LastFailure      string `json:"lastFailure,omitempty"`
	LastFailureCause string `json:"lastFailureCause,omitempty"`
	InstanceID       string `json:"instanceId"`
}

// Ready is what an instance's readiness check has said during a deployment.
type Ready struct {
	Name   string `json:"name"`
	TaskID string `json:"taskId"`
	Ready  bool   `json:"ready"`
	Last   *struct {
		Status int `json:"status"`
	} `json:"lastResponse,omitempty"`
}

func readinessOf(st services.Status) []Ready {
	out := []Ready{}
	if st.Deployment == "" || len(st.App.ReadinessChecks) == 0 {
		return out
	}
	c := st.App.ReadinessChecks[0]
	for _, i := range st.Instances {
		if i.Answered == 0 {
			continue
		}
		r := Ready{Name: c.Name, TaskID: i.Task, Ready: i.Ready}
		if c.PreserveLast {
			r.Last = &struct {
				Status int `json:"status"`
			}{i.Answered}
		}
		out = append(out, r)
	}
	return out
}

// checkResult is what a task's check saw last, in Marathon's form.
func checkResult(c services.CheckResult) any {
	switch c.Kind {
	case "http":
		return map[string]any{"http": map[string]int{"statusCode": c.Value}}
	case "tcp":
		return map[string]any{"tcp": map[string]bool{"succeeded": c.Value == 1}}
	case "command":
		return map[string]any{"command": map[string]int{"exitCode": c.Value}}
	}
	return nil
}

// Failure is how an instance of an app ended last by itself.
type Failure struct {
	AppID     string `json:"appId"`
	Host      string `json:"host"`
	Message   string `json:"message"`
	State     string `json:"state"`
	TaskID    string `json:"taskId"`
	SlaveID   string `json:"slaveId"`
	Timestamp string `json:"timestamp"`
	Version   string `json:"version"`
}

// embeds says what of an app is asked for.
type embeds struct{ tasks, failure, readiness bool }

func embedsOf(r *http.Request) (e embeds) {
	for _, name := range r.URL.Query()["embed"] {
		_, last, _ := strings.Cut(strings.TrimPrefix(name, "group."), ".")
		switch last {
		case "tasks":
			e.tasks = true
		case "lastTaskFailure", "failures":
			e.failure = true
		case "readiness":
			e.readiness = true
		}
	}
	return e
}

func viewOf(st services.Status, e embeds) App {
	v := App{App: st.App, Deployments: []Ident{}}
	if st.Deployment != "" {
		v.Deployments = append(v.Deployments, Ident{st.Deployment})
	}
	for _, i := range st.Instances {
		if !i.Killed.IsZero() || !i.Unreachable.IsZero() {
			continue
		}
		switch i.State {
		case "TASK_STAGING", "TASK_STARTING":
			v.Staged++
		case "TASK_RUNNING":
			v.Running++
		}
		if i.Healthy != nil && *i.Healthy {
			v.Healthy++
		} else if i.Healthy != nil {
			v.Unhealthy++
		}
	}
	if e.tasks {
		tasks := tasksOf(st)
		v.Tasks = &tasks
	}
	if e.readiness {
		ready := readinessOf(st)
		v.Readiness = &ready
	}
	if f := st.LastFailure; f != nil && e.failure {
		v.LastFailure = &Failure{
			AppID: st.App.ID, Host: f.Host, Message: f.Message, State: f.State, TaskID: f.Task, SlaveID: f.Agent, Timestamp: app.Timestamp(f.Time), Version: f.Version,
		}
	}
	return v
}

func tasksOf(st services.Status) []Task {
	out := make([]Task, 0, len(st.Instances))
	ports := services.ServicePorts(st.App)
	for _, i := range st.Instances {
		t := Task{
			ID: i.Task, AppID: i.Service, Host: i.Host, Ports: i.Ports, ServicePorts: ports, SlaveID: i.Agent, State: i.State,
			StagedAt: app.Timestamp(i.Staged), Version: i.Version, IPAddresses: []Address{}, LocalVolumes: []LocalVolume{}, Region: i.Region, Zone: i.Zone, Role: i.Role,
		}
		if !i.Unreachable.IsZero() {
			t.State = "TASK_UNREACHABLE"
		} else if !i.Killed.IsZero() {
			t.State = "TASK_KILLING"
		}
		if st.App != nil && len(st.App.Check) > 0 {
			t.CheckResult = checkResult(i.Checked)
		}
		if len(i.Members) > 0 {
			t.ID = i.ID()
		}
		for _, m := range i.Members {
			t.Containers = append(t.Containers, Container{m.Name, m.Task, m.State})
		}
		for _, v := range i.Volumes {
			t.LocalVolumes = append(t.LocalVolumes, LocalVolume{v.Path, v.ID})
		}
		if t.Ports == nil {
			t.Ports = []uint64{}
		}
		if !i.Started.IsZero() {
			t.StartedAt = app.Timestamp(i.Started)
		}
		for _, ip := range i.Addresses {
			protocol := "IPv4"
			if strings.Contains(ip, ":") {
				protocol = "IPv6"
			}
			t.IPAddresses = append(t.IPAddresses, Address{ip, protocol})
		}
		if h := i.Healthy; h != nil {
			result := Health{Alive: *h, InstanceID: i.ID()}
			if *h {
				result.FirstSuccess, result.LastSuccess = app.Timestamp(i.Since), app.Timestamp(i.Since)
			} else {
				result.Failures, result.LastFailure, result.LastFailureCause = max(i.Failures, 1), app.Timestamp(i.Since), i.Cause
			}
			t.Health = []Health{result}
			for n := 1; st.App != nil && n < len(st.App.HealthChecks); n++ { // one for each check
				t.Health = append(t.Health, result)
			}
		}
		out = append(out, t)
	}
	return out
}

// Deployment is one under way.
type Deployment struct {
	ID             string          `json:"id"`
	Version        string          `json:"version"`
	AffectedApps   []string        `json:"affectedApps"`
	AffectedPods   []string        `json:"affectedPods"`
	Steps          []Step          `json:"steps"`
	CurrentActions []CurrentAction `json:"currentActions"`
	CurrentStep    int             `json:"currentStep"`
	TotalSteps     int             `json:"totalSteps"`
}

// Step is what is done at the same time.
type Step struct {
	Actions []Action `json:"actions"`
}

// Action is about an app or a pod.
type Action struct {
	Action string `json:"action"`
	App    string `json:"app,omitempty"`
	Pod    string `json:"pod,omitempty"`
}

func actionOf(a services.Action) Action {
	if a.Pod {
		return Action{Action: strings.TrimSuffix(a.Action, "Application") + "Pod", Pod: a.App}
	}
	return Action{Action: a.Action, App: a.App}
}

func stepsOf(list []services.Step) []Step {
	out := []Step{}
	for _, st := range list {
		step := Step{[]Action{}}
		for _, a := range st.Actions {
			step.Actions = append(step.Actions, actionOf(a))
		}
		out = append(out, step)
	}
	return out
}

// CurrentAction is part of its present step.
type CurrentAction struct {
	Action
	Readiness []Ready `json:"readinessCheckResults"`
}

func deploymentOf(d services.Deployment) Deployment {
	v := Deployment{
		ID: d.ID, Version: d.Version, AffectedApps: []string{}, AffectedPods: []string{}, Steps: stepsOf(d.Steps), CurrentActions: []CurrentAction{},
		CurrentStep: min(d.Current+1, len(d.Steps)), TotalSteps: len(d.Steps),
	}
	for _, id := range d.Apps() {
		if d.OfPod(id) {
			v.AffectedPods = append(v.AffectedPods, id)
		} else {
			v.AffectedApps = append(v.AffectedApps, id)
		}
	}
	if d.Current < len(d.Steps) {
		for _, a := range v.Steps[d.Current].Actions {
			v.CurrentActions = append(v.CurrentActions, CurrentAction{a, []Ready{}})
		}
	}
	return v
}

// deployed answers with the deployment that carries out a change.
func deployed(w http.ResponseWriter, code int, d *services.Deployment) error {
	w.Header().Set("Marathon-Deployment-Id", d.ID)
	return write(w, code, map[string]string{"version": d.Version, "deploymentId": d.ID})
}

// tellInfo is GET /v2/info.
func (a *API) tellInfo(w http.ResponseWriter, _ *http.Request) error {
	return write(w, http.StatusOK, map[string]any{
		"name": "marathon", "version": "1.11.24", "buildref": "muster", "elected": true, "leader": a.info.Leader, "frameworkId": a.run.FrameworkID(),
		"marathon_config":  map[string]any{"master": a.info.Leader, "framework_name": "marathon", "hostname": strings.Split(a.info.Leader, ":")[0], "checkpoint": true, "ha": true},
		"zookeeper_config": map[string]any{}, "http_config": map[string]any{"http_port": a.info.Port, "https_port": 0},
	})
}

// Ready: the instance counts as one that the app has to have.
func (t Task) Ready(a *app.App) bool {
	return t.State == "TASK_RUNNING" && (!services.Checked(a) || len(t.Health) > 0 && t.Health[0].Alive)
}
