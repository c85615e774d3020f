package compose

import "fmt"

// checkContainerNames rejects two selected services with the same container_name, as Docker does. A deployed project
// only gets the translation's warning, because earlier releases accepted it.
func (u *update) checkContainerNames() error {
	if len(u.current.services)+len(u.current.jobs) > 0 {
		return nil
	}
	users := map[string]string{}
	for _, unit := range u.units {
		name := u.input.Project.Services[unit.Name].ContainerName
		if other := users[name]; name != "" && other != "" {
			return fmt.Errorf("services.%s.container_name: %s also has the name %q: rename one of them", unit.Name, other, name)
		}
		users[name] = unit.Name
	}
	return nil
}
