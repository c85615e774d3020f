package node

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"muster/node/config"
)

// flags returns the settings that /flags and /state report for the API at the given address. Each setting appears under
// its own key, and also under its Mesos name if it has one. JSON settings are omitted because they may contain secrets
// for image registries and tasks.
func (n *Node) flags(api string) map[string]string {
	flags := map[string]string{
		"work_dir": n.cfg.AgentDir(),
		"cluster":  n.mesh.ClusterName(),
		"pid":      strconv.Itoa(os.Getpid()),
		"quorum":   strconv.Itoa(n.cfg.Voters/2 + 1),

		"authenticate_http": strconv.FormatBool(n.auth.Enabled()),
	}
	for _, s := range config.Settings() {
		if !strings.HasPrefix(s.Kind, "json") && s.Key != "join_token" {
			flags[s.Key] = redactURLs(fmt.Sprint(s.Value(&n.cfg)))
		}
	}
	host, port := config.HostPort(api)
	flags["ip"], flags["port"] = host, strconv.Itoa(port)
	for name, value := range map[string]string{"credentials": n.cfg.Secrets, "zk": n.cfg.Announce} {
		if value != "" {
			flags[name] = redactURLs(value)
		}
	}
	if n.cfg.LogFile != "" {
		flags["log_dir"] = filepath.Dir(n.cfg.LogFile)
	}
	return flags
}

// urlCredentials extends to the last "@", because a ZooKeeper password may contain any character.
var urlCredentials = regexp.MustCompile(`(?s)://[^/].*@`)

// redactURLs hides the user names and passwords of the URLs in a setting.
func redactURLs(value string) string { return urlCredentials.ReplaceAllString(value, "://REDACTED@") }
