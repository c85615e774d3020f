package agentapi

import (
	"errors"
	"net/http"

	"muster/isolate"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/api/files"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/telemetry"
	"muster/telemetry/metrics"
)

// LocalAgent gives the API access to the state, containers and executors of this node's agent.
type LocalAgent interface {
	State() *state.Agent
	Containers
	Executors
}

// Meter reports the resource usage of containers.
type Meter interface {
	Usage(id string) (telemetry.Usage, bool)
}

// agentAPI implements the Mesos agent HTTP API for this node.
type agentAPI struct {
	cfg     api.Config
	agent   LocalAgent
	meter   Meter
	files   *files.Files
	metrics *metrics.Set
	// executor is the container ID of the calling executor, or "" if the caller is not an executor. An executor may
	// make calls only about containers that are nested in its own.
	executor string
}

// New returns the handler of this node's agent API. extra holds the routes of the daemon's features.
func New(cfg api.Config, a LocalAgent, meter Meter, files *files.Files, set *metrics.Set, extra []feature.Route) http.Handler {
	cfg.ClusterMetrics = nil // an agent reports only its own metrics
	h := &agentAPI{cfg: cfg, agent: a, meter: meter, files: files, metrics: set}
	// Executors authenticate with tokens, not as principals.
	root := http.NewServeMux()
	root.Handle("/api/v1/executor", api.Handler(h.executorCall))
	all := h.endpoints(extra)
	guarded := api.RequireAuth(h.cfg, agentRealm, all)
	root.Handle("/", guarded)
	if cfg.Auth != nil || cfg.RejectTasks {
		root.Handle("/api/v1", h.orExecutor(guarded))
		for _, path := range []string{"/state", "/flags", "/containers", "/monitor/statistics", "/metrics/snapshot"} {
			root.Handle("GET "+path, h.readByExecutor(all, guarded))
		}
	}
	return api.NormalizePaths("/slave(1)", api.LimitBodies(root))
}

// NewRemote returns the agent API handler for operator requests that another node forwards. It omits the executor API,
// which is only used locally. It also omits the muster-specific endpoints, because they would mistake a forwarded
// request for a direct request. Those that expect forwarded requests can be passed in extra.
func NewRemote(
	cfg api.Config, a LocalAgent, meter Meter, files *files.Files, set *metrics.Set, extra []feature.Route,
) http.Handler {
	cfg.ClusterMetrics = nil // an agent reports only its own metrics
	h := &agentAPI{cfg: cfg, agent: a, meter: meter, files: files, metrics: set}
	return api.NormalizePaths("/slave(1)", api.LimitBodies(api.RequireAuth(cfg, agentRealm, h.endpoints(extra))))
}

const agentRealm = "mesos-agent-readwrite"

// endpoints returns the agent API endpoints for operators, as opposed to executors.
func (h *agentAPI) endpoints(extra []feature.Route) *api.Router {
	mux := api.NewRouter()
	mux.Endpoint("POST /api/v1", feature.Everyone, h.call)
	mux.Endpoint("GET /state", feature.Everyone, func(w http.ResponseWriter, r *http.Request) error {
		return h.read(func(out *encode.Writer, s *state.Agent) { h.state(out, s, h.cfg.VisibleFlags(r)) })(w, r)
	})
	mux.Endpoint("GET /monitor/statistics", feature.ClusterReaders, h.cfg.RequireEndpointACL("/monitor/statistics", h.read(h.statistics)))
	mux.Endpoint("GET /containers", feature.ClusterReaders, h.cfg.RequireEndpointACL("/containers", h.containers))
	mux.Endpoint("GET /containerizer/debug", feature.ClusterReaders, h.cfg.RequireEndpointACL("/containerizer/debug", h.read(h.pending)))
	mux.NotImplemented("this agent has no resource providers", "/api/v1/resource_provider")
	api.DaemonEndpoints(mux, h.cfg, h.metrics, extra)
	h.files.Routes(mux)
	mux.Add(h.portForwardRoute())
	mux.Endpoint("GET /files/debug", feature.ClusterReaders, h.cfg.RequireEndpointACL("/files/debug", h.sandboxes))
	mux.Help(api.SharedEndpoints, api.AgentEndpoints)
	mux.Fallback(http.HandlerFunc(api.NotFound), "part of the cluster API, which every node serves on another address", h.cfg.Flags["api"], api.MasterEndpoints)
	return mux
}

// read returns a handler for a read-only JSON endpoint. The handler calls build with the agent's state to write the
// response.
func (h *agentAPI) read(build func(*encode.Writer, *state.Agent)) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		return api.WriteObject(w, r, func(out *encode.Writer) { build(out, visibleAgent(h.cfg.Visibility(r), h.agent.State())) })
	}
}

// call serves POST /api/v1 of the agent.
func (h *agentAPI) call(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Content-Type") == api.MediaRecordIO {
		return h.attachInput(w, r)
	}
	var call agentv1.Call
	if err := api.ReadCall(w, r, "Call", &call); err != nil {
		return err
	}
	if field := api.MissingField(&call, "get_containers", "prune_images"); field != "" {
		return invalidCall("Expecting '%s' to be present", field)
	}
	if do := containerCalls[call.GetType()]; do != nil {
		return do(h, w, r, &call)
	}
	if h.executor != "" {
		return api.Errorf(http.StatusForbidden, "An executor may not call %s; it may only make calls about containers nested in its own", call.GetType())
	}
	if call.GetType() == agentv1.Call_PRUNE_IMAGES && h.cfg.Images != nil {
		return h.pruneImages(r, &call)
	}
	if call.GetType() == agentv1.Call_SET_LOGGING_LEVEL {
		return h.cfg.SetLogLevel(w, r, call.GetSetLoggingLevel())
	}
	response, err := h.response(r, &call)
	if err != nil {
		return err
	}
	out, err := api.ResponseCodec(r)
	if err != nil {
		return err
	}
	response.Type = agentv1.Response_Type(agentv1.Response_Type_value[call.GetType().String()]).Enum()
	return api.WriteMessage(w, out, response)
}

func (h *agentAPI) response(r *http.Request, call *agentv1.Call) (*agentv1.Response, error) {
	s := visibleAgent(h.cfg.Visibility(r), h.agent.State())
	files := h.files.ForRequest(r)
	switch call.GetType() {
	case agentv1.Call_GET_HEALTH:
		return &agentv1.Response{GetHealth: &agentv1.Response_GetHealth{Healthy: new(true)}}, nil
	case agentv1.Call_GET_VERSION:
		return &agentv1.Response{GetVersion: &agentv1.Response_GetVersion{VersionInfo: h.cfg.Version}}, nil
	case agentv1.Call_GET_FLAGS:
		return &agentv1.Response{GetFlags: &agentv1.Response_GetFlags{Flags: api.FlagList(h.cfg.Flags)}}, h.cfg.Authorize(r, acl.ViewFlags)
	case agentv1.Call_GET_METRICS:
		if err := h.cfg.AuthorizeMetrics(r); err != nil {
			return nil, err
		}
		return &agentv1.Response{GetMetrics: &agentv1.Response_GetMetrics{Metrics: api.MetricList(h.metrics.Snapshot())}}, nil
	case agentv1.Call_GET_LOGGING_LEVEL:
		return &agentv1.Response{GetLoggingLevel: &agentv1.Response_GetLoggingLevel{Level: new(h.cfg.Verbosity.Level())}}, nil
	case agentv1.Call_LIST_FILES:
		infos, err := files.List(call.GetListFiles().GetPath())
		return &agentv1.Response{ListFiles: &agentv1.Response_ListFiles{FileInfos: infos}}, err
	case agentv1.Call_READ_FILE:
		rf := call.GetReadFile()
		size, data, err := files.Read(rf.GetPath(), rf.GetOffset(), rf.Length)
		return &agentv1.Response{ReadFile: &agentv1.Response_ReadFile{Size: &size, Data: data}}, err
	case agentv1.Call_GET_AGENT:
		a := &agentv1.Response_GetAgent{AgentInfo: s.Agent, DrainConfig: s.Drain}
		if s.Drain != nil {
			a.EstimatedDrainStartTime = &mesos.TimeInfo{Nanoseconds: new(s.DrainStart.UnixNano())}
		}
		return &agentv1.Response{GetAgent: a}, nil
	case agentv1.Call_GET_FRAMEWORKS:
		return &agentv1.Response{GetFrameworks: frameworksOf(s)}, nil
	case agentv1.Call_GET_TASKS:
		return &agentv1.Response{GetTasks: tasksOf(s)}, nil
	case agentv1.Call_GET_EXECUTORS:
		return &agentv1.Response{GetExecutors: executorsOf(s)}, nil
	case agentv1.Call_GET_OPERATIONS:
		return &agentv1.Response{GetOperations: &agentv1.Response_GetOperations{Operations: s.Operations}}, nil
	case agentv1.Call_GET_RESOURCE_PROVIDERS:
		return &agentv1.Response{GetResourceProviders: &agentv1.Response_GetResourceProviders{}}, nil
	case agentv1.Call_GET_STATE:
		return &agentv1.Response{GetState: &agentv1.Response_GetState{
			GetTasks: tasksOf(s), GetFrameworks: frameworksOf(s), GetExecutors: executorsOf(s),
		}}, nil
	case agentv1.Call_GET_CONTAINERS:
		out := &agentv1.Response_GetContainers{}
		for _, c := range h.running(visibleContainers(h.cfg.Visibility(r), h.agent.State()), call.GetGetContainers().GetShowNested(), call.GetGetContainers().GetShowStandalone()) {
			out.Containers = append(out.Containers, c.Response_GetContainers_Container)
		}
		return &agentv1.Response{GetContainers: out}, nil
	}
	return nil, api.Errorf(http.StatusNotImplemented, "%s is not supported by this agent", call.GetType())
}

// frameworksOf returns the agent's frameworks. A framework with no remaining tasks or executors is listed as completed.
func frameworksOf(s *state.Agent) *agentv1.Response_GetFrameworks {
	out := &agentv1.Response_GetFrameworks{}
	for _, f := range s.Frameworks {
		if hasTasks(s, f) {
			out.Frameworks = append(out.Frameworks, &agentv1.Response_GetFrameworks_Framework{FrameworkInfo: f})
		} else {
			out.CompletedFrameworks = append(out.CompletedFrameworks, &agentv1.Response_GetFrameworks_Framework{FrameworkInfo: f})
		}
	}
	return out
}

// executorsOf returns all executors, including a synthetic one for each command task.
func executorsOf(s *state.Agent) *agentv1.Response_GetExecutors {
	list := func(tasks []*state.Task, executors []*state.Executor) (all []*agentv1.Response_GetExecutors_Executor) {
		for _, t := range tasks {
			if t.Executor == nil {
				all = append(all, &agentv1.Response_GetExecutors_Executor{ExecutorInfo: commandExecutor(t)})
			}
		}
		for _, e := range executors {
			all = append(all, &agentv1.Response_GetExecutors_Executor{ExecutorInfo: e.Info})
		}
		return all
	}
	return &agentv1.Response_GetExecutors{Executors: list(s.Tasks, s.Executors), CompletedExecutors: list(s.Completed, s.CompletedExecutors)}
}

func tasksOf(s *state.Agent) *agentv1.Response_GetTasks {
	out := &agentv1.Response_GetTasks{}
	for _, t := range s.Tasks {
		switch phaseOf(t) {
		case launchedTask:
			out.LaunchedTasks = append(out.LaunchedTasks, t.Task)
		case queuedTask:
			out.QueuedTasks = append(out.QueuedTasks, t.Task)
		case terminatedTask:
			out.TerminatedTasks = append(out.TerminatedTasks, t.Task)
		}
	}
	for _, t := range s.Completed {
		out.CompletedTasks = append(out.CompletedTasks, t.Task)
	}
	return out
}

// pruneImages serves PRUNE_IMAGES. Only Docker images can be excluded, because no other kind is supported.
func (h *agentAPI) pruneImages(r *http.Request, call *agentv1.Call) error {
	if err := h.cfg.Authorize(r, acl.PruneImages); err != nil {
		return err
	}
	var excluded []string
	for _, i := range call.GetPruneImages().GetExcludedImages() {
		if i.GetDocker() == nil {
			return api.Errorf(http.StatusBadRequest, "Failed to validate agent::Call: Expecting 'docker' of each of 'prune_images.excluded_images'")
		}
		excluded = append(excluded, i.GetDocker().GetName())
	}
	err := h.cfg.Images.Prune(r.Context(), excluded)
	if errors.Is(err, isolate.ErrStart) { // an excluded image name is invalid
		return api.Errorf(http.StatusBadRequest, "prune_images.excluded_images: %v", err)
	}
	return err
}
