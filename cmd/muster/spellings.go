package main

import "strings"

// The tables in this file hold every spelling that works, although the help does not show it. Each runs the same code
// as its replacement. arrangeCommands applies them in order.

// nouns lists the top-level commands that have become subcommands of a noun.
var nouns = []struct{ noun, commands string }{
	{"cluster", "audit ca events quorum recover recovery replay secure simulate snapshot top"},
	{"framework", "explain offers"},
	{"node", "agents deactivate drain gone leave maintenance migrate oversubscription purge reactivate resources"},
	{"role", "quota reserve unreserve weight"},
	{"task", "attach exec logs port-forward stop usage"},
	{"user", "whoami"},
}

// spelling maps an older command line to its replacement.
type spelling struct{ older, current string }

// renames lists the other commands that have a new path. Subcommands follow their parent, unless they come first.
var renames = []spelling{
	{"frameworks show", "framework show"},
	{"frameworks teardown", "framework rm"},
	{"frameworks", "framework list"},
	{"images prune", "image prune"},
	{"images", "image cached"},
	{"job remove", "job rm"},
	{"kubernetes delete", "kubernetes rm"},
	{"kubernetes status", "kubernetes show"},
	{"node remove", "node rm"},
	{"nodes", "node status"},
	{"role quota remove", "role quota rm"},
	{"roles", "role list"},
	{"service stop", "service rm"},
	{"tasks", "task list"},
	{"token revoke", "token rm"},
	{"user token revoke", "user token rm"},
	{"volume csi delete", "volume csi rm"},
}

// rolloutParents maps each kind of rollout to the command that had its own copies of the subcommands of `rollout`.
var rolloutParents = map[string]string{
	"upgrade": "upgrade", "settings": "node settings", "restart": "node restart", "reboot": "node reboot",
}

// nodeTables print the nodes with the columns and JSON that scripts expect. `node list` replaces them.
var nodeTables = []string{"node status", "node agents"}

// superseded lists the commands whose replacements take other arguments.
var superseded = []spelling{{"service attach", "volume recover"}}

// merges lists the commands that have several forms. Each form is an older command, followed by the flag that selects
// it, if it needs one. A tilde stands for the command itself.
var merges = []struct{ command, summary, forms string }{
	{"apply", "Make the cluster match a directory of definitions, or show the differences", "diff --dry-run"},
	{"cluster ca", "Show, export and rotate the certificate authority (CA)", "~ show, ~ fingerprint --fingerprint"},
	{"cluster ca rotate", "Rotate the CA key, or end a rotation early", "cluster ca retire --finish"},
	{"cluster silence", "List, add and remove silences, which suppress alerts",
		"~ list, ~ add, ~ rm --remove"},
	{"cluster simulate", "Simulate oversubscription, or replay a leader's decisions",
		"~ oversubscription, cluster replay --replay"},
	{"cluster snapshot", "Save, schedule and restore snapshots, and create encryption keys", "~ key --new-key"},
	{"cluster webhook", "List, set, test and remove the webhooks that receive alerts",
		"~ list, ~ set --set, ~ rm --remove, ~ test --test"},
	{"compose up", "Create or update a project, or show what would change", "compose plan --dry-run"},
	{"config set", "Create or change a config, or change who may use it", "config scope --scope-only"},
	{"context", "List, switch between and remove the clusters that you have logged in to",
		"~ list, ~ use, ~ rm --remove"},
	{"framework list", "List frameworks, or their outstanding offers", "framework offers --offers"},
	{"group list", "List all groups or one, with usage, fair shares and waiting tasks", "group show"},
	{"image list", "List pushed images, and the images that nodes have cached", "image cached --cached"},
	{"image rm", "Remove images, or expire the old tags that nothing uses", "image expire --expire"},
	{"job start", "Run a job now, or retry the failed items of a run", "job retry --retry"},
	{"kubernetes create", "Create a Kubernetes cluster, or only its node image", "kubernetes image --image-only"},
	{"network", "Show the cluster network, or the names and virtual IPs of services", "~ services --services"},
	{"node accept", "Accept a node's unproven work, changed resources or restored volume", "volume accept"},
	{"node doctor", "Diagnose another node, save a support bundle, or repair its records",
		"node bundle --bundle, node repair --repair"},
	{"node drain", "Take a node out of service, as for maintenance, or only stop scheduling on it",
		"node deactivate --keep-tasks"},
	{"node list", "List nodes with their role, version, capacity and health; or pools or reservations",
		"node pools --pools, node resources --resources, node oversubscription --oversubscription"},
	{"node maintenance", "Schedule, start and stop maintenance windows, which Mesos frameworks can see",
		"~ status, ~ schedule --schedule, ~ start --start, ~ stop --stop"},
	{"node rm", "Permanently remove a member, or mark only its agent as gone", "node gone --agent-only"},
	{"node set", "Assign the pool and trusted labels of members, or demote a voter", "node demote --demote"},
	{"node settings", "List, change and remove the node settings that the cluster stores",
		"~ list, ~ unset --unset, ~ rm --remove"},
	{"role quota", "Show, set and remove the resource guarantees and limits of roles", "~ show, ~ set, ~ rm --remove"},
	{"role reserve", "Reserve resources on a node for a role, or release them", "role unreserve --release"},
	{"role weight", "Set the fair-share weight of a role", "~ set"},
	{"rollout pause", "Pause a rollout to nodes, or a service's update", "service pause"},
	{"rollout promote", "Start the next wave, or roll a service's canary update out", "service promote"},
	{"rollout resume", "Continue a rollout to nodes, or a service's update", "service resume"},
	{"secret key", "Back up, restore or replace the key that encrypts secrets and configs", "~ encrypt --encrypt"},
	{"secret set", "Create or change a secret, or change who may use it", "secret scope --scope-only"},
	{"service move", "Move an instance with its volumes, or spread instances evenly over the nodes",
		"service rebalance --rebalance"},
	{"service run", "Create or update services from files, or show what would change", "service plan --dry-run"},
	{"service scale", "Change the number of instances, or apply the recommended CPUs and memory", "service resize"},
	{"service show", "Show a service's health, instances and volumes, or list its versions",
		"service versions --versions"},
	{"task list", "List tasks, or the failed ones whose output is kept", "task failures --failed"},
	{"task usage", "Show the resource usage of running tasks, or export its history", "~ export --export"},
	{"user list", "List the users, or who issued each credential", "user credentials --credentials"},
	{"user sso", "List, set and remove single sign-on providers and their rules",
		"~ list, ~ set, ~ rule set, ~ rm --remove, ~ rule rm --remove"},
	{"user token", "List, create and revoke API tokens, or limit their lifetime", "~ list, ~ policy --policy"},
	{"user token create", "Create another API token, or replace your current one", "user token replace --replace"},
	{"volume backup", "Back up volumes, list and verify backups, or save a volume without a cluster",
		"volume backups --list, volume verify --verify, volume export --offline"},
	{"volume create", "Create a volume from reserved disk space, or create or register a CSI volume",
		"volume csi create --csi, volume csi register --csi"},
	{"volume list", "List volumes of every kind, including those in the trash, or CSI plugins",
		"service volumes --services, volume csi list --csi, volume csi plugins --plugins"},
	{"volume rm", "Delete a copy, a group volume, a CSI volume or an entry in the trash",
		"volume csi rm --csi, volume csi deregister --deregister"},
}

// renamedCommands returns the entries of nouns and renames.
func renamedCommands() (all []spelling) {
	for _, n := range nouns {
		for command := range strings.FieldsSeq(n.commands) {
			all = append(all, spelling{command, n.noun + " " + command})
		}
	}
	return append(all, renames...)
}
