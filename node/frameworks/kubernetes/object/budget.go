package object

// Budget is a policy/v1 PodDisruptionBudget.
type Budget struct {
	Meta `json:"metadata"`
	Spec struct {
		Selector *LabelSelector `json:"selector"`
	} `json:"spec"`
	Status struct {
		DisruptionsAllowed int `json:"disruptionsAllowed"`
	} `json:"status"`
}

// Covers reports whether deleting a pod counts against the budget.
func (b *Budget) Covers(p *Pod) bool {
	return b.Namespace == p.Namespace && !p.Terminating() && b.Spec.Selector != nil && b.Spec.Selector.Matches(p.Labels)
}
