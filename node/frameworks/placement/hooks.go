package placement

import (
	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
)

// validateHooks rejects Compose hooks that the agent would not run, or whose user the cluster's settings do not allow.
func (p Policy) validateHooks(a *definition.App) error {
	options := composelabel.Parse(a.Labels)
	if err := p.validateHookList(a, composelabel.PostStart, options.PostStart); err != nil {
		return err
	}
	return p.validateHookList(a, composelabel.PreStop, options.PreStop)
}

func (p Policy) validateHookList(a *definition.App, label string, list composelabel.Hooks) error {
	path := "/labels/" + label
	hooks, err := list.Decode()
	if err != nil {
		return invalid(path, "%v", err)
	}

	// In any other container, a hook's user would be one of the node's, which the policy for groups does not allow.
	isDocker := a.Image() != "" && a.Container.Type == definition.DockerContainer
	if len(hooks) > 0 && (!isDocker || a.Pod != nil || a.HasCustomExecutor()) {
		return invalid(path, "hooks need a container of the type DOCKER, without a pod or a custom executor")
	}
	for _, h := range hooks {
		if h.User == "" {
			continue
		}
		if err := p.checkUser(path, h.User); err != nil {
			return err
		}
	}
	return nil
}

// hookUsers returns the users that a definition's hooks name.
func hookUsers(a *definition.App) (users []string) {
	options := composelabel.Parse(a.Labels)
	for _, list := range []composelabel.Hooks{options.PostStart, options.PreStop} {
		hooks, _ := list.Decode() // an invalid list does not run
		for _, h := range hooks {
			if h.User != "" {
				users = append(users, h.User)
			}
		}
	}
	return users
}
