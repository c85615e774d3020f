package compose

import "fmt"

// checkContainerNames rejects two selected services with the same container_name, as Docker does.
func (u *update) checkContainerNames() error {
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
