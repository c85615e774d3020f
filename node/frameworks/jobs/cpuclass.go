package jobs

import "muster/offers/extension/composelabel"

// defaultsToBatch reports whether versions.BatchJobs applies to the job. It does not apply to the jobs of a Compose
// project, which run like the project's other containers.
func (j *Job) defaultsToBatch() bool {
	return j.Run.CPUClass == "" && !j.Run.Revocable && j.Labels[composelabel.Service] == ""
}
