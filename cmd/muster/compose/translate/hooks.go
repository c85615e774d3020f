package translate

import (
	"encoding/json"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/offers/extension/composelabel"
)

// The kinds of hooks, named after their keys.
const (
	postStart = "post_start"
	preStop   = "pre_stop"
)

// hookLabels has the key of the label for each kind of hook.
var hookLabels = map[string]string{postStart: composelabel.PostStart, preStop: composelabel.PreStop}

// takeHooks stores hooks in a label, from which the agent runs them.
func (s *service) takeHooks(kind string, list []types.ServiceHook) {
	if len(list) == 0 {
		return
	}
	var hooks []composelabel.Hook
	for i := range list {
		h := take(&list[i])
		if list[i].Extensions = h.Extensions; len(h.Command) == 0 {
			s.failAt(kind+".command", "must not be empty")
		}
		if h.Privileged && !s.docker.Privileged {
			s.warnAt(kind+".privileged", "is ignored: the hook has the capabilities of its container")
		}
		env := slices.Sorted(slices.Values(h.Environment.ToMapping().Values()))
		hooks = append(hooks, composelabel.Hook{Command: h.Command, User: h.User, Dir: h.WorkingDir, Env: env})
	}
	text, _ := json.Marshal(hooks) // cannot fail for strings
	s.labels[hookLabels[kind]] = string(text)
}
