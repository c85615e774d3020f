package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// root is the module's directory, relative to this one.
const root = "../.."

// topLevel lists the allowed top-level entries, apart from dot-files.
var topLevel = []string{
	"offers", "consensus", "p2p", "isolate", "telemetry", "node", "cmd", "deploy",
	"README.md", "Makefile", "go.mod", "go.sum", "LICENSE",
}

// mayImport maps each folder to the folders of this module that it and its tests may import. A folder may always import
// itself and its subfolders. The longest matching key applies.
var mayImport = map[string][]string{
	"offers":                       {"isolate/isolatetest/cputime", "offers/extension/pool", "offers/acl", "offers/core/agents", "offers/allocator", "offers/capability", "offers/extension/tasklabel", "offers/core/cluster", "offers/constraints", "offers/core/explain", "offers/mesos", "offers/operation", "offers/core/outbox", "offers/protocol", "offers/lib/ratelimit", "offers/core/reclaim", "offers/registry", "offers/resource", "offers/task", "offers/validate", "offers/view"},
	"offers/core/agents":           {"offers/extension/fitness", "offers/extension/nodearch", "offers/extension/device", "offers/extension/pool", "offers/allocator", "offers/core/cluster", "offers/mesos", "offers/protocol", "offers/registry", "offers/resource", "offers/task", "offers/lib/timers", "offers/validate", "offers/view"},
	"offers/core/cluster":          {"offers/tenant", "offers/extension/nodestate", "offers/extension/pool", "offers/acl", "offers/allocator", "offers/capability", "offers/constraints", "offers/mesos", "offers/operation", "offers/core/outbox", "offers/protocol", "offers/lib/ratelimit", "offers/lib/recent", "offers/registry", "offers/resource", "offers/task", "offers/lib/timers", "offers/validate", "offers/view"},
	"offers/extension/allowlist":   {},
	"offers/mesos":                 {},
	"offers/resource":              {"offers/mesos"},
	"offers/extension/generation":  {"offers/extension/tasklabel", "offers/mesos"},
	"offers/claim":                 {"offers/mesos", "offers/protocol", "offers/resource"},
	"offers/extension/fitness":     {"offers/mesos"},
	"offers/extension/device":      {"offers/mesos"},
	"offers/extension/nodearch":    {"offers/mesos"},
	"offers/extension/claimvolume": {"offers/acl", "offers/extension/generation", "offers/mesos"},
	"offers/extension/nodestate":   {"offers/acl", "offers/mesos"},
	"offers/extension/tasklabel":   {"offers/mesos"},
	"offers/extension/pool":        {"offers/acl", "offers/mesos"},
	"offers/extension/privilege":   {"offers/mesos", "offers/resource"},
	"offers/acl":                   {"offers/mesos"},
	"offers/acl/mask":              {"offers/acl", "offers/extension/composelabel", "offers/mesos"},
	"offers/operation":             {"offers/mesos", "offers/resource"},
	"offers/protocol":              {"offers/mesos"},
	"offers/registry":              {"offers/acl", "offers/lib/recent", "offers/mesos", "offers/resource"},
	"offers/core/explain":          {"offers/allocator", "offers/replay/describe", "offers/protocol"},
	"offers/core/outbox":           {"offers/mesos", "offers/task"},
	"offers/lib/ratelimit":         {"offers/mesos"},
	"offers/lib/recent":            {},
	"offers/core/reclaim":          {"offers/mesos", "offers/resource"},
	"offers/replay/record":         {"offers/acl", "offers/mesos", "offers/protocol", "offers/registry"},
	"offers/replay":                {"offers"},
	"offers/replay/describe":       {"offers/mesos", "offers/protocol", "offers/registry", "offers/resource"},
	"offers/allocator":             {"offers/tenant", "offers/extension/pool", "offers/capability", "offers/constraints", "offers/mesos", "offers/resource"},
	"offers/capability":            {"offers/mesos", "offers/resource", "offers/task"},
	"offers/constraints":           {"offers/mesos", "isolate/isolatetest/cputime"},
	"offers/task":                  {"offers/extension/tasklabel", "offers/mesos", "offers/resource"},
	"offers/validate":              {"offers/extension/tasklabel", "offers/capability", "offers/mesos", "offers/operation", "offers/resource", "offers/task"},
	"offers/lib/shorten":           {},
	"offers/lib/timers":            {},
	"offers/view":                  {"offers/acl", "offers/lib/recent", "offers/capability", "offers/mesos", "offers/resource", "offers/protocol"},

	"p2p":                         {"isolate/lib/durable"},
	"isolate/lib/backoff":         {},
	"isolate/lib/httpheader":      {},
	"isolate/lib/nesting":         {},
	"isolate/lib/magic":           {},
	"isolate/isolatetest/cputime": {},
	"p2p/lag":                     {},
	"p2p/removedlist":             {},
	// The last two imports are needed only by tests.
	"p2p/tunnel/engine":  {"p2p/tunnel", "isolate/lib/durable", "isolate/isolatetest", "deploy/testbed/hosts"},
	"p2p/tunnel":         {"isolate/lib/durable", "isolate/isolatetest"},
	"p2p/identity":       {"isolate/lib/durable"},
	"p2p/directory":      {"p2p/lag", "p2p/identity", "isolate/lib/durable"},
	"p2p/host":           {"p2p/lag", "p2p/host/turns", "p2p/hostaddr", "p2p/directory", "p2p/identity", "isolate/lib/durable"},
	"p2p/host/turns":     {},
	"p2p/hostaddr":       {"isolate/isolatetest"},
	"p2p/topic":          {"p2p/host", "p2p/identity"},
	"p2p/reach":          {"p2p/host", "p2p/directory", "p2p/identity"},
	"p2p/join":           {"p2p/host", "p2p/directory", "p2p/identity"},
	"consensus":          {"p2p/lag", "offers/registry", "offers/mesos", "isolate/lib/durable", "isolate/isolatetest"},
	"consensus/elect":    {},
	"isolate":            {"offers/extension/fitness", "offers/extension/allowlist", "offers/extension/device", "offers/extension/tasklabel", "offers/mesos", "offers/extension/privilege", "offers/resource"},
	"telemetry":          {"offers/resource", "isolate/lib/durable", "isolate/isolatetest"},
	"telemetry/estimate": {},
	"telemetry/replay":   {"telemetry", "offers/resource", "isolate/image/format", "isolate/isolatetest"},
	"telemetry/workload": {},

	"node":       {"offers", "consensus", "p2p", "isolate", "telemetry", "node"},
	"node/agent": {"offers/extension/claimvolume", "offers/extension/fitness", "offers/extension/composelabel", "offers/lib/recent", "offers/extension/device", "offers/tenant", "offers/extension/tasklabel", "offers/extension/nodestate", "node/lib/statuslimit", "node/lib/elements", "offers/claim", "isolate", "telemetry", "offers/acl", "offers/mesos", "offers/extension/privilege", "offers/protocol", "offers/resource", "offers/extension/generation"},

	"node/volumes/volumenode": {"node/agent", "node/config", "node/volumes", "isolate", "offers/registry", "p2p"},
	"node/volumes/volumeapi":  {"node/agent", "node/apitypes", "node/frameworks/placement", "isolate", "offers"},

	"node/monitoring/servicemetrics": {"node/frameworks/definition", "node/frameworks/services", "node/netmap", "node/network/ingress/traffic", "offers/acl", "offers/extension/composelabel"},
	"node/monitoring/usage":          {"node/api/browse", "node/frameworks/definition", "node/frameworks/savings", "node/problems", "offers", "telemetry/workload"},
	"node/monitoring/usage/recorder": {"offers/lib/recent", "node/frameworks/savings", "node/agent/state", "offers/acl", "offers/mesos", "offers/resource", "isolate", "telemetry"},
	"node/frameworks/savings":        {"offers/tenant", "offers/extension/tasklabel", "node/frameworks/definition", "node/frameworks/placement", "offers/acl", "offers/mesos", "telemetry/workload"},

	"node/problems":                 {"offers/extension/pool", "offers/registry/gate", "offers/extension/generation", "offers/extension/fitness", "offers/tenant", "telemetry/workload"},
	"node/monitoring/problemclient": {"node/problems", "node/apitypes", "node/client", "node/network/diagnose"},
	"node/monitoring/problemapi":    {"node/monitoring/problemclient", "node/problems", "node/client"},
	"node/monitoring/problemsource": {"node/apitypes", "node/monitoring", "node/problems", "node/agent", "node/api", "node/frameworks", "node/network", "node/peers", "node/volumes/csi", "offers", "p2p"},

	"node/agent/agenttest":      {"offers/mesos", "offers/protocol", "offers/resource"},
	"node/agent/apicontainer":   {"node/agent/checkpoint", "node/agent/loop", "node/agent/outputs", "node/agent/sandbox", "node/agent/spec", "node/agent/state", "node/agent/supervise", "node/agent/volume", "isolate", "offers/mesos", "offers/resource"},
	"node/agent/checks":         {"offers/extension/composelabel", "offers/extension/tasklabel", "node/agent/loop", "isolate", "offers/mesos"},
	"node/agent/executorstream": {"offers/mesos"},
	"node/agent/inventory":      {"node/agent/volume", "isolate", "offers/mesos", "offers/resource"},
	"node/agent/leader":         {"node/agent/loop", "node/agent/state", "offers/protocol"},
	"node/agent/diskspace":      {},
	"node/agent/limitation":     {"node/agent/diskspace", "node/agent/loop", "node/agent/volume", "isolate", "offers/mesos", "offers/resource"},
	"node/agent/loop":           {"isolate/lib/fair"},
	"node/agent/machine":        {"offers/mesos", "offers/resource"},
	"node/agent/operations":     {"node/agent/trash", "node/agent/checkpoint", "node/agent/inventory", "node/agent/leader", "node/agent/loop", "node/agent/state", "node/agent/volume", "offers/mesos", "offers/protocol", "offers/resource"},
	"node/agent/ordering":       {"node/agent/checkpoint", "node/agent/spec", "node/agent/traffic", "isolate", "offers/acl", "offers/extension/composelabel", "offers/mesos", "offers/extension/tasklabel", "offers/tenant"},
	"node/agent/outputs":        {"node/agent/loop", "isolate"},
	"node/agent/oversubscribe":  {"node/agent/agenttest", "node/agent/state", "isolate", "telemetry", "offers/mesos", "offers/protocol", "offers/resource", "offers/extension/tasklabel"},
	"node/agent/precheck":       {"node/agent/spec", "isolate", "offers/mesos", "offers/extension/tasklabel", "node/frameworks/definition", "node/frameworks/placement"}, // the last two imports are only for tests
	"node/agent/sandbox":        {"offers/protocol", "node/agent/limitation", "node/agent/loop", "node/agent/volume", "isolate", "offers/mesos"},
	"node/agent/spec":           {"node/agent/outputs", "isolate", "offers/acl", "offers/extension/composelabel", "offers/mesos", "offers/resource"},
	"node/agent/state":          {"offers/acl", "offers/lib/recent", "node/agent/checkpoint", "node/agent/limitation", "node/agent/sandbox", "offers/mesos"},
	"node/agent/supervise":      {"node/agent/loop", "node/agent/state", "isolate", "telemetry", "offers/mesos"},
	"node/agent/taskcgroup":     {"node/agent/supervise", "isolate", "telemetry"},
	"node/agent/verdict":        {"node/agent/spec", "isolate", "offers/mesos", "offers/resource"},
	"node/agent/traffic":        {"isolate", "offers/mesos"},
	"node/agent/workload":       {"node/agent/outputs", "offers/tenant", "offers/extension/composelabel", "offers/extension/tasklabel", "node/agent/checkpoint", "node/agent/checks", "node/agent/inventory", "node/agent/leader", "node/agent/sandbox", "node/agent/spec", "node/agent/state", "node/agent/supervise", "node/agent/verdict", "node/agent/volume", "isolate", "offers/acl", "offers/mesos", "offers/protocol", "offers/resource"},
	"node/agent/trash":          {"isolate"},
	"node/agent/volume":         {"offers/extension/claimvolume", "node/agent/trash", "isolate", "offers/acl", "offers/mesos", "offers/resource", "offers/extension/generation"},

	"node/datadir":             {"isolate/lib/durable", "isolate/isolatetest"},
	"node/snapshot":            {"isolate/lib/durable", "offers/mesos"},
	"node/config":              {"node/config/setting", "node/snapshot", "node/tlscert", "node/agent", "p2p/hostaddr", "isolate", "telemetry", "offers"},
	"node/apitypes":            {"node/apitypes/address", "consensus/elect", "isolate/image/blob", "isolate/image/format", "p2p/directory", "p2p/identity"},
	"node/users":               {"isolate/lib/durable", "offers/acl", "offers/registry"},
	"node/users/audit":         {"node/users", "offers/lib/recent", "isolate/lib/durable", "offers/mesos", "offers/registry"},
	"node/users/expiry":        {"node/problems", "node/users", "node/users/audit", "offers/acl", "offers/registry"},
	"node/api/access":          {"node/api", "node/users/audit", "node/users/auth", "node/users", "offers/acl", "offers/registry"},
	"node/membership/offsite":  {"node/apitypes", "node/frameworks/definition", "node/problems", "node/snapshot", "node/volumes/s3", "offers/registry"},
	"node/membership/secure":   {"node/membership", "node/apitypes", "node/config", "offers/tenant", "node/peers", "node/problems", "node/users", "offers", "p2p"},
	"node/membership/recovery": {"node/migrate", "node/rewind", "node/users", "node/membership", "node/config", "node/frameworks", "node/images", "node/peers", "node/secrets", "node/snapshot", "node/volumes/csi", "consensus", "isolate/lib/durable", "offers", "p2p"},
	"node/api/gauges":          {"node/agent/state", "node/master/tally", "offers", "telemetry"},
	"node/users/sso":           {"node/users", "isolate/lib/backoff", "offers/acl", "offers/registry"},
	"node/users/auth":          {"node/users", "offers/acl", "offers/mesos"},
	"node/limits":              {"offers/acl", "offers/registry", "offers/tenant"},
	"node/feature":             {"offers/registry"},
	"node/peers":               {"node/lib/elements", "node/link", "offers/protocol", "offers/extension/pool", "node/api/access", "node/users", "offers/acl", "offers/mesos", "node/apitypes", "node/api", "node/gateway", "node/config", "consensus", "p2p", "offers/registry"},
	"node/membership":          {"node/users", "node/problems", "node/replacement", "offers/extension/pool", "node/agent", "node/apitypes", "node/config", "node/network/ingress/certs", "node/peers", "node/secrets", "node/snapshot", "node/tlscert", "consensus", "p2p", "offers/registry", "telemetry/metrics", "offers/mesos"},
	"node/master":              {"offers", "node/link", "node/master/recording"},
	"node/master/recording":    {"offers"},

	"node/secrets":                 {"node/users/audit", "offers/lib/recent", "node/master/agentguard", "offers/claim", "isolate/secret", "offers/acl", "offers/mesos", "offers/protocol", "offers/registry", "offers/resource", "node/link", "consensus", "isolate", "p2p"},
	"node/migrate":                 {"consensus", "node/secrets/catalog", "node/config", "node/fleet", "node/frameworks", "node/users", "node/agent", "isolate", "offers", "p2p/host", "p2p/identity"},
	"node/rewind":                  {"node/link", "node/problems", "consensus", "isolate/lib/backoff", "offers", "p2p/host"},
	"node/master/agentguard":       {"node/lib/statuslimit", "node/link", "offers"},
	"node/secrets/catalog":         {},
	"node/secrets/routesecret":     {},
	"node/api/apitls":              {"node/client", "node/config", "node/tlscert", "offers/registry", "p2p"},
	"node/network/ingress/certapi": {"node/secrets", "node/frameworks/services", "node/network/ingress/certs", "node/netmap", "node/peers", "node/tlscert", "offers/registry", "p2p"},
	"node/users/userapi":           {"node/users/auth", "node/config", "node/link", "isolate/lib/durable", "offers/acl", "offers/registry", "p2p"},

	"node/fleet/release":      {"node/fleet/selector", "node/fleet/waves", "node/apitypes", "isolate/image/blob", "offers/registry"},
	"node/fleet/waves":        {"node/fleet/selector", "node/frameworks/definition"},
	"node/fleet/upgrade":      {"node/fleet", "node/membership", "node/peers", "node/problems", "consensus", "isolate/image/blob", "offers/registry", "p2p"},
	"deploy/release/manifest": {"node/fleet/release", "offers/registry"},
	"deploy/release/fixture":  {"deploy/testbed", "node/client", "node/volumes/s3/s3test", "offers/mesos"},

	"node/tlscert":         {"isolate/lib/durable"},
	"node/images/transfer": {"isolate/image", "p2p/host"},
	"node/images":          {"offers/tenant", "offers/view", "offers/protocol", "offers/extension/tasklabel", "node/master/agentguard", "offers/claim", "node/apitypes", "node/users/auth", "node/config", "node/netmap", "node/peers", "node/images/transfer", "isolate", "offers/acl", "offers/mesos", "offers/registry", "p2p"},
	"node/network/dns":     {"offers/extension/generation", "offers/tenant", "offers/extension/tasklabel", "node/gateway/guard", "node/netmap", "offers/mesos", "offers/protocol", "offers/resource", "offers/view"},
	"node/link":            {"node/lib/elements", "p2p", "offers/protocol", "offers/view", "offers/mesos"},
	"node/gateway/guard":   {"node/link", "node/users", "offers"},
	"node/gateway":         {"isolate/isolatetest/cputime", "node/link", "offers", "telemetry/metrics"},

	"node/api":           {"node/lib/elements", "node/users/audit", "node/users", "node/agent", "node/users/auth", "node/gateway", "node/link", "node/recordio", "node/config/setting", "isolate", "offers", "telemetry"},
	"node/api/agentapi":  {"node/apitypes", "node/lib/duplex", "node/users/audit", "node/api/encode", "node/api/files", "node/agent", "node/users/auth", "node/recordio", "isolate", "offers", "telemetry"},
	"node/api/browse":    {"node/api/logsource", "node/api/nodetable", "node/fleet/selector", "node/problems", "node/api/encode", "node/api/listing", "node/gateway", "offers"},
	"node/api/encode":    {"node/lib/hugepages", "offers"},
	"node/api/files":     {"isolate/logs", "offers/acl", "offers/mesos"},
	"node/api/listing":   {},
	"node/api/masterapi": {"node/api/taskfilter", "node/users/auth", "node/api/encode", "node/api/files", "node/api/ui", "node/gateway", "node/link", "offers", "telemetry/metrics"},
	"node/api/logsource": {"offers/acl", "offers/mesos", "offers/tenant"},
	"node/api/logstream": {},
	"node/api/logreader": {"node/api/logstream", "isolate/logs"},
	"node/api/logapi": {
		"node/api/logreader", "node/api/logsource", "node/api/logstream", "node/link", "isolate/logs", "offers",
	},
	"node/api/nodetable": {"node/config/setting", "offers/mesos"},
	"node/api/ui":        {},

	"node/api/taskfilter": {"node/api/logsource", "offers/mesos"},

	"node/netmap":                 {"offers/extension/composelabel"},
	"node/network/dns/clusterdns": {"node/apitypes/address", "node/network/dns", "node/frameworks/services", "node/link", "node/netmap", "node/peers", "offers/registry", "p2p", "telemetry/metrics"},
	"node/network/dns/record":     {"node/netmap"},
	"node/network/subset":         {"node/netmap", "node/network/replica", "node/network/sets", "node/network/rules", "isolate/network/cluster", "p2p/tunnel"},
	"node/network/dns/nameserver": {"isolate/network/steer", "node/network/replica", "node/network/subset", "isolate/network/netns", "node/network/dns/record", "node/network/companion", "node/netmap", "isolate/lib/durable", "isolate/isolatetest"},
	"node/network/rules":          {"offers/extension/allowlist", "isolate/lib/durable", "offers/extension/composelabel", "node/netmap", "isolate/network/cluster"},
	"node/network/publish":        {"node/network/companion", "node/netmap", "isolate/lib/durable", "isolate/isolatetest", "isolate/network/cluster"},
	"node/network/companion":      {"isolate/lib/durable"},

	"node/network/ingress":               {"node/network/companion", "isolate/lib/durable"},
	"node/network/ingress/traffic":       {},
	"node/network/ingress/ingressstatus": {"node/network/ingress/certs", "node/network/companion/status"},
	"node/network/ingress/accesslog":     {"node/api/logsource", "node/netmap", "isolate/logs"},
	"node/network/ingress/accesslogapi":  {"node/network/ingress/accesslog", "node/api/files", "node/api/logsource", "node/netmap", "offers/acl"},
	"node/network/ingress/certs":         {"node/netmap", "node/tlscert", "isolate/lib/durable", "offers/registry"},
	"node/network/ingress/login":         {"node/netmap", "node/users", "isolate/lib/durable", "offers/acl"},
	"node/network/ingress/loginapi":      {"node/network/ingress/login", "node/frameworks/services", "node/users", "offers/acl", "offers/registry"},
	"node/network/ingress/proxy":         {"node/lib/singleconn", "node/secrets/routesecret", "node/network/ingress/traffic", "node/network/ingress/accesslog", "node/api/logsource", "node/network/ingress/login", "node/users", "offers/acl", "node/network/ingress/certs", "node/network/companion", "node/netmap", "isolate/lib/durable"},

	"node/volumes":                   {"offers/extension/claimvolume", "node/agent/diskspace", "node/agent/trash", "node/agent/volume", "isolate", "offers/mesos", "offers/extension/generation", "offers/acl"}, // the last import is only for tests
	"node/volumes/tree":              {"isolate/lib/nesting"},
	"node/volumes/backups":           {},
	"node/volumes/encryption":        {"offers/mesos"},
	"node/volumes/wire":              {},
	"node/volumes/s3":                {"isolate"},
	"node/volumes/mirror":            {"isolate/isolatetest", "node/volumes/tree"},
	"node/volumes/archive":           {"isolate/lib/nesting", "node/volumes/tree", "node/volumes/backups"},
	"node/frameworks/services/mover": {"node/frameworks/storage/transfer", "node/volumes/wire"},
	"node/volumes/csi/csinode":       {"node/master/agentguard", "offers/mesos", "node/frameworks/definition", "node/peers", "node/secrets", "isolate", "offers/registry", "p2p", "offers/extension/pool"},
	"node/volumes/csi":               {"isolate", "offers/mesos", "offers/registry", "offers/extension/pool"},

	"deploy/e2e/kubernetes":             {"cmd/muster/kubernetes/nodeimage", "deploy/release", "deploy/testbed", "isolate/isolatetest", "node/client"},
	"deploy/e2e/kubernetes/testimage":   {"cmd/muster/kubernetes/nodeimage/rootfs"},
	"deploy/e2e/kubernetes/conformance": {"cmd/muster/kubernetes/nodeimage", "node/frameworks/kubernetes/pki", "deploy/e2e", "deploy/testbed", "isolate/isolatetest"},

	"node/frameworks/kubernetes/networkpolicy":           {"offers/extension/allowlist", "node/frameworks/kubernetes/object"},
	"node/frameworks/kubernetes/networkpolicy/enforcer":  {"offers/extension/allowlist", "node/frameworks/kubernetes/networkpolicy", "node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object", "isolate/network/conntrack", "isolate/network/nft", "isolate/network/netns", "isolate/isolatetest"},
	"node/frameworks/kubernetes/networkpolicy/publisher": {"node/frameworks/kubernetes/networkpolicy", "node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object"},

	"node/frameworks/kubernetes/executor": {"offers/extension/nodestate", "isolate/image/registryconfig", "node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/networkpolicy/enforcer", "node/frameworks/kubernetes/protocol", "node/agent/limitation", "node/client", "isolate/lib/durable", "isolate/logs", "offers/mesos", "offers/resource"},

	"node/frameworks/kubernetes/exposure": {"node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object", "node/frameworks/kubernetes/spec", "node/netmap", "offers/extension/pool", "offers/registry"},

	"node/frameworks/kubernetes/metricsapi": {"node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object", "node/frameworks/kubernetes/spec"},
	"node/frameworks/kubernetes/spec":       {"node/frameworks/definition", "offers/extension/pool", "offers/resource"},
	"node/frameworks/kubernetes/tenancy":    {"node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/networkpolicy", "node/frameworks/kubernetes/object", "node/frameworks/kubernetes/spec", "node/netmap", "offers/extension/allowlist", "offers/tenant"},

	"node/frameworks/kubernetes/pki":          {"node/frameworks/kubernetes/protocol"},
	"node/frameworks/kubernetes/extenderlink": {"node/frameworks/kubernetes/pki", "node/lib/singleconn"},
	"node/frameworks/kubernetes/revocation":   {"node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object"},
	"node/frameworks/kubernetes/controlplane": {"node/frameworks/kubernetes/metricsapi", "node/frameworks/kubernetes/revocation", "offers/extension/pool", "node/frameworks/kubernetes/extenderlink", "node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/pki", "node/frameworks/kubernetes/spec", "node/frameworks/definition", "node/netmap"},
	"node/frameworks/kubernetes/backup":       {"node/frameworks/kubernetes/spec", "node/volumes/archive"},
	"node/frameworks/kubernetes/clusters":     {"node/apitypes", "node/volumes/wire", "node/users", "node/frameworks", "node/netmap", "node/secrets/catalog", "offers"},

	"node/lib/elements": {},
	"node/lib/duplex":   {"node/recordio"},

	"node/fleet/nodehistory":   {"node/apitypes", "isolate/lib/backoff", "offers/registry"},
	"node/fleet/inventory":     {"node/api/nodetable", "node/fleet/selector", "node/replacement", "offers/extension/pool", "offers/registry"},
	"node/fleet/localrestart":  {"node/agent", "node/users/auth"},
	"node/fleet/daemonlog":     {},
	"node/fleet/diagnosis":     {"node/apitypes", "node/client", "node/lib/duplex", "node/fleet/daemonlog", "offers/acl"},
	"node/fleet/outage":        {"node/problems", "offers/core/agents", "offers/registry"},
	"node/monitoring/silence":  {"node/config/setting", "node/fleet/selector", "node/frameworks/definition", "node/problems", "node/users", "offers/acl", "offers/mesos", "offers/registry", "offers/tenant"},
	"node/monitoring/failures": {"node/frameworks/services", "node/agent/state", "node/api", "node/apitypes", "node/frameworks/placement", "offers"},
	"node/monitoring/events":   {"node/api/listing", "node/fleet/nodehistory", "node/frameworks/projects", "node/users", "isolate/lib/backoff", "offers"},
	"node/monitoring/webhook":  {"node/problems", "node/users", "offers/registry"},
	"node/fleet/removal":       {"node/apitypes", "node/problems", "isolate/lib/backoff", "offers/registry"},

	"node/lib/statuslimit": {"offers/mesos", "offers/resource"},
	"node/replacement":     {"offers/mesos", "offers/registry"},
	"node/recordio":        {},
	"node/fleet/trial":     {"isolate/lib/durable", "isolate/isolatetest"},
	"node/lib/hugepages":   {},
	"node/lib/singleconn":  {},

	"node/frameworks/apierror":           {"node/frameworks/definition", "node/frameworks/jobs", "node/frameworks/services"},
	"node/frameworks/builtin":            {"node/users", "node/apitypes", "node/replacement", "offers/extension/tasklabel", "isolate/image/format", "node/netmap", "isolate/volume/csi/protocol", "node/agent", "node/api", "node/client", "node/config", "node/network/dns", "node/frameworks", "node/gateway", "node/link", "node/network", "node/peers", "node/images", "node/secrets", "node/volumes/csi", "node/volumes", "consensus", "offers", "p2p", "telemetry"},
	"node/frameworks/definition":         {"offers/acl/mask", "offers/extension/tasklabel", "offers/extension/generation", "offers/tenant", "offers/extension/composelabel", "offers/extension/pool", "node/frameworks/jobs/cron", "offers/registry/gate", "offers/resource"},
	"node/frameworks/reach":              {"node/frameworks/definition", "node/frameworks/placement", "offers/mesos", "offers/extension/pool"},
	"node/frameworks/gatetest":           {"offers/registry/gate"},
	"node/frameworks/document":           {"node/lib/elements", "node/frameworks/definition", "offers/mesos"},
	"node/frameworks/placement":          {"offers/extension/claimvolume", "offers/extension/fitness", "offers/extension/nodearch", "offers/core/reclaim", "offers/extension/composelabel", "offers/extension/device", "offers/extension/tasklabel", "offers/extension/nodestate", "node/netmap/exposed", "offers/extension/pool", "node/secrets/catalog", "node/frameworks/definition", "node/frameworks/runner/driver", "offers/acl", "offers/mesos", "offers/operation", "offers/protocol", "offers/registry", "offers/resource", "offers/task", "offers/validate", "offers/extension/generation", "offers/tenant"},
	"node/frameworks/runner":             {"node/client", "offers/mesos", "offers/registry"},
	"node/frameworks/runner/driver":      {"offers/lib/timers", "offers/acl", "offers/mesos", "offers/registry"},
	"node/frameworks/services/errorrate": {},
	"node/frameworks/reboot":             {},
	"node/frameworks/services":           {"node/frameworks/reboot", "node/frameworks/services/errorrate", "offers/extension/claimvolume", "node/frameworks/agents", "node/frameworks/instance", "node/frameworks/recovery", "node/frameworks/storage", "offers/extension/fitness", "offers/extension/nodearch", "offers/extension/device", "offers/extension/composelabel", "offers/extension/tasklabel", "offers/extension/pool", "node/frameworks/gatetest", "node/volumes/backups", "node/secrets/catalog", "node/frameworks/definition", "node/frameworks/placement", "node/frameworks/runner/driver", "node/netmap", "offers/acl", "offers/mesos", "offers/registry", "offers/resource", "offers/lib/timers", "offers/extension/generation", "offers/tenant"},
	"node/frameworks/agents":             {"node/frameworks/definition", "node/frameworks/placement", "offers/registry"},
	"node/frameworks/instance":           {"node/frameworks/definition", "node/frameworks/placement", "node/frameworks/runner/driver", "offers/extension/tasklabel", "offers/mesos", "offers/tenant"},
	"node/frameworks/recovery":           {"node/frameworks/instance", "node/frameworks/placement", "node/volumes/backups", "offers/extension/tasklabel", "offers/mesos"},
	"node/frameworks/storage":            {"offers/extension/claimvolume", "node/frameworks/agents", "node/frameworks/definition", "node/frameworks/gatetest", "node/frameworks/instance", "node/frameworks/placement", "node/frameworks/recovery", "node/frameworks/runner/driver", "node/secrets/catalog", "node/volumes/backups", "offers/extension/composelabel", "offers/extension/generation", "offers/extension/pool", "offers/lib/timers", "offers/mesos", "offers/registry", "offers/resource", "offers/tenant"},
	"node/frameworks/storage/protection": {"node/frameworks/definition", "node/frameworks/placement", "node/volumes/backups"},
	"node/frameworks/storage/restore":    {"node/frameworks/definition", "node/frameworks/placement", "node/frameworks/storage/protection", "node/volumes/backups"},
	"node/frameworks/services/marathon":  {"node/frameworks/recovery", "node/frameworks/storage", "offers/extension/composelabel", "node/volumes/archive", "node/api/nodetable", "node/frameworks/reach", "node/volumes/encryption", "node/frameworks/savings", "telemetry/workload", "offers/extension/tasklabel", "node/lib/elements", "node/problems", "node/frameworks/apierror", "node/volumes/backups", "node/secrets/catalog", "node/volumes/wire", "node/frameworks/services/mover", "node/frameworks/definition", "node/frameworks/document", "node/frameworks/placement", "node/frameworks/runner", "node/frameworks/services", "node/client", "node/api/listing", "node/netmap", "offers/registry", "offers/resource", "offers/mesos", "offers/acl", "offers/tenant", "node/frameworks/claims"},
	"node/frameworks/jobs":               {"offers/extension/tasklabel", "offers/extension/nodearch", "offers/extension/composelabel", "node/netmap/dnsname", "node/frameworks/gatetest", "node/secrets/catalog", "node/frameworks/definition", "node/frameworks/placement", "node/frameworks/runner/driver", "offers/mesos", "offers/registry", "offers/resource", "offers/lib/timers", "offers/tenant"},
	"node/frameworks/kubernetes":         {"offers/extension/claimvolume", "node/frameworks/definition", "node/frameworks/placement", "node/secrets/catalog", "offers/extension/fitness", "offers/extension/nodearch", "offers/tenant", "offers/claim", "offers/extension/pool", "node/frameworks/runner/driver", "offers/acl", "offers/extension/generation", "offers/mesos", "offers/extension/privilege", "offers/registry", "offers/resource"},
	"node/frameworks/storage/transfer":   {"node/volumes/archive", "node/volumes/encryption", "node/frameworks/storage/protection", "offers/extension/generation", "node/volumes/backups", "node/volumes/wire", "node/frameworks/definition", "node/frameworks/placement", "node/frameworks/services", "offers/mesos", "offers/registry", "offers/extension/pool", "node/lib/elements"}, // services is only for tests

	"node/frameworks/kubernetes/simulation": {"node/frameworks/placement", "node/frameworks/services", "node/frameworks/storage", "node/frameworks/kubernetes", "offers"},
	"node/frameworks/kubernetes/controller": {"node/frameworks/placement", "node/apitypes", "node/netmap", "offers/resource", "offers/tenant", "node/frameworks/kubernetes", "node/frameworks/runner", "node/client", "offers/mesos", "offers/registry"},
	"node/frameworks/kubernetes/kubeapi":    {"node/frameworks/kubernetes/object"},
	"node/frameworks/kubernetes/object":     {},
	"node/frameworks/simulation":            {"node/agent/diskspace", "node/agent/trash", "node/agent/volume", "node/volumes", "node/agent/precheck", "node/migrate", "node/netmap", "node/problems", "node/replacement", "node/secrets/catalog", "node/frameworks", "offers"},
	"node/frameworks/projects":              {"node/frameworks/definition", "node/frameworks/jobs", "node/frameworks/placement", "node/frameworks/services", "node/secrets/catalog", "offers/extension/composelabel", "offers/extension/tasklabel", "offers/registry", "offers/tenant"},
	"node/frameworks/projects/projectapi":   {"node/frameworks/apierror", "node/frameworks/definition", "node/frameworks/jobs", "node/frameworks/placement", "node/frameworks/projects", "node/frameworks/services", "node/lib/elements", "node/problems", "node/secrets/catalog", "offers/acl", "offers/extension/composelabel", "offers/mesos", "offers/registry"},
	"node/frameworks/jobs/cron":             {},
	"node/frameworks/jobs/results":          {"node/agent/sandbox", "node/agent/state", "node/frameworks/groups", "node/frameworks/placement", "isolate", "offers/acl", "offers/mesos", "offers/tenant", "p2p/host"},
	"node/frameworks/jobs/metronome":        {"offers/extension/composelabel", "node/lib/elements", "offers/tenant", "node/frameworks/claims", "node/problems", "node/frameworks/apierror", "node/secrets/catalog", "offers/acl", "node/frameworks/definition", "node/frameworks/document", "node/frameworks/placement", "node/frameworks/runner", "node/frameworks/jobs", "node/api/listing", "offers/registry"},

	"node/client":               {"node/lib/duplex", "node/recordio", "offers/mesos"},
	"node/frameworks/variables": {"offers/acl", "offers/mesos", "offers/registry", "node/users"},
	"node/frameworks/claims":    {"node/frameworks/definition", "node/frameworks/placement", "offers/tenant", "node/netmap", "node/network/dns", "node/frameworks/jobs", "node/volumes/backups", "offers/mesos", "offers/resource"},
	"node/frameworks/holders":   {"node/frameworks/placement", "offers/acl", "offers/allocator", "offers/mesos", "offers/resource", "offers/tenant", "offers/view"},
	"node/frameworks/groups":    {"node/frameworks/placement", "offers/allocator", "offers/resource", "offers/mesos", "offers/extension/pool", "node/agent/state", "node/frameworks/definition", "offers/tenant", "offers/acl", "offers/registry"},
	"offers/tenant":             {"offers/extension/allowlist", "offers/registry/gate", "offers/capability", "offers/resource", "offers/extension/pool", "offers/extension/tasklabel", "offers/acl", "offers/mesos"},

	"deploy/bench/regress":  {"deploy/release"},
	"deploy/bench/versus":   {"deploy/e2e", "deploy/testbed", "deploy/bench/fleet", "isolate/isolatetest"},
	"deploy/bench/far":      {"deploy/e2e", "deploy/testbed", "isolate/isolatetest", "node/client"},
	"deploy/bench/sharing":  {"deploy/e2e", "deploy/testbed"},
	"deploy/bench/classes":  {"deploy/e2e", "deploy/testbed", "isolate/isolatetest"},
	"deploy/bench/podstart": {"deploy/e2e", "deploy/testbed", "node/frameworks/kubernetes/kubeapi", "node/frameworks/kubernetes/object"},

	"deploy/bench/leadersim": {"offers", "node", "isolate/image/blob", "isolate/image/format", "p2p/removedlist"},
	"deploy/bench/plateau":   {},

	"deploy/bench/sim":    {"offers", "node", "p2p", "consensus", "telemetry/metrics", "telemetry/estimate", "isolate/isolatetest/bubble"},
	"deploy/bench/rig":    {"node", "p2p/identity", "p2p/tunnel", "consensus", "telemetry", "offers/registry", "offers/extension/composelabel", "isolate", "deploy/testbed", "deploy/e2e/browser"},
	"cmd":                 {"node", "p2p", "consensus", "isolate", "telemetry", "offers"},
	"cmd/muster-shim":     {"isolate"},
	"cmd/libmesos":        {"node/client", "offers/mesos"},
	"deploy/bench":        {"node/volumes/s3/s3test", "telemetry/estimate", "telemetry/workload", "node/fleet/release", "node/client", "node/netmap", "telemetry/replay", "telemetry/profiling", "deploy/bench/sim", "deploy/bench/leadersim", "deploy/bench/plateau", "deploy/bench/fleet", "deploy/bench/podstart", "deploy/bench/regress", "deploy/release", "deploy/bench/versus", "offers/mesos", "deploy/e2e/kubernetes/fixture", "deploy/testbed", "deploy/testbed/hosts", "deploy/e2e/browser"},
	"deploy/schemas":      {"node/config", "node/frameworks/definition", "node/frameworks/jobs"},
	"deploy/e2e/drift":    {"deploy/testbed/hosts", "isolate/reconcile", "isolate/runc/state"},
	"deploy/e2e/releases": {"deploy/release", "deploy/release/fixture", "deploy/testbed", "isolate/isolatetest", "isolate/lib/crash", "node/client", "node/migrate", "offers/extension/composelabel", "offers/mesos"},
	"deploy": {"offers/registry", "node/volumes/s3/s3test", "offers/extension/tasklabel", "node/datadir", "node/problems", "offers/extension/composelabel", "node/apitypes", "node/frameworks/savings", "node/netmap", "node/fleet/release", "node/fleet/waves", "isolate/reconcile", "node/client", "node/recordio", "offers/mesos", "isolate/isolatetest", "isolate/lib/crash", "isolate/network/netns", "isolate/volume/csi/csitest",
		"node/frameworks/services/marathon", "offers/tenant", "node/images/transfer"}, // for response types, and to predict which node downloads
}

// everyLayer lists the packages that any folder may import. They import only the standard library.
var everyLayer = []string{"isolate/lib/backoff", "isolate/lib/httpheader", "isolate/lib/magic", "offers/lib/shorten"}

// onlyIn maps a library to the only folders that may import it.
var onlyIn = map[string]string{
	"github.com/opencontainers/runc":    "isolate/runc",
	"github.com/cilium/ebpf":            "telemetry/bpf isolate/network/steer isolate/network/priority",
	"github.com/hashicorp/raft":         "consensus",
	"github.com/tailscale/wireguard-go": "p2p/tunnel/engine",
	"github.com/libp2p":                 "p2p",
	"github.com/mesos/mesos-go":         "offers/mesos", // only for comparison tests
}

// pureFolders lists the folders that must be free of side effects. "offers" includes its subfolders.
var pureFolders = []string{
	"offers", "telemetry/estimate", "node/frameworks/definition", "node/frameworks/placement", "node/frameworks/runner/driver",
	"node/frameworks/services", "node/frameworks/jobs", "node/frameworks/jobs/cron", "node/netmap/route", "node/netmap/exposed",
	"node/frameworks/services/errorrate",
	"node/secrets/catalog", "node/frameworks/kubernetes", "node/frameworks/kubernetes/object", "offers/tenant",
	"node/frameworks/kubernetes/networkpolicy", "node/fleet/selector", "node/fleet/waves", "node/fleet/profile", "node/frameworks/reach", "node/netmap/mapdelay",
	"node/frameworks/kubernetes/protocol", "node/frameworks/kubernetes/spec", "node/volumes/backups", "node/problems",
	"telemetry/workload", "node/frameworks/instance", "node/frameworks/recovery", "node/frameworks/reboot",
	"node/frameworks/storage/protection", "node/netmap/dnsname", "node/problems/tolerance",
	"node/frameworks/storage", "node/frameworks/storage/restore", "node/frameworks/agents",
	"node/frameworks/projects",
}

// pure lists the packages that pureFolders may import. None of them does I/O, reads a clock or starts a goroutine.
// Generated code is exempt from this rule.
var pure = []string{
	"bytes", "cmp", "container/heap", "container/list", "embed", "encoding", "encoding/base64", "encoding/binary", "encoding/hex", "encoding/json", "errors", "fmt",
	"hash/crc32", "hash/fnv", "hash/maphash", "iter", "maps", "math", "math/bits", "math/rand/v2", "net/netip", "net/url", "path", "reflect", "regexp", "regexp/syntax", "slices",
	"sort", "strconv", "strings", "time", "time/tzdata", "unicode", "unicode/utf8", "unicode/utf16", "crypto/sha256", "crypto/subtle",
	"crypto/sha1", "encoding/base32",
	"golang.org/x/text/encoding/unicode", "golang.org/x/text/transform", "github.com/docker/go-units", "al.essio.dev/pkg/shellescape",
}

type source struct {
	dir, file string
	imports   []string
	test      bool
	generated bool
	uses      []string // identifiers of package time that the file uses
}

var parsedSources []source

// sources returns all Go files. It parses them only once, which takes seconds.
func sources(t *testing.T) []source {
	t.Helper()
	if parsedSources != nil {
		return parsedSources
	}
	var out []source
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() && p != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || hasOwnModule(p)) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		rel, err := filepath.Rel(root, p)
		if err != nil {
			return err
		}
		out = append(out, parse(t, p, filepath.ToSlash(rel)))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) < 50 {
		t.Fatalf("only %d source files found below %s", len(out), root)
	}
	parsedSources = out
	return out
}

func hasOwnModule(dir string) bool {
	if dir == root {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

func parse(t *testing.T, file, rel string) source {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	f, err := parser.ParseFile(token.NewFileSet(), file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	s := source{dir: path.Dir(rel), file: rel, test: strings.HasSuffix(rel, "_test.go")}
	s.generated = ast.IsGenerated(f)
	for _, i := range f.Imports {
		name, err := strconv.Unquote(i.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		s.imports = append(s.imports, name)
	}
	for _, banned := range []string{"time.Now(", "time.Sleep(", "time.After(", "time.NewTimer(", "time.NewTicker(", "\tgo func"} {
		if strings.Contains(string(text), banned) {
			s.uses = append(s.uses, banned)
		}
	}
	return s
}

// longest returns the longest key in rules that is dir or one of its parent folders.
func longest(rules map[string][]string, dir string) string {
	for d := dir; d != "."; d = path.Dir(d) {
		if _, ok := rules[d]; ok {
			return d
		}
	}
	return ""
}

func below(dir, folder string) bool { return dir == folder || strings.HasPrefix(dir, folder+"/") }

func TestNoUnknownTopLevelEntries(t *testing.T) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, ".") || name == "bin" || name == "bench.json" {
			continue
		}
		if !slices.Contains(topLevel, name) {
			t.Errorf("%s: only these entries are allowed at the top level: %s", name, strings.Join(topLevel, " "))
		}
	}
}

func TestImportsFollowLayeringRules(t *testing.T) {
	for _, s := range sources(t) {
		rule := longest(mayImport, s.dir)
		if rule == "" {
			t.Errorf("%s: no import rule is defined for folder %s", s.file, s.dir)
			continue
		}
		for _, i := range s.imports {
			ours, ok := strings.CutPrefix(i, "muster/")
			if !ok || below(ours, rule) || below(s.dir, ours) {
				continue
			}
			if slices.Contains(everyLayer, ours) {
				continue
			}
			if below(s.dir, "node") && (below(ours, "node/feature") || ours == "node/limits") {
				continue // every feature builds on them
			}
			if !slices.ContainsFunc(mayImport[rule], func(f string) bool { return below(ours, f) }) {
				t.Errorf("%s imports %s, but %s may import only %v", s.file, i, rule, mayImport[rule])
			}
		}
	}
}

// Volumes outlive their users, and services and jobs share them. Tests may load a catalog through a scheduler.
func TestStorageImportsNoScheduler(t *testing.T) {
	checked := 0
	for _, s := range sources(t) {
		if !below(s.dir, "node/frameworks/storage") || s.test {
			continue
		}
		checked++
		for _, i := range s.imports {
			isScheduler := func(name string) bool { return below(i, "muster/node/frameworks/"+name) }
			if slices.ContainsFunc([]string{"services", "jobs", "kubernetes"}, isScheduler) {
				t.Errorf("%s imports %s, but storage must not depend on a scheduler", s.file, i)
			}
		}
	}
	if checked == 0 {
		t.Error("no source files found in node/frameworks/storage")
	}
}

func TestLargeLibrariesHaveOneImporter(t *testing.T) {
	for _, s := range sources(t) {
		for _, i := range s.imports {
			for lib, folders := range onlyIn {
				if below(i, lib) && !slices.ContainsFunc(strings.Fields(folders), func(f string) bool { return below(s.dir, f) }) {
					t.Errorf("%s imports %s, which is only allowed in %s", s.file, i, folders)
				}
			}
		}
	}
}

func TestCoreIsPure(t *testing.T) {
	for _, s := range sources(t) {
		folder := s.dir
		if below(s.dir, "offers") {
			folder = "offers"
		}
		if !slices.Contains(pureFolders, folder) || s.test || s.generated {
			continue
		}
		for _, i := range s.imports {
			if i == "sync/atomic" && below(s.dir, "offers/mesos") {
				continue // allowed: the JSON encoding cache is computed once and is deterministic
			}
			if !below(i, "muster/offers") && !slices.Contains(pureFolders, strings.TrimPrefix(i, "muster/")) && !below(i, "google.golang.org/protobuf") && !slices.Contains(pure, i) {
				t.Errorf("%s imports %s, but %s must be free of side effects", s.file, i, folder)
			}
		}
		for _, u := range s.uses {
			t.Errorf("%s uses %q, but %s must be free of side effects", s.file, u, folder)
		}
	}
}

func TestEveryPackageIsDocumented(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range sources(t) {
		if !s.test && !s.generated {
			seen[s.dir] = true
		}
	}
	for dir := range seen {
		if _, err := os.Stat(filepath.Join(root, dir, "doc.go")); err != nil {
			t.Errorf("%s: no doc.go", dir)
		}
	}
	for _, top := range []string{"offers", "consensus", "p2p", "isolate", "telemetry", "node", "cmd", "deploy"} {
		if _, err := os.Stat(filepath.Join(root, top, "DESIGN.md")); err != nil {
			t.Errorf("%s: no DESIGN.md", top)
		}
	}
}
