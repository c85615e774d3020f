package acl

// BuiltInPrincipal is the principal of the cluster's built-in schedulers. This principal may perform every action,
// because the built-in schedulers authorize each client request themselves. No client can authenticate as this
// principal, because an HTTP Basic user name cannot contain a colon.
const BuiltInPrincipal = "muster:services"

// Action is an operation that ACLs can allow or deny. Its value is the name used in Mesos's ACLs.
// Mesos: include/mesos/authorizer/acls.proto.
type Action string

// The leader authorizes the following actions. An action is exported only if another package also checks it.
const (
	RegisterFrameworks         Action = "register_frameworks"
	RunTasks                   Action = "run_tasks"
	teardownFrameworks         Action = "teardown_frameworks"
	reserveResources           Action = "reserve_resources"
	unreserveResources         Action = "unreserve_resources"
	createVolumes              Action = "create_volumes"
	destroyVolumes             Action = "destroy_volumes"
	resizeVolumes              Action = "resize_volumes"
	updateQuotas               Action = "update_quotas"
	changeWeights              Action = "update_weights"
	updateMaintenanceSchedules Action = "update_maintenance_schedules"
	startMaintenances          Action = "start_maintenances"
	stopMaintenances           Action = "stop_maintenances"
	markAgentsGone             Action = "mark_agents_gone"
	drainAgents                Action = "drain_agents"
	deactivateAgents           Action = "deactivate_agents"
	reactivateAgents           Action = "reactivate_agents"

	// registerAgents is enforced by the mesh: any node that presents a member certificate may register.
	registerAgents Action = "register_agents"
)

// Each node authorizes the following actions itself, because they only read state or affect only that node.
const (
	GetEndpoints            Action = "get_endpoints"
	GetQuotas               Action = "get_quotas"
	GetMaintenanceSchedules Action = "get_maintenance_schedules"
	GetMaintenanceStatuses  Action = "get_maintenance_statuses"
	ViewRoles               Action = "view_roles"
	ViewFrameworks          Action = "view_frameworks"
	ViewTasks               Action = "view_tasks"
	ViewExecutors           Action = "view_executors"
	ViewFlags               Action = "view_flags"
	ViewContainers          Action = "view_containers"
	ViewStandalone          Action = "view_standalone_containers"
	AccessSandboxes         Action = "access_sandboxes"
	AccessLogs              Action = "access_mesos_logs"
	SetLogLevel             Action = "set_log_level"
	PruneImages             Action = "prune_images"

	LaunchNestedAs     Action = "launch_nested_containers_as_user"
	LaunchNestedUnder  Action = "launch_nested_containers_under_parent_with_user"
	LaunchSessionAs    Action = "launch_nested_container_sessions_as_user"
	LaunchSessionUnder Action = "launch_nested_container_sessions_under_parent_with_user"
	AttachInput        Action = "attach_containers_input"
	AttachOutput       Action = "attach_containers_output"
	KillNested         Action = "kill_nested_containers"
	WaitNested         Action = "wait_nested_containers"
	RemoveNested       Action = "remove_nested_containers"
	LaunchStandalone   Action = "launch_standalone_containers"
	KillStandalone     Action = "kill_standalone_containers"
	WaitStandalone     Action = "wait_standalone_containers"
	RemoveStandalone   Action = "remove_standalone_containers"

	// ManageCluster is a muster extension. It covers members, join tokens, the CA and the replicated state.
	ManageCluster Action = "manage_cluster"
)

// actions lists the known actions. For each action, the field objects names the ACL's object field, and the field text
// holds the phrase for "not authorized" errors.
var actions = map[Action]struct{ objects, text string }{
	RegisterFrameworks:         {"roles", "use role"},
	RunTasks:                   {"users", "launch as user"},
	teardownFrameworks:         {"framework_principals", "tear down frameworks of principal"},
	reserveResources:           {"roles", "reserve resources for role"},
	unreserveResources:         {"reserver_principals", "unreserve resources reserved by principal"},
	createVolumes:              {"roles", "create volumes for role"},
	destroyVolumes:             {"creator_principals", "destroy volumes created by principal"},
	resizeVolumes:              {"roles", "resize volumes of role"},
	updateQuotas:               {"roles", "update the quota of role"},
	changeWeights:              {"roles", "update the weight of role"},
	updateMaintenanceSchedules: {"machines", "update the maintenance schedule"},
	startMaintenances:          {"machines", "start maintenance"},
	stopMaintenances:           {"machines", "stop maintenance"},
	markAgentsGone:             {"agents", "mark agents gone"},
	drainAgents:                {"agents", "drain agents"},
	deactivateAgents:           {"agents", "deactivate agents"},
	reactivateAgents:           {"agents", "reactivate agents"},
	registerAgents:             {"agents", "register agents"},

	GetEndpoints:            {"paths", "read"},
	GetQuotas:               {"roles", "see the quota of role"},
	GetMaintenanceSchedules: {"machines", "see the maintenance schedule"},
	GetMaintenanceStatuses:  {"machines", "see the status of maintenance"},
	ViewRoles:               {"roles", "see role"},
	ViewFrameworks:          {"users", "see frameworks of user"},
	ViewTasks:               {"users", "see tasks of user"},
	ViewExecutors:           {"users", "see executors of user"},
	ViewFlags:               {"flags", "see the flags"},
	ViewContainers:          {"users", "see containers of user"},
	ViewStandalone:          {"users", "see standalone containers of user"},
	AccessSandboxes:         {"users", "read sandboxes of user"},
	AccessLogs:              {"logs", "read the log"},
	SetLogLevel:             {"level", "set the log level"},
	PruneImages:             {"images", "prune images"},

	LaunchNestedAs:     {"users", "launch nested containers as user"},
	LaunchNestedUnder:  {"users", "launch nested containers under those of user"},
	LaunchSessionAs:    {"users", "launch sessions as user"},
	LaunchSessionUnder: {"users", "launch sessions under containers of user"},
	AttachInput:        {"users", "attach to the input of containers of user"},
	AttachOutput:       {"users", "attach to the output of containers of user"},
	KillNested:         {"users", "kill nested containers of user"},
	WaitNested:         {"users", "wait for nested containers of user"},
	RemoveNested:       {"users", "remove nested containers of user"},
	LaunchStandalone:   {"users", "launch standalone containers as user"},
	KillStandalone:     {"users", "kill standalone containers of user"},
	WaitStandalone:     {"users", "wait for standalone containers of user"},
	RemoveStandalone:   {"users", "remove standalone containers of user"},

	ManageCluster: {"nodes", "manage the cluster"},

	// Agents have no resource providers, so these operations are always rejected. Their ACLs are still parsed.
	"modify_resource_provider_configs": {objects: "resource_providers"},
	"mark_resource_providers_gone":     {objects: "resource_providers"},
	"view_resource_providers":          {objects: "resource_providers"},
	"create_block_disks":               {objects: "roles"},
	"destroy_block_disks":              {objects: "roles"},
	"create_mount_disks":               {objects: "roles"},
	"destroy_mount_disks":              {objects: "roles"},
	"destroy_raw_disks":                {objects: "roles"},
}

// firstReleaseActions are the actions that muster's first release supported.
var firstReleaseActions = map[Action]bool{
	RegisterFrameworks: true, RunTasks: true, teardownFrameworks: true, reserveResources: true, unreserveResources: true, createVolumes: true, destroyVolumes: true, resizeVolumes: true,
	updateQuotas: true, changeWeights: true, updateMaintenanceSchedules: true, startMaintenances: true, stopMaintenances: true, markAgentsGone: true, drainAgents: true, deactivateAgents: true,
	reactivateAgents: true, GetQuotas: true, ViewRoles: true, SetLogLevel: true, ManageCluster: true,
}

// deprecatedNames maps old Mesos action names to current ones. Operators' files still use the old names, and so does
// Mesos's own template.
var deprecatedNames = map[string]Action{"shutdown_frameworks": teardownFrameworks, "get_weights": ViewRoles}

// endpoints lists the paths that a get_endpoints ACL can name.
// Mesos: src/common/authorization.cpp.
var endpoints = []string{"/containers", "/containerizer/debug", "/files/debug", "/logging/toggle", "/metrics/snapshot", "/monitor/statistics"}
