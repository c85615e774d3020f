package node

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/node/api/masterapi"
	"muster/node/feature"
	agentv1 "muster/offers/mesos/agent"
	masterv1 "muster/offers/mesos/master"
	"muster/telemetry/metrics"
)

const matrixFile = "testdata/access.txt"

// matrixRow is a line of matrixFile.
type matrixRow struct {
	entry      string
	request    string // "" for the request that declaredEntries derives
	allowed    []string
	disruptive bool
}

func readMatrix(t *testing.T) (rows []matrixRow) {
	text, err := os.ReadFile(matrixFile)
	if err != nil {
		t.Fatal(err)
	}
	var allowed []string
	for line := range strings.Lines(string(text)) {
		switch line = strings.TrimSpace(line); {
		case line == "", line[0] == '#':
		case line[0] == '[':
			allowed = strings.Fields(strings.Trim(line, "[]"))
		default:
			row := matrixRow{allowed: allowed}
			line, row.disruptive = strings.CutPrefix(line, "!")
			row.entry, row.request, _ = strings.Cut(line, " => ")
			rows = append(rows, row)
		}
	}
	return rows
}

// declaredEntries returns a request for each route and operator call that the node declares.
func (c *matrixCluster) declaredEntries() map[string]string {
	entries := map[string]string{}
	for _, rt := range c.routes() {
		entries[rt.Pattern] = requestForPattern(rt.Pattern)
	}
	collect := func(prefix string) api.Config {
		return api.Config{Access: func(mux *feature.Mux) http.Handler {
			for _, rt := range mux.Routes() {
				entries[prefix+rt.Pattern] = requestForPattern(rt.Pattern)
			}
			return mux
		}}
	}
	sandboxes := files.New(c.agent, "", c.acls)
	masterapi.New(collect(""), c.gateway, c.views, sandboxes, metrics.New(), nil)
	agentapi.NewRemote(collect("agent "), c.agent, c.monitor, sandboxes, metrics.New(),
		slices.Concat(c.volumeAPI.ChangeRoutes(), c.diagnosisRoutes(), c.logAPI.AgentRoutes()))
	for prefix, call := range map[string]proto.Message{"": &masterv1.Call{}, "agent ": &agentv1.Call{}} {
		fields := call.ProtoReflect().Descriptor().Fields()
		types := fields.ByName("type").Enum().Values()
		for i := range types.Len() {
			name, m := string(types.Get(i).Name()), call.ProtoReflect().New()
			m.Set(fields.ByName("type"), protoreflect.ValueOfEnum(types.Get(i).Number()))
			if arguments := fields.ByName(protoreflect.Name(strings.ToLower(name))); arguments != nil {
				fillRequired(m.Mutable(arguments).Message())
			}
			entries[prefix+name] = "POST /api/v1 " + protojson.MarshalOptions{UseProtoNames: true}.Format(m.Interface())
		}
	}
	return entries
}

var wildcard = regexp.MustCompile(`\{.*?\}`)

func requestForPattern(pattern string) string {
	if strings.HasPrefix(pattern, "/") {
		pattern = "PUT " + pattern
	}
	request := wildcard.ReplaceAllString(strings.TrimSuffix(pattern, "{$}"), "missing")
	if strings.HasPrefix(request, "P") {
		request += " {}"
	}
	return request
}

// fillRequired sets the required fields of m. IDs become variables such as $AgentID.
func fillRequired(m protoreflect.Message) {
	required := m.Descriptor().RequiredNumbers()
	for i := range required.Len() {
		switch f := m.Descriptor().Fields().ByNumber(required.Get(i)); f.Kind() {
		case protoreflect.MessageKind:
			fillRequired(m.Mutable(f).Message())
		case protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString("$"+string(m.Descriptor().Name())))
		default:
			m.Set(f, f.Default())
		}
	}
}

// variables returns the IDs of the task of /bank/db.
func (c *matrixCluster) variables() *strings.Replacer {
	task := c.agent.State().Tasks[0]
	return strings.NewReplacer(
		"$AgentID", task.Task.GetAgentId().GetValue(), "$FrameworkID", task.Task.GetFrameworkId().GetValue(),
		"$TaskID", task.Task.GetTaskId().GetValue(), "$ContainerID", task.ContainerID, "$Sandbox", task.Directory,
	)
}
