package instance

import (
	"fmt"
	"slices"

	"muster/node/frameworks/definition"
)

// Exit records that an instance's command has exited, and that the restart policy leaves it stopped. The instance stays
// dormant in its slot until StartExited, or until the service is updated, restarted or scaled down. An Exit is immutable.
type Exit struct {
	Task    string `json:"taskId"`
	Agent   string `json:"agentId"`
	Host    string `json:"host"`
	Config  string `json:"config"` // the LastConfigChange of the definition that the task ran
	Failed  bool   `json:"failed,omitempty"`
	Message string `json:"message,omitempty"`

	KeepsFiles bool `json:"keepsFiles,omitempty"` // the task had a persistent writable layer

	// Code is set only in API responses. See definition.ExitCode.
	Code int `json:"exitCode,omitempty"`
}

// Exits lists the exited instances of a service.
type Exits []*Exit

// Failure returns the first exit that was a failure, or nil.
func (list Exits) Failure() *Exit {
	if at := slices.IndexFunc(list, func(e *Exit) bool { return e.Failed }); at >= 0 {
		return list[at]
	}
	return nil
}

// String describes the exits for users.
func (list Exits) String() string {
	if e := list.Failure(); e != nil {
		return fmt.Sprintf("%d exited; failed on %s: %s", len(list), e.Host, e.Message)
	}
	return fmt.Sprintf("%d exited with status 0", len(list))
}

// MayRestart reports whether a definition lets an instance restart after its command has exited.
func (i *Instance) MayRestart(a *definition.App, failed bool) bool {
	return a.RestartsAfterExit(failed) && (a.MaxRestarts == 0 || i.FailedRuns <= a.MaxRestarts)
}
