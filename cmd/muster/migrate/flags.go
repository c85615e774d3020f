package migrate

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"muster/node/config"
	"muster/node/config/setting"
)

// rule describes how a Mesos flag converts to settings, or why it has no equivalent.
type rule struct {
	set  string                                        // equivalent setting, or "" if there is none
	text func(value string) (string, error)            // converts the value; nil keeps it unchanged
	why  string                                        // explanation, or what to do instead
	all  func(value string) (map[string]string, error) // converts the flag to several settings
}

func opposite(value string) (string, error) {
	on, err := setting.ParseBool(value)
	return strconv.FormatBool(!on), err
}

func always(value string) func(string) (string, error) {
	return func(string) (string, error) { return value, nil }
}

// voters converts Mesos's --quorum flag, which is the size of a majority, to the total number of voters.
func voters(quorum string) (string, error) {
	n, err := strconv.Atoi(quorum)
	if err != nil || n < 1 {
		return "", fmt.Errorf("invalid quorum size %q: must be a positive integer", quorum)
	}
	return strconv.Itoa(2*n - 1), nil
}

func domain(text string) (map[string]string, error) {
	var d struct {
		Fault struct {
			Region struct{ Name string }
			Zone   struct{ Name string }
		} `json:"fault_domain"`
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return nil, err
	}
	return map[string]string{"region": d.Fault.Region.Name, "zone": d.Fault.Zone.Name}, nil
}

func logFile(dir string) (string, error) { return filepath.Join(dir, "muster.log"), nil }

// rules holds the conversion rules for the Mesos flags that have no muster setting with the same name and meaning.
var rules = withAdvice(map[string]rule{
	"quorum":               {set: "voters", text: voters, why: "A quorum of N becomes 2N-1 voters."},
	"domain":               {all: domain, why: "Converted to the `region` and `zone` settings."},
	"credentials":          {set: "secrets"},
	"http_credentials":     {set: "secrets"},
	"log_dir":              {set: "log_file", text: logFile, why: "The log is muster.log in that directory."},
	"root_submissions":     {set: "no_root_submissions", text: opposite, why: "The value is inverted."},
	"filter_gpu_resources": {set: "offer_gpus_to_all", text: opposite, why: "The value is inverted."},
	"resource_estimator":   {set: "oversubscription", text: always("on"), why: "It enables the built-in estimator."},
	"qos_controller":       {set: "qos", text: always("on"), why: "It enables the built-in QoS controller."},
})

// withAdvice adds a rule for each flag in the advice table.
func withAdvice(converted map[string]rule) map[string]rule {
	for _, a := range advice {
		for name := range strings.FieldsSeq(a.flags) {
			converted[name] = rule{why: a.text}
		}
	}
	return converted
}

// renamed maps old Mesos flag names to their current names.
var renamed = map[string]string{"authenticate_slaves": "authenticate_agents", "max_executors_per_slave": "max_executors_per_agent", "authenticate": "authenticate_frameworks"}

// canonical returns the current name of a Mesos flag.
func canonical(name string) string {
	name = strings.ReplaceAll(strings.ToLower(name), "-", "_")
	if now, ok := renamed[name]; ok {
		return now
	}
	for _, before := range []string{"", "max_", "recovery_"} {
		if rest, ok := strings.CutPrefix(name, before+"slave_"); ok {
			return before + "agent_" + rest
		}
	}
	return name
}

// settings returns muster's settings by key.
func settings() map[string]setting.Setting {
	out := map[string]setting.Setting{}
	for _, s := range config.Settings() {
		out[s.Key] = s
	}
	return out
}
