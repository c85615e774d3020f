package translate

import (
	"encoding/json"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/offers/extension/composelabel"
)

// The kinds of hooks, named after their keys.
const (
	PostStart = "post_start"
	PreStop   = "pre_stop"
)

// hookLabels has the key of the label for each kind of hook.
var hookLabels = map[string]string{PostStart: composelabel.PostStart, PreStop: composelabel.PreStop}

// Hook is a command that the CLI runs in a service's containers.
type Hook struct {
	Command []string `json:"command"`
	User    string   `json:"user,omitempty"`
	Dir     string   `json:"dir,omitempty"`
	Env     []string `json:"env,omitempty"`
}

// DeployedHooks returns the hooks of one kind from a service's labels.
func DeployedHooks(labels map[string]string, kind string) (hooks []Hook, err error) {
	if text := labels[hookLabels[kind]]; text != "" {
		err = json.Unmarshal([]byte(text), &hooks)
	}
	return hooks, err
}

// HasHooks reports whether a unit has hooks of one kind.
func (u *Unit) HasHooks(kind string) bool { return len(u.label(hookLabels[kind])) > 0 }

// takeHooks stores hooks in a label, because stop and down work without the file.
func (s *service) takeHooks(kind string, list []types.ServiceHook) {
	if len(list) == 0 {
		return
	}
	var hooks []Hook
	for i := range list {
		h := take(&list[i])
		if list[i].Extensions = h.Extensions; len(h.Command) == 0 {
			s.failAt(kind+".command", "must not be empty")
		}
		if h.Privileged && !s.docker.Privileged {
			s.warnAt(kind+".privileged", "is ignored: the hook has the capabilities of its container")
		}
		env := slices.Sorted(slices.Values(h.Environment.ToMapping().Values()))
		hooks = append(hooks, Hook{Command: h.Command, User: h.User, Dir: h.WorkingDir, Env: env})
	}
	text, _ := json.Marshal(hooks) // cannot fail for strings
	s.labels[hookLabels[kind]] = string(text)
}
