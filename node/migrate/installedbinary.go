package migrate

import "muster/node/fleet/trial"

// Arguments converts a command line that a node's installed binary has passed on to this one.
//
// An upgrade changes neither the installed binary nor its systemd units. Those of 0.4.0 and 0.5.0 run the command
// "purge" when the machine shuts down. If that failed, the tasks would be killed without their grace periods.
func Arguments(args []string) []string {
	if trial.IsHandedOver() && len(args) > 0 && args[0] == "purge" {
		return append([]string{"node"}, args...)
	}
	return args
}
