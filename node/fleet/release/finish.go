package release

// FinishPath is the route that finishes the cluster's upgrade, and so ends the period in which it can be rolled back.
const FinishPath = Path + "/finish"

// FinishPlan describes the effects of a request to FinishPath.
type FinishPlan struct {
	Release string `json:"release"` // of the leader, as in 1.2.0
	// Changes is false if the request has no effect, because an earlier one had the same.
	Changes bool `json:"changes"`

	RaisesFormat bool     `json:"raises_format"` // the previous release can read the cluster's data only until then
	OlderNodes   []string `json:"older_nodes"`   // names of the offline nodes that may have to catch up when they return
}
