package services

import "slices"

// TaskVersions returns the version number of each of a service's instances, by task ID and by instance ID. It is the
// first stored version with the instance's configuration, so that scaling does not change it.
func (s *Scheduler) TaskVersions(id string) map[string]int {
	sv := s.services[id]
	if sv == nil {
		return nil
	}
	numbers := map[string]int{} // by configuration
	for n, a := range slices.Backward(sv.versions) {
		numbers[a.VersionInfo.LastConfigChange] = sv.marks[n].Number
	}

	versions := make(map[string]int, 2*len(sv.Instances))
	for _, i := range sv.Instances {
		if number, found := numbers[i.Config]; found {
			versions[i.Task] = number
			versions[i.ID()] = number
		}
	}
	return versions
}
