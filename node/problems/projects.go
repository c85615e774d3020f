package problems

import "time"

// updateGrace is how long a client may take to copy files into the volumes of the services that it has stopped.
const updateGrace = 10 * time.Minute

// Project is a project that is not wholly at one release.
type Project struct {
	Name, Group string
	Cause       string // or "", if only AwaitsUpdate is set
	InProgress  bool   // its release can be canceled
	// AwaitsUpdate means that services have been stopped for a release that has not been submitted.
	AwaitsUpdate bool
}

func (f *findings) checkProjects(s *Snapshot) {
	for _, project := range s.Projects {
		p := f.add(ReleaseUnfinished, project.Name, project.Cause)
		p.owner = project.Group + "/_project"
		switch {
		case project.InProgress:
			p.Remedy = Remedyf("remove the cause, or undo the release with `muster compose -p %s cancel`", project.Name)
		case project.Cause == "":
			p.Cause = "a command has stopped services in order to update their volumes, and has not continued"
			p.Remedy = "run `muster compose up` again"
			p.grace = updateGrace
		}
	}
}
