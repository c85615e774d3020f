package mesos

// Launched returns the tasks that a LAUNCH or LAUNCH_GROUP operation starts. It reads only the field that matches the
// operation's type.
func (x *Offer_Operation) Launched() []*TaskInfo {
	switch x.GetType() {
	case Offer_Operation_LAUNCH:
		return x.GetLaunch().GetTaskInfos()
	case Offer_Operation_LAUNCH_GROUP:
		return x.GetLaunchGroup().GetTaskGroup().GetTasks()
	}
	return nil
}

// Launches reports whether the operation is a LAUNCH or LAUNCH_GROUP.
func (x *Offer_Operation) Launches() bool {
	return x.GetType() == Offer_Operation_LAUNCH || x.GetType() == Offer_Operation_LAUNCH_GROUP
}
