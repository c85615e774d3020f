package encode

import (
	"maps"
	"path/filepath"
	"slices"

	"muster/offers/capability"
	"muster/offers/mesos"
)

// This file writes the formats of the pre-v1 endpoints. They contain the same data as the v1 API, with older names
// ("slave" for agent) and flatter structures. Mesos: src/common/http.cpp and src/master/readonly_handler.cpp.

// Capabilities writes the type names of a list of capability messages.
func Capabilities[C interface{ GetType() T }, T interface{ String() string }](w *Writer, all []C) {
	List(w, all, func(w *Writer, c C) { w.Str(c.GetType().String()) })
}

// Labels writes labels as a flat array of key-value objects. It writes nothing if there are no labels.
func (w *Writer) Labels(l *mesos.Labels) {
	if l != nil {
		Messages(w.Key("labels"), l.GetLabels())
	}
}

// Task writes a task as /state, /tasks and an agent's /state show it.
func (w *Writer) Task(t *mesos.Task) { w.Object(func() { w.TaskFields(t) }) }

// TaskFields writes a task's fields into the current JSON object and leaves the object open, so that the caller can add
// more fields.
func (w *Writer) TaskFields(t *mesos.Task) {
	w.Key("id").Str(t.GetTaskId().GetValue())
	w.Key("name").Str(t.GetName())
	w.Key("framework_id").Str(t.GetFrameworkId().GetValue())
	w.Key("executor_id").Str(t.GetExecutorId().GetValue())
	w.Key("slave_id").Str(t.GetAgentId().GetValue())
	w.Key("state").Str(stateName(t.GetState()))
	w.Key("resources").Resources(t.GetResources())
	if len(t.GetLimits()) > 0 {
		w.Key("limits").Object(func() {
			for _, name := range slices.Sorted(maps.Keys(t.GetLimits())) {
				w.Key(name).Num(t.GetLimits()[name].GetValue())
			}
		})
	}
	w.Key("role").Str(AllocatedRole(t.GetResources()))
	List(w.Key("statuses"), t.GetStatuses(), (*Writer).status)
	if t.User != nil {
		w.Key("user").Str(t.GetUser())
	}
	w.Labels(t.GetLabels())
	w.Field("discovery", t.GetDiscovery())
	w.Field("container", t.GetContainer())
	w.Field("health_check", t.GetHealthCheck())
}

// stateName returns the same text as s.String(), but is faster.
func stateName(s mesos.TaskState) string {
	if name, ok := mesos.TaskState_name[int32(s)]; ok {
		return name
	}
	return s.String()
}

func (w *Writer) status(s *mesos.TaskStatus) {
	w.Object(func() {
		w.Key("state").Str(stateName(s.GetState()))
		w.Key("timestamp").Num(s.GetTimestamp())
		// Mesos omits the message, but users want to know why a task failed.
		if s.GetMessage() != "" && s.GetState() != mesos.TaskState_TASK_FINISHED {
			w.Key("message").Str(s.GetMessage())
		}
		w.Labels(s.GetLabels())
		w.Field("container_status", s.GetContainerStatus())
		if s.Healthy != nil {
			w.Key("healthy").Bool(s.GetHealthy())
		}
		w.Field("check_status", s.GetCheckStatus())
	})
}

// Command writes a CommandInfo as JSON. It includes the field names that Mesos's /state uses as well as the protobuf
// field names.
// Mesos: src/common/http.cpp, json(JSON::ObjectWriter*, const CommandInfo&).
func (w *Writer) Command(c *mesos.CommandInfo) {
	w.Object(func() {
		var own Writer
		own.Message(c)
		if text := slices.Concat(own.Chunks()...); len(text) > len("{}") {
			text[0] = ','
			w.Put(text[:len(text)-1])
		}
		w.Key("argv").Strs(c.GetArguments())
		if len(c.GetUris()) == 0 {
			w.Key("uris").Strs(nil)
		}
	})
}

// FrameworkInfo writes the framework fields that masters and agents have in common.
func (w *Writer) FrameworkInfo(info *mesos.FrameworkInfo) {
	w.Key("id").Str(info.GetId().GetValue())
	w.Key("name").Str(info.GetName())
	w.Key("user").Str(info.GetUser())
	w.Key("hostname").Str(info.GetHostname())
	w.Key("failover_timeout").Num(info.GetFailoverTimeout())
	w.Key("checkpoint").Bool(info.GetCheckpoint())
	if info.Principal != nil {
		w.Key("principal").Str(info.GetPrincipal())
	}
	if capability.Of(info).MultiRole {
		w.Key("roles").Strs(info.GetRoles())
	} else {
		w.Key("role").Str(info.GetRole())
	}
}

// AllocatedRole returns the role that the resources are allocated to, or "*".
func AllocatedRole(list []*mesos.Resource) string {
	for _, r := range list {
		if role := r.GetAllocationInfo().GetRole(); role != "" {
			return role
		}
	}
	return "*"
}

// AgentInfo writes the agent fields that come from its AgentInfo.
func (w *Writer) AgentInfo(a *mesos.AgentInfo) {
	w.Key("id").Str(a.GetId().GetValue())
	w.Key("hostname").Str(a.GetHostname())
	w.Key("port").Int(int(a.GetPort()))
	w.Key("attributes").attributes(a.GetAttributes())
	w.Field("domain", a.GetDomain())
}

// BuildInfo writes the available build information and the log directory. Mesos: src/master/readonly_handler.cpp,
// state.
func (w *Writer) BuildInfo(v *mesos.VersionInfo, flags map[string]string) {
	if v.GetBuildDate() != "" {
		w.Key("build_date").Str(v.GetBuildDate())
		w.Key("build_time").Num(v.GetBuildTime())
	}
	if v.GetGitSha() != "" {
		w.Key("git_sha").Str(v.GetGitSha())
	}
	if v.GetGitTag() != "" {
		w.Key("git_tag").Str(v.GetGitTag())
	}
	if file := flags["log_file"]; file != "" {
		w.Key("log_dir").Str(filepath.Dir(file))
	}
}

// Flags writes settings as an object, sorted by name.
func (w *Writer) Flags(flags map[string]string) {
	w.Object(func() {
		for _, name := range slices.Sorted(maps.Keys(flags)) {
			w.Key(name).Str(flags[name])
		}
	})
}
