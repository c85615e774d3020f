package sim

import "testing"

// The Services workload deploys and updates all services and runs all jobs successfully. After a failover, the new
// leader knows all instances.
func TestServices(t *testing.T) {
	w := Services{Services: 20, Instances: 5, Agents: 10, SpareTasks: 10, Dir: t.TempDir()}
	r, err := w.Start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := r.Deploy(); err != nil {
		t.Fatal(err)
	}
	if err := r.Update(); err != nil {
		t.Fatal(err)
	}
	if err := r.RunJobs(5); err != nil {
		t.Fatal(err)
	}
	if err := r.Lead(); err != nil {
		t.Fatal(err)
	}
}
