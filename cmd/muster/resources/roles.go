package resources

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/resource"
)

// roleView is a role in the response of /roles.
type roleView struct {
	Name       string             `json:"name"`
	Weight     float64            `json:"weight"`
	Quota      quotaView          `json:"quota"`
	Allocated  map[string]float64 `json:"allocated"`
	Offered    map[string]float64 `json:"offered"`
	Reserved   map[string]float64 `json:"reserved"`
	Frameworks []string           `json:"frameworks"`
}

type quotaView struct {
	Role      string             `json:"role"`
	Guarantee map[string]float64 `json:"guarantee"`
	Limit     map[string]float64 `json:"limit"`
	Consumed  map[string]float64 `json:"consumed"`
	Unmet     map[string]float64 `json:"unmet,omitempty"`
}

func readRoles(c *cobra.Command, nodes *client.Client) ([]roleView, error) {
	var view struct {
		Roles []roleView `json:"roles"`
	}
	return view.Roles, nodes.GetJSON(c.Context(), "/roles", &view)
}

func roleListCommand() *cobra.Command {
	c := cli.QueryCommand("list", "List resource roles with their weights, quotas and usage", func(c *cobra.Command, nodes *client.Client) error {
		roles, err := readRoles(c, nodes)
		if err != nil {
			return err
		}
		return output.Show(c, roles, func(out *output.Printer) {
			var rows [][]string
			for _, r := range roles {
				rows = append(rows, []string{
					r.Name, strconv.FormatFloat(r.Weight, 'g', -1, 64), amounts(r.Quota.Guarantee, true), amounts(r.Quota.Limit, true),
					amounts(r.Quota.Consumed, false), amounts(r.Offered, false), amounts(r.Reserved, false), strconv.Itoa(len(r.Frameworks)),
				})
			}
			out.Table([]string{"ROLE", "WEIGHT", "GUARANTEE", "LIMIT", "CONSUMED", "OFFERED", "RESERVED", "FRAMEWORKS"}, rows)
			for _, r := range roles {
				if len(r.Quota.Unmet) > 0 {
					out.Line("\nThe cluster lacks %s for the guarantee of role %s.", amounts(r.Quota.Unmet, false), r.Name)
				}
			}
		})
	})
	c.Long = `It also reports each guarantee that the cluster lacks the resources for.`
	c.Example = `  muster role list`
	return c
}

// amounts formats quantities on one line, or returns "-" if there are none. If zeros is set, it includes zero amounts.
// That is needed for quotas, where a limit of 0 is meaningful.
func amounts(by map[string]float64, zeros bool) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(by)) {
		if by[name] != 0 || zeros {
			parts = append(parts, fmt.Sprintf("%s:%g", name, by[name]))
		}
	}
	if len(parts) == 0 {
		return "-"
	}
	return strings.Join(parts, " ")
}

func quotaCommand() *cobra.Command {
	c := &cobra.Command{Use: "quota", Short: "Manage the resource guarantees and limits of roles"}
	c.AddCommand(quotaShowCommand(), quotaSetCommand(), quotaRemoveCommand())
	return c
}

func quotaShowCommand() *cobra.Command {
	c := cli.Command("show [ROLE]", "Show all quotas, or the quota of one role", cobra.MaximumNArgs(1),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			roles, err := readRoles(c, nodes)
			if err != nil {
				return err
			}
			quotas := []quotaView{}
			for _, r := range roles {
				if len(r.Quota.Guarantee)+len(r.Quota.Limit) > 0 && (len(args) == 0 || args[0] == r.Name) {
					quotas = append(quotas, r.Quota)
				}
			}
			if len(args) > 0 && len(quotas) == 0 {
				return fmt.Errorf("role %q has no quota: `muster role quota set %s --limit cpus:4` sets one", args[0], args[0])
			}
			return output.Show(c, quotas, func(out *output.Printer) {
				var rows [][]string
				for _, q := range quotas {
					rows = append(rows, []string{q.Role, amounts(q.Guarantee, true), amounts(q.Limit, true), amounts(q.Consumed, false)})
				}
				out.Table([]string{"ROLE", "GUARANTEE", "LIMIT", "CONSUMED"}, rows)
			})
		})
	c.Long = `Shows the guarantee and the limit, and how much the role consumes.`
	c.Example = `  muster role quota show
  muster role quota show batch`
	return c
}

func quotaSetCommand() *cobra.Command {
	var guarantee, limit string
	var force bool
	c := cli.Command("set ROLE", "Set the quota of a role, including its sub-roles", cli.ExactlyOneArg("ROLE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if guarantee == "" && limit == "" {
				return fmt.Errorf("specify --guarantee, --limit or both, such as --limit cpus:4,mem:4096; to remove the quota, run `muster role quota rm %s`", args[0])
			}
			config := &quota.QuotaConfig{Role: new(args[0])}
			var err error
			if config.Guarantees, err = parseAmounts(guarantee); err != nil {
				return fmt.Errorf("--guarantee: %w", err)
			}
			if config.Limits, err = parseAmounts(limit); err != nil {
				return fmt.Errorf("--limit: %w", err)
			}
			if err := checkNames(c, nodes, force, config); err != nil {
				return err
			}
			if _, err := nodes.Master(c.Context(), &master.Call{
				Type:        master.Call_UPDATE_QUOTA.Enum(),
				UpdateQuota: &master.Call_UpdateQuota{Force: new(force), QuotaConfigs: []*quota.QuotaConfig{config}},
			}); err != nil {
				return err
			}
			return output.ShowMessage(c, config, func(out *output.Printer) { out.Line("The quota of %s is set.", args[0]) })
		})
	c.Long = `The cluster withholds free resources for the guarantee, and offers the role no more than the limit.
The command replaces the whole quota, so repeat the values that you want to keep.`
	c.Example = `  muster role quota set batch --guarantee cpus:4,mem:4096 --limit cpus:16,mem:32768`
	c.Flags().StringVar(&guarantee, "guarantee", "", "resources guaranteed to the role, such as cpus:4,mem:4096")
	c.Flags().StringVar(&limit, "limit", "", "maximum resources of the role, such as cpus:4,mem:4096")
	c.Flags().BoolVar(&force, "force", false, "set the quota even if it exceeds the cluster's capacity, is below current usage, or names unknown resources")
	return c
}

// checkNames rejects resource names that no agent has, which are probably typos. A limit on "cpu", for example, would
// have no effect.
func checkNames(c *cobra.Command, nodes *client.Client, force bool, q *quota.QuotaConfig) error {
	unusual := resolve.UnknownResources(q, nil)
	if force || len(unusual) == 0 {
		return nil
	}
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return err
	}
	if unusual = resolve.UnknownResources(q, r.GetGetAgents().GetAgents()); len(unusual) > 0 {
		return fmt.Errorf("no agent has the resource %s; the standard names are %s; use --force to set the quota anyway",
			strings.Join(unusual, ", "), strings.Join(resolve.UsualResources, ", "))
	}
	return nil
}

// parseAmounts parses "cpus:4,mem:4096". It returns nil for an empty string.
func parseAmounts(text string) (map[string]*mesos.Value_Scalar, error) {
	if text == "" {
		return nil, nil
	}
	limits, err := resource.ParseLimits(strings.ReplaceAll(text, ",", ";"))
	if err != nil {
		return nil, err
	}
	out := map[string]*mesos.Value_Scalar{}
	for name, milli := range limits.All {
		out[name] = &mesos.Value_Scalar{Value: new(float64(milli) / resource.Milli)}
	}
	return out, nil
}

func quotaRemoveCommand() *cobra.Command {
	c := cli.Command("rm ROLE", "Remove the quota of a role", cli.ExactlyOneArg("ROLE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if _, err := nodes.Master(c.Context(), &master.Call{
				Type: master.Call_REMOVE_QUOTA.Enum(), RemoveQuota: &master.Call_RemoveQuota{Role: new(args[0])},
			}); err != nil {
				return err
			}
			return output.Result(c, map[string]string{"role": args[0]}, "The quota of %s is removed.", args[0])
		})
	c.Long = `The role then has no guarantee and no limit. Its tasks keep running.`
	c.Example = `  muster role quota rm batch`
	return c
}

func weightCommand() *cobra.Command {
	c := &cobra.Command{Use: "weight", Short: "Manage the fair-share weights of roles"}
	set := cli.Command("set ROLE WEIGHT", "Set the weight of a role; its fair share is proportional to the weight", weightArgs,
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			weight, err := strconv.ParseFloat(args[1], 64)
			if err != nil {
				return fmt.Errorf("weight: %q is not a number", args[1])
			}
			info := &mesos.WeightInfo{Role: new(args[0]), Weight: new(weight)}
			if _, err := nodes.Master(c.Context(), &master.Call{
				Type: master.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &master.Call_UpdateWeights{WeightInfos: []*mesos.WeightInfo{info}},
			}); err != nil {
				return err
			}
			return output.ShowMessage(c, info, func(out *output.Printer) { out.Line("The weight of %s is %g.", args[0], weight) })
		})
	set.Long = `The default weight is 1. A new weight affects future offers, and stops no task.`
	set.Example = `  muster role weight set web 2`
	c.AddCommand(set)
	return c
}

func weightArgs(c *cobra.Command, args []string) error {
	if len(args) != 2 {
		return errors.New("expecting a ROLE and its WEIGHT: see `" + c.CommandPath() + " --help`")
	}
	return nil
}
