package cluster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
)

func maintenanceCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "maintenance", Short: "Take machines out of service and bring them back",
		Example: `  muster node maintenance schedule node2 --at 2h --for 30m
  muster node maintenance start node2
  muster node maintenance stop node2`,
		Long: `Maintenance has three steps. "schedule" announces when a machine will be unavailable, and asks
frameworks to move off it. "start" removes the machine's agents and prevents new ones from
registering. "stop" puts the machine back in service.

MACHINE is a node on the machine (its name, host name or ID), HOST/IP, or /IP.
To only move the work off a node, use "muster node drain".`,
	}
	commands := []*cobra.Command{scheduleCommand(), maintenanceStatusCommand(), startCommand(), stopCommand()}
	c.AddCommand(commands...)
	return c
}

func scheduleCommand() *cobra.Command {
	var start string
	var length time.Duration
	var remove, force bool
	c := cli.Command("schedule [MACHINE...]", "Show the maintenance schedule, or add machines to it", nil, func(c *cobra.Command, nodes *client.Client, args []string) error {
		r, err := nodes.Get(c.Context(), master.Call_GET_MAINTENANCE_SCHEDULE)
		if err != nil {
			return err
		}
		schedule := r.GetGetMaintenanceSchedule().GetSchedule()
		if len(args) == 0 {
			return showSchedule(c, schedule)
		}
		list, err := resolve.Agents(c.Context(), nodes)
		if err != nil {
			return err
		}
		machines, err := resolve.Machines(list, args, force || remove)
		if e := (*apitypes.NameError)(nil); errors.As(err, &e) && !e.Several {
			return fmt.Errorf("%w\nUse --force to schedule it as a host name anyway", err)
		}
		if err != nil {
			return err
		}
		ids := announceMachines(c, machines)
		next := without(schedule, ids)
		if !remove {
			u, err := unavailability(start, length)
			if err != nil {
				return err
			}
			for _, m := range machines {
				for _, t := range m.Nodes {
					serviceclient.WarnAboutFilesOn(c, nodes, t.ID)
				}
			}
			next.Windows = append(next.Windows, &maintenance.Window{MachineIds: ids, Unavailability: u})
		}
		if _, err := nodes.Master(c.Context(), &master.Call{
			Type:                      master.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
			UpdateMaintenanceSchedule: &master.Call_UpdateMaintenanceSchedule{Schedule: next},
		}); err != nil {
			return err
		}
		return showSchedule(c, next)
	})
	c.Long = `Announces when machines will be unavailable, and asks frameworks to move off them. Nothing stops
until you run "muster node maintenance start". Without MACHINE, it only prints the schedule.`
	c.Example = `  muster node maintenance schedule node2 --at 2h --for 30m
  muster node maintenance schedule node2 --remove`
	c.Flags().StringVar(&start, "at", "", "start of the maintenance: a time such as 2006-01-02T15:04:05Z, or a delay such as 2h (default: now)")
	c.Flags().Var((*setting.DurationFlag)(&length), "for", "duration of the maintenance (default: unknown)")
	c.Flags().BoolVar(&remove, "remove", false, "remove the machines from the schedule")
	c.Flags().BoolVar(&force, "force", false, "accept machines that have no registered agent")
	return c
}

func unavailability(start string, length time.Duration) (*mesos.Unavailability, error) {
	at, err := parseStart(start)
	if err != nil {
		return nil, err
	}
	u := &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: new(at.UnixNano())}}
	if length > 0 {
		u.Duration = &mesos.DurationInfo{Nanoseconds: new(int64(length))}
	}
	return u, nil
}

// parseStart parses an RFC 3339 time, a local time as the schedule prints it, or a duration from now. An empty string
// means now.
func parseStart(text string) (time.Time, error) {
	if text == "" {
		return time.Now(), nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	if t, err := time.ParseInLocation(time.DateTime, text, time.Local); err == nil {
		return t, nil
	}
	if in, err := setting.ParseDuration(text); err == nil && in >= 0 {
		return time.Now().Add(in), nil
	}
	return time.Time{}, fmt.Errorf("invalid --at %q: expecting a time such as 2006-01-02T15:04:05Z, or a non-negative duration such as 2h", text)
}

func showSchedule(c *cobra.Command, s *maintenance.Schedule) error {
	return output.ShowMessage(c, s, func(out *output.Printer) {
		var rows [][]string
		for _, w := range s.GetWindows() {
			u, length := w.GetUnavailability(), "unknown"
			if u.Duration != nil {
				length = time.Duration(u.GetDuration().GetNanoseconds()).String()
			}
			for _, id := range w.GetMachineIds() {
				rows = append(rows, []string{resolve.MachineName(id), time.Unix(0, u.GetStart().GetNanoseconds()).Local().Format(time.DateTime), length})
			}
		}
		out.Table([]string{"MACHINE", "START", "DURATION"}, rows)
	})
}

func maintenanceStatusCommand() *cobra.Command {
	c := cli.Command("status", "Show machines that are draining or down, and how frameworks have responded", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		r, err := nodes.Get(c.Context(), master.Call_GET_MAINTENANCE_STATUS)
		if err != nil {
			return err
		}
		status := r.GetGetMaintenanceStatus().GetStatus()
		return output.ShowMessage(c, status, func(out *output.Printer) {
			var rows [][]string
			for _, d := range status.GetDrainingMachines() {
				var printed []string
				for _, s := range d.GetStatuses() {
					printed = append(printed, s.GetFrameworkId().GetValue()+" "+strings.ToLower(s.GetStatus().String()))
				}
				rows = append(rows, []string{resolve.MachineName(d.GetId()), "draining", strings.Join(printed, ", ")})
			}
			for _, id := range status.GetDownMachines() {
				rows = append(rows, []string{resolve.MachineName(id), "down", ""})
			}
			out.Table([]string{"MACHINE", "STATE", "RESPONSES"}, rows)
		})
	})
	c.Long = `A machine is draining from the time that it is scheduled, and down once its maintenance has started.`
	c.Example = `  muster node maintenance status`
	return c
}

func startCommand() *cobra.Command {
	c := machineCommand("start", "Start maintenance on scheduled machines and remove their agents", "down", func(ids []*mesos.MachineID) *master.Call {
		return &master.Call{Type: master.Call_START_MAINTENANCE.Enum(), StartMaintenance: &master.Call_StartMaintenance{Machines: ids}}
	})
	c.Long = `Kills all tasks on the machines. Their agents cannot register again until
"muster node maintenance stop". The machines must be in the schedule: see
"muster node maintenance schedule".`
	c.Example = `  muster node maintenance start node2`
	return cli.MarkDestructive(c)
}

func approveMaintenance(c *cobra.Command, nodes *client.Client, machines []resolve.Machine) error {
	return cli.Approve(c, func() (effects []string, _ error) {
		for _, m := range machines {
			effects = append(effects, "take the machine "+resolve.MachineName(m.ID)+" out of service")
			for _, t := range m.Nodes {
				effects = append(effects, fmt.Sprintf("remove the agent of %s, and kill %s", nodeLabel(t), describeTasksOn(c, nodes, t.ID)))
			}
		}
		return effects, nil
	})
}

func stopCommand() *cobra.Command {
	c := machineCommand("stop", "End maintenance and put machines back in service", "up", func(ids []*mesos.MachineID) *master.Call {
		return &master.Call{Type: master.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &master.Call_StopMaintenance{Machines: ids}}
	})
	c.Long = `Lets the agents of machines that are down register again, and removes the machines from the
schedule.`
	c.Example = `  muster node maintenance stop node2`
	return c
}

func machineCommand(use, short, state string, call func([]*mesos.MachineID) *master.Call) *cobra.Command {
	return cli.Command(use+" MACHINE...", short, cli.AtLeastOneArg("MACHINE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := resolve.Agents(c.Context(), nodes)
		if err != nil {
			return err
		}
		machines, err := resolve.Machines(list, args, true) // the leader validates unknown names against the schedule
		if err != nil {
			return err
		}
		if cli.IsDestructive(c) {
			if err := approveMaintenance(c, nodes, machines); err != nil {
				return err
			}
		}

		if _, err := nodes.Master(c.Context(), call(announceMachines(c, machines))); err != nil {
			if strings.Contains(err.Error(), "is not part of a maintenance schedule") || strings.Contains(err.Error(), "is not in DOWN mode") {
				return fmt.Errorf("%w: check `muster node maintenance status`, or schedule it with `muster node maintenance schedule`", err)
			}
			return err
		}
		return output.Show(c, map[string]any{"machines": args, "state": state}, func(out *output.Printer) {
			for _, name := range args {
				out.Line("%s %s", name, state)
			}
		})
	})
}

// announceMachines prints the selected machines and returns their IDs.
func announceMachines(c *cobra.Command, machines []resolve.Machine) (ids []*mesos.MachineID) {
	for _, m := range machines {
		output.Notef(c, "machine %s", m)
		ids = append(ids, m.ID)
	}
	return ids
}

func without(s *maintenance.Schedule, gone []*mesos.MachineID) *maintenance.Schedule {
	names := map[string]bool{}
	for _, id := range gone {
		names[strings.ToLower(resolve.MachineName(id))] = true
	}
	out := &maintenance.Schedule{}
	for _, w := range s.GetWindows() {
		kept := &maintenance.Window{Unavailability: w.GetUnavailability()}
		for _, id := range w.GetMachineIds() {
			if !names[strings.ToLower(resolve.MachineName(id))] {
				kept.MachineIds = append(kept.MachineIds, id)
			}
		}
		if len(kept.MachineIds) > 0 {
			out.Windows = append(out.Windows, kept)
		}
	}
	return out
}
