package mesos

// secondCheckLabel is the key of a task status label that carries the result of the task's second check
// (CheckInfo.second). The value is a CheckStatusInfo in JSON. A label is used instead of a new field because some
// clients reject statuses with fields that Mesos does not define.
const secondCheckLabel = "second_check"

// SetSecondCheck adds the result of the task's second check to a status.
func (s *TaskStatus) SetSecondCheck(result *CheckStatusInfo) {
	text, err := MarshalJSON(result)
	if err != nil {
		panic(err) // cannot happen: a CheckStatusInfo has neither required fields nor strings
	}
	label := &Label{Key: new(secondCheckLabel), Value: new(string(text))}
	s.Labels = &Labels{Labels: append(s.GetLabels().GetLabels(), label)}
}

// SecondCheck returns the result of the task's second check, or nil if the status contains no valid result.
func (s *TaskStatus) SecondCheck() *CheckStatusInfo {
	for _, l := range s.GetLabels().GetLabels() {
		if l.GetKey() != secondCheckLabel {
			continue
		}
		if result := new(CheckStatusInfo); UnmarshalJSON([]byte(l.GetValue()), result) == nil {
			return result
		}
	}
	return nil
}
