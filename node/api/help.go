package api

import (
	"net/http"
	"slices"
	"strings"
)

// endpoint is an endpoint that Mesos documents, with the libprocess process that serves it in Mesos.
type endpoint struct {
	process string // "" for a top-level endpoint
	path    string // relative to the process
	does    string
}

func (e endpoint) String() string { return "/" + strings.Trim(e.process+e.path, "/") }

// SharedEndpoints lists the endpoints that both masters and agents serve. Mesos: 3rdparty/libprocess and
// src/files/files.cpp.
var SharedEndpoints = []endpoint{
	{"files", "/browse", "Lists a directory of a sandbox: ?path="},
	{"files", "/debug", "Names the paths that the other endpoints of files know."},
	{"files", "/download", "Gives a file of a sandbox, or the daemon's log, as a whole: ?path="},
	{"files", "/read", "Reads a part of a file: ?path= &offset= &length="},
	{"help", "", "Tells of all endpoints, as JSON by ?format=json."},
	{"logging", "/toggle", "Tells the log's level, or has it say more for a time: ?level=1&duration=10mins"},
	{"metrics", "/snapshot", "Tells all metrics by Mesos's names."},
	{"system", "/stats.json", "Tells the machine's load and memory."},
	{"version", "", "Tells the version."},
}

// MasterEndpoints lists the endpoints of the Mesos master, which every node serves.
var MasterEndpoints = []endpoint{
	{"hierarchical-allocator(1)", "/offer_constraints_debug", "Tells which agents the offer constraints of frameworks leave out."},
	{"master", "/api/v1", "Takes the calls of the operator API: POST."},
	{"master", "/api/v1/scheduler", "Takes the calls of frameworks: POST."},
	{"master", "/create-volumes", "Makes persistent volumes of reserved resources: POST slaveId= &volumes="},
	{"master", "/destroy-volumes", "Removes persistent volumes: POST slaveId= &volumes="},
	{"master", "/flags", "Tells the daemon's settings."},
	{"master", "/frameworks", "Lists the frameworks: ?framework_id="},
	{"master", "/health", "Answers 200 while the daemon runs."},
	{"master", "/machine/down", "Takes machines out of service that a schedule names: POST."},
	{"master", "/machine/up", "Brings them back: POST."},
	{"master", "/maintenance/schedule", "Tells when machines are out of service, or changes it: POST."},
	{"master", "/maintenance/status", "Tells which machines are, or are about to be."},
	{"master", "/quota", "Tells what roles are guaranteed; POST sets it, DELETE /quota/ROLE removes it."},
	{"master", "/redirect", "Redirects to the leader, though every node answers for the cluster."},
	{"master", "/reserve", "Reserves resources to a role: POST slaveId= &resources="},
	{"master", "/roles", "Lists the roles with what they have."},
	{"master", "/slaves", "Lists the agents: ?slave_id="},
	{"master", "/state", "Tells everything about the cluster."},
	{"master", "/state-summary", "Tells of agents and frameworks how many tasks they have."},
	{"master", "/tasks", "Lists tasks: ?limit= &offset= &order= &framework_id= &task_id="},
	{"master", "/teardown", "Ends a framework and its tasks: POST frameworkId="},
	{"master", "/unreserve", "Gives back what is reserved: POST slaveId= &resources="},
	{"master", "/weights", "Tells the weights of roles; PUT changes them."},
	{"registrar(1)", "/registry", "Tells what a new leader begins with."},
}

// AgentEndpoints lists the endpoints of the Mesos agent.
var AgentEndpoints = []endpoint{
	{"slave(1)", "/api/v1", "Takes the calls of the agent's operator API: POST."},
	{"slave(1)", "/api/v1/executor", "Takes the calls of executors: POST."},
	{"slave(1)", "/containerizer/debug", "Names the containers that are being launched or ended."},
	{"slave(1)", "/containers", "Lists the containers with what they use."},
	{"slave(1)", "/flags", "Tells the daemon's settings."},
	{"slave(1)", "/health", "Answers 200 while the daemon runs."},
	{"slave(1)", "/monitor/statistics", "Tells what containers use."},
	{"slave(1)", "/state", "Tells everything about the agent."},
}

// profilers explains why the profiling endpoints of Mesos's C++ binary are not supported.
const profilers = "it profiles Mesos's own program. `perf top -p PID` shows what this one does, and go_memstats_… of /metrics what memory it has"

// Fallback registers the handler for paths that have no route. Requests for an endpoint of the node's other API get an
// error with that API's address. All other requests are passed to next.
func (m *Router) Fallback(next http.Handler, whose, address string, endpoints []endpoint) {
	m.Absent(profilers, "/profiler/start", "/profiler/stop", "/memory-profiler/{what...}")
	m.Route("/", func(w http.ResponseWriter, r *http.Request) error {
		if allowed := m.methods(r); len(allowed) > 0 {
			return AllowMethods(w, r, allowed...)
		}
		for _, e := range endpoints {
			if e.path != "" && (r.URL.Path == e.path || strings.HasPrefix(r.URL.Path, "/"+e.process+"/")) {
				return Refuse(http.StatusNotFound, "%s is %s: ask at %s", r.URL.Path, whose, address)
			}
		}
		next.ServeHTTP(w, r)
		return nil
	})
}

// methods returns the HTTP methods for which the request's path has a method-specific route.
func (m *Router) methods(r *http.Request) []string {
	return slices.DeleteFunc([]string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete}, func(method string) bool {
		as := *r
		as.Method = method
		_, pattern := m.Handler(&as)
		return !strings.HasPrefix(pattern, method+" ")
	})
}

// NotFound responds with 404. The CLI relies on the exact text to detect that a node's version lacks a /muster/
// endpoint.
func NotFound(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "/muster/") {
		WriteBody(w, http.StatusNotFound, TextPlain, []byte("404 page not found\n"))
		return
	}
	WriteError(w, Refuse(http.StatusNotFound, "There is no %s here: /help names what there is", r.URL.Path))
}

// Help serves /help, /help/PROCESS and /help/PROCESS/NAME.
// Mesos: 3rdparty/libprocess/src/help.cpp.
func (m *Router) Help(all ...[]endpoint) {
	list := slices.Concat(all...)
	slices.SortStableFunc(list, func(a, b endpoint) int { return strings.Compare(a.String(), b.String()) })
	m.Route("/help", func(w http.ResponseWriter, r *http.Request) error {
		if r.URL.Query().Get("format") == "json" {
			return helpJSON(w, r, list)
		}
		return writeHelp(w, r, list)
	})
	m.Route("/help/{name...}", func(w http.ResponseWriter, r *http.Request) error {
		name := "/" + r.PathValue("name")
		some := slices.DeleteFunc(slices.Clone(list), func(e endpoint) bool {
			return e.String() != name && strings.TrimSuffix(e.String(), ".json") != name && "/"+e.process != name
		})
		if len(some) == 0 {
			return Refuse(http.StatusBadRequest, "No help available for '%s'.", name)
		}
		return writeHelp(w, r, some)
	})
}

func writeHelp(w http.ResponseWriter, r *http.Request, list []endpoint) error {
	if err := AllowMethods(w, r, http.MethodGet, http.MethodHead); err != nil {
		return err
	}
	var text strings.Builder
	text.WriteString("## HELP\n")
	for _, e := range list {
		text.WriteString("> `" + e.String() + "` " + e.does + "\n")
	}
	WriteBody(w, http.StatusOK, TextPlain, []byte(text.String()))
	return nil
}

func helpJSON(w http.ResponseWriter, r *http.Request, list []endpoint) error {
	type named struct {
		Name string `json:"name"`
		Text string `json:"text"`
	}
	type process struct {
		ID        string  `json:"id"`
		Endpoints []named `json:"endpoints"`
	}
	var all []process
	for _, e := range list { // list is sorted
		if len(all) == 0 || all[len(all)-1].ID != e.process {
			all = append(all, process{ID: e.process})
		}
		last := &all[len(all)-1]
		last.Endpoints = append(last.Endpoints, named{"/" + strings.TrimPrefix(e.path, "/"), e.does})
	}
	return WriteValue(w, r, map[string]any{"processes": all})
}
