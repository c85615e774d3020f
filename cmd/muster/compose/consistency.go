package compose

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/errdefs"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// checkConsistency replaces the loader's own check, whose search for cycles follows every path and so takes exponential
// time. That search cannot be disabled separately, so the loader checks a copy in which no service has dependencies.
func checkConsistency(project *types.Project) error {
	services, jobs := map[string]any{}, map[string]any{}
	for name, service := range project.AllServices() {
		service.DependsOn = nil
		services[name] = service
	}
	for name, job := range project.AllJobs() {
		jobs[name] = job
	}
	model := map[string]any{
		"services": services, "jobs": jobs, "networks": project.Networks, "volumes": project.Volumes,
		"secrets": project.Secrets, "configs": project.Configs, "models": project.Models,
	}
	options := &loader.Options{Profiles: project.Profiles, SkipResolveEnvironment: true, SkipResolveLabels: true}
	if _, err := loader.ModelToProject(model, options, types.ConfigDetails{}); err != nil {
		return err
	}

	for _, name := range project.ServiceNames() {
		if err := checkDependenciesExist(project, project.Services[name]); err != nil {
			return err
		}
	}
	return checkCycles(project.Services)
}

func checkDependenciesExist(project *types.Project, service types.ServiceConfig) error {
	for _, name := range sortedKeys(service.DependsOn) {
		_, err := project.GetService(name)
		if err == nil || (errors.Is(err, errdefs.ErrDisabled) && !service.DependsOn[name].Required) {
			continue
		}
		if _, isJob := project.Jobs[name]; isJob {
			return fmt.Errorf("service %q cannot depend on job %q: services can only depend on other services: %w",
				service.Name, name, errdefs.ErrInvalid)
		}
		return fmt.Errorf("service %q depends on undefined service %q: %w", service.Name, name, errdefs.ErrInvalid)
	}
	return nil
}

// checkCycles returns an error that names a dependency cycle, if there is one. It visits each service once.
func checkCycles(services types.Services) error {
	var path []string
	onPath := map[string]bool{} // false once a service has been searched
	var visit func(names []string) error
	visit = func(names []string) error {
		for _, name := range names {
			open, seen := onPath[name]
			if open {
				cycle := path[slices.Index(path, name):]
				return fmt.Errorf("dependency cycle detected: %s -> %s", strings.Join(cycle, " -> "), name)
			}
			if seen {
				continue
			}
			onPath[name] = true
			path = append(path, name)
			if err := visit(sortedKeys(services[name].DependsOn)); err != nil {
				return err
			}
			onPath[name] = false
			path = path[:len(path)-1]
		}
		return nil
	}
	return visit(sortedKeys(services))
}
