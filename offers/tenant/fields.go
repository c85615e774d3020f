package tenant

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// reviewedFields lists, by Mesos message, the fields that a group's task may set, subject to the other checks. Any other
// field is denied, so that a new one cannot add rights by accident.
var reviewedFields = map[string]string{
	"TaskInfo": `name task_id agent_id resources executor command container health_check check kill_policy data labels
		discovery max_completion_time limits`,
	"ExecutorInfo": "type executor_id framework_id container resources name source data shutdown_grace_period labels",

	"CommandInfo":          "uris environment shell value arguments user",
	"CommandInfo.URI":      "value executable extract cache output_file",
	"Environment":          "variables",
	"Environment.Variable": "name type value secret",
	"Secret":               "type reference value",
	"Secret.Reference":     "name key",
	"Secret.Value":         "data",

	"ContainerInfo":                        "type volumes docker mesos network_infos linux_info tty_info",
	"ContainerInfo.DockerInfo":             "image network port_mappings privileged parameters force_pull_image",
	"ContainerInfo.DockerInfo.PortMapping": "host_port container_port protocol",
	"ContainerInfo.MesosInfo":              "image",
	"Image":                                "type docker cached",
	"Image.Docker":                         "name config",
	"LinuxInfo":                            "ipc_mode shm_size share_cgroups seccomp",
	"NetworkInfo":                          "name labels port_mappings",
	"NetworkInfo.PortMapping":              "host_port container_port protocol",
	"Parameter":                            "key value",
	"TTYInfo":                              "window_size",
	"TTYInfo.WindowSize":                   "rows columns",
	"Volume":                               "mode container_path host_path source",
	"Volume.Source":                        "type secret sandbox_path docker_volume",
	"Volume.Source.SandboxPath":            "type path",

	"HealthCheck": `type command http tcp delay_seconds interval_seconds timeout_seconds consecutive_failures
		grace_period_seconds`,
	"HealthCheck.HTTPCheckInfo": "protocol scheme port path statuses",
	"HealthCheck.TCPCheckInfo":  "protocol port",
	"CheckInfo":                 "type command http tcp delay_seconds interval_seconds timeout_seconds",
	"CheckInfo.Command":         "command",
	"CheckInfo.Http":            "port path scheme",
	"CheckInfo.Tcp":             "port",

	"DiscoveryInfo": "visibility name environment location version ports labels",
	"Ports":         "ports",
	"Port":          "number name protocol visibility", // a label could join another group's virtual IP
	"KillPolicy":    "grace_period shutdown_delay",
	"DurationInfo":  "nanoseconds",
	"Labels":        "labels",
	"Label":         "key value",
	"TaskID":        "value",
	"AgentID":       "value",
	"ExecutorID":    "value",
	"FrameworkID":   "value",

	"Resource":                 "name type scalar ranges set role allocation_info reservation reservations revocable",
	"Resource.AllocationInfo":  "role",
	"Resource.ReservationInfo": "type role principal",
	"Value.Scalar":             "value",
	"Value.Ranges":             "range",
	"Value.Range":              "begin end",
	"Value.Set":                "item",
}

func isReviewed(f protoreflect.FieldDescriptor) bool {
	message := strings.TrimPrefix(string(f.Parent().FullName()), "mesos.v1.")
	return slices.Contains(strings.Fields(reviewedFields[message]), string(f.Name()))
}

// allowFields denies the fields of a message that are not in reviewedFields.
func (r *Review) allowFields(prefix string, m proto.Message) {
	for f := range m.ProtoReflect().Range {
		r.DenyIf(!isReviewed(f), "%s%s", prefix, f.JSONName())
	}
}

// walkFields is like allowFields for a message and all messages in it. It also calls visit for each of them.
func (r *Review) walkFields(prefix string, m protoreflect.Message, visit func(prefix string, m proto.Message)) {
	r.DenyIf(len(m.GetUnknown()) > 0, "%s*: a field that this release does not know", prefix)
	r.allowFields(prefix, m.Interface())
	visit(prefix, m.Interface())
	for f, value := range m.Range {
		switch inner := prefix + f.JSONName() + "."; {
		case f.Message() == nil || !isReviewed(f):
		case f.IsMap():
			for _, element := range value.Map().Range {
				r.walkFields(inner, element.Message(), visit)
			}
		case f.IsList():
			for i := range value.List().Len() {
				r.walkFields(inner, value.List().Get(i).Message(), visit)
			}
		default:
			r.walkFields(inner, value.Message(), visit)
		}
	}
}
