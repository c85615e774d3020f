package composelabel

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// maxHooks limits a list of hooks. A node keeps the container of each hook until the whole list has run.
const maxHooks = 64

// Hook is a command that the agent runs in a service's container.
type Hook struct {
	Command []string `json:"command"`
	User    string   `json:"user,omitempty"` // the container's user if empty
	Dir     string   `json:"dir,omitempty"`
	Env     []string `json:"env,omitempty"` // NAME=value
}

// Hooks is a list of Hook as JSON, or empty.
type Hooks string

// Decode returns the hooks in the order in which they run. It returns none if any is invalid.
func (h Hooks) Decode() ([]Hook, error) {
	if h == "" {
		return nil, nil
	}
	var hooks []Hook
	if json.Unmarshal([]byte(h), &hooks) != nil {
		return nil, errors.New("is not a JSON list of hooks") // the decoder's error may quote a password
	}
	if len(hooks) > maxHooks {
		return nil, fmt.Errorf("has %d hooks, but the limit is %d", len(hooks), maxHooks)
	}
	for i, hook := range hooks {
		if len(hook.Command) == 0 {
			return nil, fmt.Errorf("hook %d has no command", i+1)
		}
		for _, variable := range hook.Env {
			if strings.Index(variable, "=") < 1 {
				return nil, fmt.Errorf("hook %d has a variable that is not NAME=value", i+1)
			}
		}
	}
	return hooks, nil
}
