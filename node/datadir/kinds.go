package datadir

import (
	"path"
	"regexp"
	"strings"

	"muster/isolate/lib/durable"
)

// Class determines what the loss of a file means.
type Class int

const (
	// A Cache can be rebuilt, or the node works without it.
	Cache Class = iota
	// A Record cannot be rebuilt. Its loss suspends the node until an admin repairs it.
	Record
	// Identity is a record without which the node cannot take part in the mesh.
	Identity
	// UserData belongs to tasks. The daemon does not interpret it.
	UserData
)

// Protection determines what Check does with a file.
type Protection int

const (
	// ByOwner leaves the file to the package that reads it.
	ByOwner Protection = iota
	// Checksum is for files that durable.WriteFile writes.
	Checksum
	// Copy is for files that durable.WriteWithCopy writes.
	Copy
)

// Kind is a kind of file.
type Kind struct {
	Pattern    string // for path.Match; a final slash selects everything below a directory
	Class      Class
	Protection Protection

	placeholder string // replaces a lost file whose absence would have a meaning
	stays       bool   // a lost file stays in place, and its reader reports it
	settings    bool   // the file holds settings of the daemon
}

// binPrefix and a random suffix name the trash among the volumes of a role.
const binPrefix = ".muster-trash-"

// Kinds lists all files. The first match applies.
var Kinds = []Kind{
	{Pattern: "identity/node.key", Class: Identity},
	{Pattern: "identity/membership.json", Class: Identity},
	{Pattern: "identity/epoch", Class: Identity, Protection: Copy, stays: true},

	{Pattern: "identity/settings.json", Class: Record, Protection: Copy, settings: true},
	{Pattern: "identity/heard.json", Class: Record, Protection: Copy}, // lists the removed members
	{Pattern: "trial/state.json", Class: Record, Protection: Copy, settings: true},
	{Pattern: "agent/volumes.json", Class: Record, Protection: Copy},
	{Pattern: "agent/checkpoint/journal", Class: Record},
	{Pattern: "quorum/log/*.wal", Class: Record},
	{Pattern: "quorum/log/wal-meta.db", Class: Record},
	{Pattern: "quorum/snapshots/", Class: Record},
	{Pattern: "csi/", Class: Record},
	{Pattern: "used-join-token", Class: Record},
	// The trash erases an entry that has no file.
	{Pattern: "agent/volumes/trash/*/entry.json", Class: Record, Protection: Copy, placeholder: "{}"},
	{Pattern: "agent/volumes/roles/*/" + binPrefix + "*/*/entry.json", Class: Record, Protection: Copy, placeholder: "{}"},
	{Pattern: "group-volumes/trash/*/entry.json", Class: Record, Protection: Copy, placeholder: "{}"},
	// Only the existence of these matters.
	{Pattern: "users.json.secured", Class: Record},
	{Pattern: "quorum/lost", Class: Record},
	{Pattern: "identity/rejected-clone", Class: Record},
	{Pattern: "identity/defaults-migrated", Class: Record},
	{Pattern: "agent/trash-claim-*", Class: Record},

	// A node may need these to reach the sources from which they are rebuilt.
	{Pattern: "identity/peers.json", Protection: Copy},
	{Pattern: "images/catalog.json", Protection: Copy},
	// A node without this file has no users. With one that it cannot decode, it rejects all tokens.
	{Pattern: "users.json", Protection: Checksum, placeholder: `"damaged"`},
	{Pattern: "audit-queue.json", Protection: Checksum},
	{Pattern: "identity/generations.json", Protection: Checksum},
	{Pattern: "tls/tls.pem", Protection: Checksum},
	{Pattern: "tls/ca.pem", Protection: Checksum},
	{Pattern: "trial/staged.json", Protection: Checksum},
	{Pattern: "trial/previous.json", Protection: Checksum},
	{Pattern: "quorum/history.json", Protection: Checksum},
	{Pattern: "agent/trash-suffix", Protection: Checksum},
	{Pattern: "agent/volumes/backups/*.json", Protection: Checksum},
	{Pattern: "images/space.json", Protection: Checksum},
	{Pattern: "images/containers/*/use.json", Protection: Checksum},
	{Pattern: "images/layers/*/layer.json", Protection: Checksum},
	{Pattern: "cluster-network/key", Protection: Checksum},
	{Pattern: "cluster-network/map.json", Protection: Checksum},
	{Pattern: "cluster-network/requests.json", Protection: Checksum},
	{Pattern: "cluster-network/dns-records.json", Protection: Checksum},
	{Pattern: "cluster-network/addresses.json", Protection: Checksum},
	{Pattern: "cluster-network/ingress/certificates.json", Protection: Checksum},
	{Pattern: "cluster-network/ingress/acme-failures.json", Protection: Checksum},
	{Pattern: "cluster-network/ingress/login.json", Protection: Checksum},
	{Pattern: "cluster-network/ingress/passwords.json", Protection: Checksum},

	// These are verified by a digest or rewritten when they are used.
	{Pattern: "agent/checkpoint/essentials"},
	{Pattern: "agent/usage*"},
	{Pattern: "images/blobs/"},
	{Pattern: "images/layers/*/fs/"},
	{Pattern: "images/part/"},
	{Pattern: "trial/muster-*"},
	{Pattern: "fetch/"},
	{Pattern: "agent/standby-*.journal"},
	{Pattern: "agent/volumes/standby-*.journal"},
	{Pattern: "agent/standby-*.files*"},
	{Pattern: "agent/volumes/standby-*.files*"},
	{Pattern: "agent/volumes/backups/"},
	{Pattern: "root-token.json"},
	{Pattern: "host-mounts/"}, // only their names are read
	// These last as long as a container or a process.
	{Pattern: "containers/*/task.json", Protection: Copy, stays: true},
	{Pattern: "containers/*/start.json", Protection: Copy, stays: true},
	{Pattern: "containers/*/exit.json", Protection: Checksum},
	{Pattern: "containers/"},
	{Pattern: "networks/"},
	{Pattern: "networks.dns.json"},
	{Pattern: "cluster-network/muster-*"},
	{Pattern: "cluster-network/containers/"},
	{Pattern: "cluster-network/peers.json"},
	{Pattern: "cluster-network/dns-port-shared"},
	{Pattern: "cluster-network/ssh-port-in-use"},
	{Pattern: "cluster-network/ingress/status.json"},
	{Pattern: "cluster-network/ingress/muster-*"},
	{Pattern: "secrets/*/manifest.json"},
	{Pattern: "secrets/"},
	// Locks, logs and files that were set aside.
	{Pattern: "lock"},
	{Pattern: "quorum/lock"},
	{Pattern: "agent/checkpoint/lock"},
	{Pattern: "daemon.log*"},
	{Pattern: "cluster-network/ingress/access-logs/"},
	{Pattern: "agent/checkpoint/journal.*"},
	{Pattern: "quorum/damaged/"},
	{Pattern: "quorum.*/"},

	{Pattern: "agent/volumes/roles/", Class: UserData},
	{Pattern: "agent/volumes/trash/*/data/", Class: UserData},
	{Pattern: "agent/slaves/", Class: UserData},
	{Pattern: "group-volumes/", Class: UserData},
	{Pattern: "volumes/", Class: UserData},
	{Pattern: "images/containers/*/scratch/", Class: UserData},
	{Pattern: "images/writable/", Class: UserData},
}

// temporaryName matches the files of interrupted writes.
var temporaryName = regexp.MustCompile(`(^|/)\.([^/]+)-\d+$`)

// KindOf returns the kind of a file, given its path in the data directory. Copies have the kind of their original.
func KindOf(name string) (Kind, bool) {
	name = temporaryName.ReplaceAllString(name, "$1$2")
	for _, suffix := range []string{durable.CopySuffix, asideSuffix, lostSuffix} {
		name = strings.TrimSuffix(name, suffix)
	}
	for _, k := range Kinds {
		prefix := name
		if depth := strings.Count(k.Pattern, "/"); strings.HasSuffix(k.Pattern, "/") {
			parts := strings.SplitAfter(name, "/")
			prefix = strings.Join(parts[:min(depth, len(parts))], "")
		}
		if ok, _ := path.Match(k.Pattern, prefix); ok { // the patterns are valid
			return k, true
		}
	}
	return Kind{}, false
}
